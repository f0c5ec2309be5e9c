/* A new VM from a cloud image, or for an installation from an ISO. */

import { addressFields, bridgeField, newNameField, poolField, splitLines, sshKeysField, unlessEmpty, vlanField } from "../guest/fields.js";
import { AT_BOOT_FIELD, GIB, START_FIELD, TAGS_FIELD, creation, sizeFields, sourceHint } from "./common.js";
import { findOffer, listNames, nodeField, proposedStorageField } from "./placement.js";

/* No image has this name. */
const OTHER = "/";
const LINUX = { cores: 2, memory: 2 * GIB, disk: 20 * GIB };
const WINDOWS = { cores: 2, memory: 4 * GIB, disk: 64 * GIB };
const SYSTEMS = [
    { value: "linux2022", label: "Linux" }, { value: "win11", label: "Windows 11" }, { value: "win10", label: "Windows 10" },
    { value: "win2k22", label: "Windows Server 2022 or later" },
];

function machineFields(choices, values, lacks, sizes) {
    const offer = findOffer(choices.offers(), values);
    return [
        { ...nodeField(choices.offers(), lacks), help: offer?.kvm === false && "This node has no KVM, so the VM will be emulated, which is slow." },
        proposedStorageField(offer, "vm", values.disk), ...sizeFields(sizes, offer), bridgeField(offer, undefined, { follow: true }), poolField(choices.pools()),
        vlanField(undefined, { advanced: true }),
        { name: "firmware", label: "Firmware", type: "select", options: [{ value: "bios", label: "BIOS" }, { value: "uefi", label: "UEFI" }], placeholder: "Automatic", advanced: true, half: true },
    ];
}

function toRequest(choices, values) {
    const { name, storage, pool, firmware, start, bridge, vlan } = values;
    return {
        name, storage, pool, firmware, start, kvm: findOffer(choices.offers(), values)?.kvm, disks: [values.disk],
        hardware: { cores: values.cores, memory_bytes: values.memory }, tags: unlessEmpty(values.tags), start_at_boot: values.start_at_boot || undefined,
        nic: { bridge, vlan, addresses: unlessEmpty(values.addresses), gateways: unlessEmpty(values.gateways) },
    };
}

function imageFields(choices, stored, { image }) {
    const options = [
        ...stored, ...choices.downloads().map(name => ({ value: name, label: `${name} (download)` })),
        ...choices.hasClusterRole() ? [{ value: OTHER, label: "A URL, or a path on the node" }] : [],
    ];
    return [
        { name: "image", label: "Cloud image", type: "select", options, value: stored.length === 1 ? stored[0] : undefined, required: true, half: true },
        image === OTHER && { name: "location", label: "URL or path", required: true, placeholder: "https://example.org/debian-13.qcow2", sets: ["image", "source"] },
        image === OTHER && { name: "checksum", label: "Checksum", placeholder: "None", help: "The image's SHA-256 or SHA-512 digest." },
    ];
}

export const cloudVmForm = choices => ({
    ...creation("vm"),
    fields(values) {
        const stored = listNames(choices.offers(), "cloud_images");
        const lacks = offer => stored.includes(values.image) && !offer.cloud_images.includes(values.image) && "the image";
        return [
            { ...newNameField(), half: true }, ...imageFields(choices, stored, values), ...machineFields(choices, values, lacks, LINUX),
            { name: "user", label: "User", placeholder: "The image's default", half: true },
            { name: "password", label: "Password", type: "password", half: true, help: "You need it to log in on the console." },
            sshKeysField(), ...addressFields({}, { advanced: true }), TAGS_FIELD, AT_BOOT_FIELD, START_FIELD,
        ];
    },
    request: values => ({
        ...toRequest(choices, values), image: values.location ?? values.image, checksum: values.checksum,
        cloud_init: { user: values.user, password: values.password, ssh_keys: splitLines(values.ssh_keys) },
    }),
});

export const isoVmForm = choices => ({
    ...creation("vm"),
    fields(values) {
        const isos = listNames(choices.offers(), "isos");
        const lacks = offer => [values.iso, values.drivers].some(iso => iso && !offer.isos.includes(iso)) && "the ISO";
        const isWindows = values.os?.startsWith("win");
        return [
            !isos.length && choices.offers().length > 0 && sourceHint("No storage has an ISO image.", ["storage"]),
            newNameField(), { name: "iso", label: "ISO image", type: "select", options: isos, value: isos.length === 1 ? isos[0] : undefined, required: true, half: true },
            { name: "os", label: "Operating system", type: "select", options: SYSTEMS, placeholder: "Detect from the ISO", half: true },
            isWindows && { name: "drivers", label: "ISO image with drivers", type: "select", options: isos, placeholder: "None" },
            ...machineFields(choices, values, lacks, isWindows ? WINDOWS : LINUX), TAGS_FIELD, AT_BOOT_FIELD, START_FIELD,
        ];
    },
    request: values => ({ ...toRequest(choices, values), isos: [values.iso, values.drivers].filter(Boolean), os: values.os }),
});
