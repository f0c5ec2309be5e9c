/* A guest's CPU, memory, options and devices. */

import { sizeWord } from "../core/form.js";
import { bytes } from "../core/format.js";
import { may } from "../core/rights.js";
import { card, cards, facts, loaded } from "../widgets/basic.js";
import { cloudInitCard, dnsCard } from "./cloud-init.js";
import { formButton, yesNo } from "./controls.js";
import { devicesCard } from "./devices.js";
import { disksCard } from "./disks.js";
import { memoryField, offerOf } from "./fields.js";
import { nicsCard } from "./nics.js";
import { pendingAlert } from "./pending.js";

const MAX_CD_DRIVES = 3;
const BOOT_DEVICES = ["disk", "cdrom", "network"];
const CPU_MODELS = [
    { value: "cluster", label: "The best model that all nodes have" }, { value: "host-model", label: "Like this node's CPU" },
    { value: "host-passthrough", label: "This node's CPU" },
];

const editForm = ({ kind, name }, what) => ({ title: `Edit the ${what} of ${name}`, edit: true, success: `Saved ${name}`, operation: `${kind}.set` });

export const vmSizeForm = (guest, hardware, offer = offerOf(guest)) => ({
    ...editForm(guest, "CPU and memory"),
    fields: () => [
        { name: "cores", label: "Cores", type: "number", min: 1, value: hardware.cores, required: true, half: true },
        memoryField(offer(), { name: "memory_bytes", value: hardware.memory_bytes, required: true }),
        { name: "cpu", label: "CPU model", value: hardware.cpu, options: CPU_MODELS, help: "Enter cluster for the best model that all nodes have.", advanced: true },
        { name: "sockets", label: "Sockets", type: "number", min: 1, value: hardware.sockets, required: true, advanced: true, half: true },
        { name: "max_cores", label: "Cores for hot plugging", type: "number", min: 1, value: hardware.max_cores, required: true, advanced: true, half: true },
        { name: "nested", label: "Nested virtualization", type: "checkbox", value: hardware.nested, advanced: true },
    ],
    request: (_values, changed) => ({ name: guest.name, hardware: { ...changed, cpu: changed.cpu || undefined } }),
});

export const containerSizeForm = (guest, settings, offer = offerOf(guest)) => ({
    ...editForm(guest, "CPU and memory"),
    fields: () => [
        { name: "cores", label: "Cores", type: "number", min: 0.01, value: settings.cores || undefined, placeholder: "All", half: true },
        memoryField(offer(), { value: settings.memory_bytes || undefined, required: settings.memory_bytes > 0 }),
        { name: "swap", label: "Swap", type: "size", value: settings.swap_bytes ?? undefined, required: settings.swap_bytes !== null, half: true },
    ],
    request: (_values, { cores, memory, swap }) => ({
        name: guest.name, cores: cores === "" ? "all" : cores?.toString(), memory: sizeWord(memory), swap: sizeWord(swap),
    }),
});

/* The start order delays other guests, so it needs `hasClusterRole`. */
export const optionsForm = (guest, { metadata, start_at_boot: atBoot, hardware, devices, nesting }, hasClusterRole) => ({
    ...editForm(guest, "options"),
    fields: [
        !guest.ha && { name: "start_at_boot", label: "Start when the node boots", type: "checkbox", value: atBoot },
        hasClusterRole && { name: "start_order", label: "Start order", type: "number", max: 9999, value: metadata.start_order, required: true, half: true, help: "Lower numbers start first, and 0 last." },
        hasClusterRole && { name: "start_delay", label: "Delay after its start", type: "number", max: 3600, value: metadata.start_delay, required: true, half: true, help: "In seconds." },
        hasClusterRole && { name: "shutdown_timeout", label: "Time to shut down with the node", type: "number", max: 86400, value: metadata.shutdown_timeout, half: true, help: "In seconds; 0 is the node's timeout." },
        hardware && {
            name: "boot", label: "Boot order", type: "list", value: hardware.boot, required: hardware.boot.length > 0, half: true, help: `Any of: ${BOOT_DEVICES.join(", ")}`,
            validate: words => !words.every(word => BOOT_DEVICES.includes(word)) && `Use only these words: ${BOOT_DEVICES.join(", ")}`,
        },
        hardware && { name: "display", label: "Display", type: "select", options: [...new Set(["vnc", "spice", "none", hardware.display])], value: hardware.display, required: true, half: true },
        hardware && { name: "agent", label: "Channel for the QEMU guest agent", type: "checkbox", value: devices.agent },
        !hardware && { name: "nesting", label: "Nesting", type: "checkbox", value: nesting, help: "Docker and many services of systemd need it. A change applies at the next start." },
        { name: "protected", label: "Protect the guest and its disks against deletion", type: "checkbox", value: metadata.protected },
        { name: "backup_optional", label: "Needs no backup", type: "checkbox", value: metadata.backup_optional, help: "No alert is raised if the guest is in no backup job." },
    ],
    request: (_values, { boot, display, agent, ...common }) => ({ name: guest.name, ...common, ...hardware && { hardware: { boot, display }, devices: { agent } } }),
});

function fileName(path) {
    return path.split("/").at(-1);
}

/* Only the cluster's administrators may name an ISO by its path. */
function nameIso(path, offered) {
    return may("administrator") || !path ? path : offered && (offered.find(name => name.endsWith(`:${fileName(path)}`)) ?? path);
}

/* The request names all media, so each inserted one has a field. `isos` are their paths. */
export function mediaForm(guest, isos, offer) {
    const names = Array.from({ length: Math.max(isos.length, Math.min(isos.length + 1, MAX_CD_DRIVES)) }, (_, index) => `cd${index + 1}`);
    return {
        ...editForm(guest, "CD drives"),
        fields: () => names.map((name, index) => {
            const offered = offer()?.isos;
            const value = nameIso(isos[index], offered);
            const inserted = value ? [{ value, label: `${fileName(isos[index])} (inserted)` }] : [];
            return { name, label: `CD drive ${index + 1}`, type: "select", value, placeholder: "Empty", options: [...inserted, ...offered?.filter(one => one !== value) ?? []] };
        }),
        request: values => ({ name: guest.name, isos: names.map(name => values[name]).filter(Boolean) }),
    };
}

function vmCard(guest, { hardware }) {
    const actions = [
        formButton(guest, "size-edit", "Edit", () => vmSizeForm(guest, hardware), "Edit CPU and memory"),
        formButton(guest, "media-edit", "Change CD", () => mediaForm(guest, hardware.isos, offerOf(guest))),
    ];
    return card({ id: "size", title: "System", actions }, facts([
        ["Cores", String(hardware.cores)], ["Memory", bytes(hardware.memory_bytes)], ["CPU model", hardware.cpu || "default"],
        ["Firmware", `${hardware.firmware.toUpperCase()}${hardware.tpm ? ", with a TPM" : ""}`],
        ["CD drives", hardware.isos.map(fileName).join(", ") || "empty"],
    ]));
}

function containerCard(guest, settings) {
    const actions = formButton(guest, "size-edit", "Edit", () => containerSizeForm(guest, settings), "Edit CPU and memory");
    return card({ id: "size", title: "System", actions }, facts([
        ["Cores", String(settings.cores || "all")], ["Memory", settings.memory_bytes ? bytes(settings.memory_bytes) : "unlimited"],
        ["Swap", settings.swap_bytes === null ? "unlimited" : bytes(settings.swap_bytes)], settings.template && ["Created from", settings.template],
    ]));
}

function optionsCard(guest, settings) {
    const { metadata, hardware, devices } = settings;
    const actions = formButton(guest, "options-edit", "Edit", () => optionsForm(guest, settings, may("administrator")), "Edit options");
    return card({ id: "options", title: "Options", actions }, facts([
        ["Start at boot", guest.ha ? "HA decides" : yesNo(settings.start_at_boot)],
        metadata.start_order > 0 && ["Start order", `${metadata.start_order}, then ${metadata.start_delay} s delay`],
        hardware && ["Boot order", hardware.boot.join(", ") || "set for each device"], hardware && ["Display", hardware.display],
        hardware ? ["Guest agent", yesNo(devices.agent)] : ["Nesting", yesNo(settings.nesting)],
        ["Protected", yesNo(metadata.protected)], metadata.backup_optional && ["Needs a backup", yesNo(false)],
    ]));
}

export function hardwareTab(guest, state) {
    const isVm = guest.kind === "vm";
    return loaded(state, settings => [
        pendingAlert(guest, settings),
        cards((isVm ? vmCard : containerCard)(guest, settings), optionsCard(guest, settings)),
        disksCard(guest, settings), nicsCard(guest, settings), devicesCard(guest, settings), (isVm ? cloudInitCard : dnsCard)(guest, settings),
    ]);
}
