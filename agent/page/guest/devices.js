/* The node's directories and devices that a guest has. Only the cluster's administrators may grant them. */

import { actionColumn, adminButton, formItem } from "../cluster/controls.js";
import { describeDevice, listMappings, listNodeDevices } from "../cluster/mappings.js";
import { card } from "../widgets/basic.js";
import { table } from "../widgets/table.js";

const TITLES = { binds: "Directory", shares: "Directory", devices: "Device", pci: "PCI device", usb: "USB device" };
const COMMON_DEVICES = [
    { value: "/dev/dri", label: "GPUs, for video transcoding" }, { value: "/dev/net/tun", label: "TUN, for VPNs" },
    { value: "/dev/fuse", label: "FUSE" }, { value: "/dev/kvm", label: "KVM" },
];

/* A request replaces a whole list, so each form gets the current lists by their names in TITLES. */
function change({ kind, name }, list, values) {
    return { operation: `${kind}.set`, request: { name, ...kind === "vm" ? { hardware: { [list]: values } } : { [list]: values } } };
}

export function addDirectoryForm(guest, lists, mappings) {
    const isVm = guest.kind === "vm";
    return {
        title: `Give ${guest.name} a directory of the node`, submit: "Add", success: "Added the directory; it is mounted at the next start",
        text: "Its files are in no snapshot and no backup of the guest. With a mapping, the guest can move to other nodes.",
        fields: () => [
            { name: "source", label: "Directory or mapping", required: true, placeholder: "/srv/media", options: mappings("directory"), sets: ["binds", "shares"] },
            isVm
                ? { name: "tag", label: "Tag", placeholder: "The directory's name", help: "The guest mounts the directory by this name." }
                : { name: "path", label: "Mount point", required: true, placeholder: "/media" },
            !isVm && { name: "user", label: "Owner's user ID in the container", type: "number", max: 65534, placeholder: "As on the node", half: true },
            !isVm && { name: "group", label: "Owner's group ID in the container", type: "number", max: 65534, placeholder: "As on the node", half: true },
            { name: "ro", label: "Read-only", type: "checkbox" },
        ],
        steps({ source, tag, path, ro, user, group }) {
            const words = [tag ? `${tag}=${source}` : source, path, ro && "ro", user >= 0 && `user=${user}`, group >= 0 && `group=${group}`];
            const list = isVm ? "shares" : "binds";
            return [change(guest, list, [...lists[list], words.filter(Boolean).join(":")])];
        },
    };
}

export const addContainerDeviceForm = (guest, lists, mappings, devices) => ({
    title: `Give ${guest.name} a device of the node`, submit: "Add", success: "Added the device; it appears at the next start",
    fields: ({ source }) => [
        {
            name: "source", label: "Device", required: true, sets: ["devices"], help: "A path in /dev, such as /dev/serial/by-id/NAME, a USB port, or a mapping.",
            options: [...COMMON_DEVICES, ...mappings("usb"), ...devices().filter(one => one.kind === "usb").map(describeDevice)],
        },
        source?.startsWith("/") && { name: "path", label: "Path in the container", placeholder: "The same" },
        { name: "group", label: "Group ID in the container", type: "number", max: 65534, placeholder: "0", help: "Besides root, only this group may open the device." },
    ],
    steps: ({ source, path, group }) => [change(guest, "devices", [...lists.devices, [source, path, group >= 0 && `group=${group}`].filter(Boolean).join(":")])],
});

/* A device that the node cannot give away as a whole may still offer mediated devices. */
function listChoices(device) {
    const types = Object.entries(device.mediated_types).map(
        ([type, free]) => ({ value: `${device.name}/${type}`, label: `${device.name}, mediated device ${type} (${free} free)` }));
    return [{ ...describeDevice(device), disabled: Boolean(device.obstacle) }, ...types];
}

export const addVmDeviceForm = (guest, lists, mappings, devices) => ({
    title: `Give ${guest.name} a device of the node`, submit: "Add", success: "Added the device",
    text: "The node loses the device while the VM runs. With a mapping, the stopped VM can move to other nodes.",
    fields: ({ kind }) => [
        { name: "kind", label: "Type", type: "select", options: [{ value: "usb", label: "USB" }, { value: "pci", label: "PCI" }], value: "usb", required: true },
        {
            name: "device", label: "Device", type: "select", required: true, sets: ["pci", "usb"],
            options: [...mappings(kind), ...devices().filter(one => one.kind === kind).flatMap(listChoices)],
        },
    ],
    steps: ({ kind, device }) => [change(guest, kind, [...lists[kind], device])],
});

export const removeDeviceForm = (guest, lists, { list, index }) => ({
    title: `Take ${lists[list][index]} away from ${guest.name}?`, submit: "Remove", success: `Changed ${guest.name}`,
    text: "Nothing on the node is deleted.", steps: () => [change(guest, list, lists[list].toSpliced(index, 1))],
});

export function devicesCard(guest, settings) {
    const lists = settings.hardware ?? settings;
    const rows = Object.keys(TITLES).flatMap(list => (lists[list] ?? []).map((text, index) => ({ list, index, text })));
    const key = row => `${row.list}-${row.index}`;
    const deviceForm = guest.kind === "vm" ? addVmDeviceForm : addContainerDeviceForm;
    const actions = [
        adminButton("directories-add", "Add directory", () => addDirectoryForm(guest, lists, listMappings)),
        adminButton("devices-add", "Add device", () => deviceForm(guest, lists, listMappings, () => listNodeDevices(guest.node))),
    ];
    return card({ id: "devices-card", title: "Directories and devices of the node", actions }, table({
        id: "devices", label: "Directories and devices", rows, key, empty: "The guest has none.",
        columns: [
            { title: "Type", cell: row => TITLES[row.list] }, { title: "Source", cell: row => row.text },
            actionColumn(key, row => row.text, row => [formItem("remove", "Remove", () => removeDeviceForm(guest, lists, row), true)]),
        ],
    }));
}
