/* The disks of a VM or container. */

import { adminButton, formItem } from "../cluster/controls.js";
import { sizeWord } from "../core/form.js";
import { bytes } from "../core/format.js";
import { query } from "../core/store.js";
import { buttons, card, label, loaded } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { formButton, guestStep, menuColumn } from "./controls.js";
import { offerOf, storageField } from "./fields.js";
import { pendingRows } from "./pending.js";

const PATH_FIELD = { name: "path", label: "Mount point", required: true, placeholder: "/srv" };
const BUS_FIELD = { name: "bus", label: "Bus", type: "select", options: ["virtio", "scsi", "sata"], placeholder: "Like the first disk" };

/* The state of a query whose value lists the disks of either kind, as { id, title, storage, volume, size_bytes, shared, state }.
 * `id` is the disk's name in requests. */
export function queryDisks({ kind, name }, settings) {
    if (kind === "container") {
        return {
            value: settings?.disks.map(disk => ({ ...disk, title: disk.id, storage: disk.storage_name, state: disk.path ? "attached" : "detached" })),
            loading: !settings,
        };
    }
    const state = query("vm.disk.list", { name }, { seconds: 15 });
    return { ...state, value: state.value?.map(disk => ({ ...disk, id: disk.target || disk.volume, title: disk.target || disk.volume.split("/").at(-1) })) };
}

/* `usual` is the storage of the guest's first disk. */
export const addDiskForm = (guest, offer, usual) => ({
    title: `Add a disk to ${guest.name}`, submit: "Add", success: "Added the disk",
    fields: () => [
        guest.kind === "container" && PATH_FIELD,
        { name: "size", label: "Size", type: "size", value: 8 * 2 ** 30, required: true, half: true },
        storageField(offer(), guest.kind, { value: usual, half: true }),
        guest.kind === "vm" && { ...BUS_FIELD, advanced: true },
    ],
    steps: ({ path, size, storage, bus }) => [guest.kind === "vm"
        ? guestStep(guest, "disk.add", { size_bytes: size, storage, bus }, { size: sizeWord(size) })
        : guestStep(guest, "disk.add", { path, size: sizeWord(size), storage })],
});

export const resizeDiskForm = (guest, disk) => ({
    title: `Enlarge ${disk.title}`, submit: "Enlarge", edit: true, success: `Enlarged ${disk.title}`,
    text: guest.kind === "vm" && "Afterwards, enlarge the partition and the file system inside the VM.",
    fields: [{
        name: "size", label: "New size", type: "size", value: disk.size_bytes, required: true,
        validate: size => size < disk.size_bytes && "A disk cannot shrink.",
    }],
    steps: ({ size }) => [guestStep(
        guest, "disk.resize", { disk: disk.id, ...guest.kind === "vm" ? { size_bytes: size } : { size: sizeWord(size) } }, { size: sizeWord(size) })],
});

export const moveDiskForm = (guest, disk, offer) => ({
    title: `Move ${disk.title} to another storage`, submit: "Move", success: `Moved ${disk.title}`,
    fields: () => [
        storageField({ storages: offer()?.storages.filter(storage => storage.name !== disk.storage) }, guest.kind),
        guest.kind === "vm"
            ? { name: "keep_source", label: "Keep the old volume as a detached disk", type: "checkbox" }
            : { name: "delete_snapshots", label: "Delete the disk's snapshots, which cannot move", type: "checkbox" },
    ],
    danger: values => values.delete_snapshots && `The snapshots of ${disk.title} will be deleted.`,
    steps: values => [guestStep(guest, "disk.move", { disk: disk.id, ...values })],
});

export const diskBackupForm = (guest, { id, title, backup }) => ({
    title: backup ? `Exclude ${title} from backups?` : `Include ${title} in backups?`, submit: backup ? "Exclude" : "Include", success: `Changed ${title}`,
    danger: backup && `New backups will not contain ${title}, and a guest that is restored from them will lack it.`,
    steps: () => [guestStep(guest, "disk.set", { disk: id, backup: !backup })],
});

export const detachDiskForm = (guest, disk) => ({
    title: `Detach ${disk.title}?`, submit: "Detach", success: `Detached ${disk.title}`,
    danger: `${guest.name} loses access to ${disk.title}. The data is kept until you delete the disk, but is no longer backed up.`,
    steps: () => [guestStep(guest, "disk.detach", { disk: disk.id })],
});

export const attachDiskForm = (guest, disk) => ({
    title: `Attach ${disk.title}`, submit: "Attach", success: `Attached ${disk.title}`, fields: [guest.kind === "vm" ? BUS_FIELD : PATH_FIELD],
    steps: ({ bus, path }) => [guest.kind === "vm"
        ? guestStep(guest, "disk.attach", { volume: disk.id, bus })
        : guestStep(guest, "disk.attach", { disk: disk.id, path })],
});

export const attachVolumeForm = guest => ({
    title: `Attach an existing disk to ${guest.name}`, submit: "Attach", success: "Attached the disk",
    fields: [
        { name: "volume", label: "Volume or disk", required: true, help: "STORAGE/NAME, or a whole disk of the node as /dev/disk/by-id/NAME." }, BUS_FIELD,
    ],
    steps: values => [guestStep(guest, "disk.attach", values)],
});

export const deleteDiskForm = (guest, disk) => ({
    title: `Delete ${disk.title}?`, submit: "Delete", confirm: guest.name, success: `Deleted ${disk.title}`,
    danger: `All data on ${disk.volume} in the storage ${disk.storage} will be erased. This cannot be undone.`,
    steps: () => [guestStep(guest, "disk.delete", { [guest.kind === "vm" ? "volume" : "disk"]: disk.id })],
});

function describeState({ state, backup }) {
    return state === "attached" ? backup === false && label("orange", "no backup") : label("orange", state);
}

function listItems(guest, disk) {
    if (disk.state === "detached")
        return [formItem("attach", "Attach", () => attachDiskForm(guest, disk)), formItem("delete", "Delete", () => deleteDiskForm(guest, disk), true)];
    return [
        formItem("resize", "Enlarge", () => resizeDiskForm(guest, disk)),
        formItem("move", "Move", () => moveDiskForm(guest, disk, offerOf(guest))),
        disk.path !== "/" && formItem("backup", disk.backup ? "Exclude from backups" : "Include in backups", () => diskBackupForm(guest, disk)),
        disk.path !== "/" && formItem("detach", "Detach", () => detachDiskForm(guest, disk), true),
    ];
}

export function disksCard(guest, settings) {
    const state = queryDisks(guest, settings);
    const key = disk => `disk-${disk.id}`;
    const actions = state.value && [
        formButton(guest, "disks-add", "Add disk", () => addDiskForm(guest, offerOf(guest), state.value[0]?.storage || undefined)),
        guest.kind === "vm" && adminButton("disks-attach", "Attach disk", () => attachVolumeForm(guest)),
    ];
    return card({ id: "disks-card", title: "Disks", actions }, loaded(state, rows => table({
        id: "disks", label: "Disks", rows, key, empty: "There are no disks.", below: disk => pendingRows(guest, settings, disk.id),
        columns: [
            { title: "Disk", cell: disk => buttons(disk.title, describeState(disk)) },
            guest.kind === "vm" ? { title: "Bus", cell: disk => disk.bus } : { title: "Mount point", cell: disk => disk.path },
            { title: "Size", cell: disk => disk.size_bytes === null ? label("red", "missing") : bytes(disk.size_bytes) },
            { title: "Storage", cell: disk => `${disk.storage}${disk.shared ? " (shared)" : ""}` },
            { title: "Volume", kind: "optional", cell: disk => disk.volume },
            menuColumn(guest, key, disk => disk.title, disk => listItems(guest, disk)),
        ],
    })));
}
