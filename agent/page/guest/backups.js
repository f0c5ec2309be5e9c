/* A guest's backups in the storages and repositories, and their restore. */

import { connectField } from "../backups/copies.js";
import { browseFiles } from "../backups/files.js";
import { formItem } from "../cluster/controls.js";
import { nodes } from "../core/cluster.js";
import { bytes, count, time } from "../core/format.js";
import { may, mayOnAnyPool } from "../core/rights.js";
import { query } from "../core/store.js";
import { deleteBackupForm, parseGuestKey } from "../storage/contents.js";
import { describeBackup, editBackupForm } from "../backups/repositories.js";
import { card, failure, link, loaded, spinner } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { formButton, guestStep, isActive, menuColumn } from "./controls.js";
import { listPools, newNameField, offerOf, poolField, proposeStorage, queryOffer, storageField } from "./fields.js";
import { thenGo } from "./lifecycle.js";

function targetField(offer) {
    const repositories = offer?.repositories ?? [];
    const field = storageField(offer, "files", { name: "target", label: "Target", value: repositories[0] ?? proposeStorage(offer, "files"), half: true });
    return { ...field, options: [...repositories.map(value => ({ value, label: `${value} (repository)` })), ...field.options] };
}

export const backupForm = ({ name }, offer) => ({
    title: `Back up ${name}`, submit: "Back up", success: `Backed up ${name}`, operation: "backup.run",
    fields: () => [
        targetField(offer()),
        { name: "keep", label: "Manual backups to keep", type: "number", min: 1, placeholder: "All", half: true },
    ],
    danger: ({ keep, target }) => keep && `All but the newest ${count(keep, "manual backup")} of ${name} in ${target} will be deleted.`,
    request: ({ target, keep }) => ({ guests: [name], target, keep }),
});

/* `backup` is an item of storage.contents with its `node` and `storage`. */
export const restoreCopyForm = (guest, backup, offer, pools) => ({
    title: `Restore ${guest.name} as a new guest`, submit: "Restore", success: ({ name }) => `Restored ${name}`,
    text: `The backup of ${time(backup.created)} is restored on ${backup.node} with new MAC addresses. The copy is disconnected, and is not started.`,
    operation: "backup.restore", node: backup.node,
    fields: () => [
        { ...newNameField(), value: `${guest.name}-restored` },
        storageField(offer(), guest.kind, { required: false, placeholder: "As in the backup" }),
        poolField(pools()), connectField,
    ],
    request: values => ({ guest: guest.name, target: backup.storage, time: backup.name, ...values }),
    done: thenGo(({ name }) => ["guests", guest.kind, name]),
});

export const replaceForm = (guest, backup, offer) => ({
    title: `Restore ${guest.name} from its backup?`, submit: "Restore", confirm: guest.name, success: `Restored ${guest.name}`,
    text: "The backup is restored beside the current disks, so the storage needs room for both. The restored guest is not started.",
    danger: `${guest.name} will be ${isActive(guest) ? "shut down and " : ""}replaced with the backup of ${time(backup.created)}. ` +
        "Its snapshots and the disks that the backup replaces will be deleted. Other disks are kept, detached.",
    fields: () => [storageField(offer(), guest.kind, { required: false, placeholder: "Each disk's own" })],
    steps: ({ storage }) => [
        isActive(guest) && guestStep(guest, "stop"),
        {
            operation: "backup.replace", request: { guest: guest.name, target: backup.storage, time: backup.name, storage },
        },
    ],
});

/* A migration leaves the backups in a local storage behind, so the other nodes' are read too. They may lack the storage. */
function readBackups(guest, offer) {
    const others = nodes().filter(node => node.online && node.name !== guest.node).map(node => node.name);
    const places = offer.storages.filter(storage => storage.files).flatMap(
        ({ name, shared }) => [guest.node, ...shared ? [] : others].map(node => ({ node, storage: name, shared })));
    places.push(...(offer.repositories ?? []).map(storage => ({ node: guest.node, storage, shared: true, isRepository: true })));
    const states = places.map(place => ({ place, ...query("storage.contents", { storage: place.storage, kinds: ["backup"] }, { node: place.node, seconds: 60 }) }));
    const isOwn = item => {
        const { kind, name } = parseGuestKey(item.guest_now ?? item.guest);
        return kind === guest.kind && name === guest.name;
    };
    const near = states.filter(state => state.place.node === guest.node);
    return {
        rows: states.flatMap(({ place, value = [] }) => value.filter(isOwn).map(item => ({ ...item, ...place }))),
        errors: near.map(state => state.error), loading: near.some(state => state.loading),
    };
}

function backupTable(guest, { rows, errors, loading }, mayReplace) {
    const key = backup => `backup-${backup.storage}-${backup.shared ? "" : `${backup.node}-`}${backup.name}`;
    return [errors.map(error => failure(error, "warning")), table({
        id: "backups", label: "Backups", rows, key, sort: "Time", descending: true, empty: loading ? spinner() : "The storages have no backups of this guest.",
        columns: [
            { title: "Time", cell: backup => time(backup.created), sort: backup => backup.created },
            { title: "Target", cell: backup => backup.shared ? backup.storage : `${backup.storage} on ${backup.node}`, sort: backup => backup.storage },
            { title: "Size", cell: backup => bytes(backup.size_bytes), sort: backup => backup.size_bytes },
            rows.some(backup => backup.label.notes || backup.protected) && { title: "Notes", cell: describeBackup },
            menuColumn(guest, key, backup => `the backup of ${time(backup.created)}`, backup => [
                mayReplace && backup.node === guest.node && formItem("restore", "Restore", () => replaceForm(guest, backup, offerOf(guest))),
                mayOnAnyPool("administrator") && formItem("copy", "Restore as a new guest", () => restoreCopyForm(guest, backup, offerOf(backup), listPools)),
                backup.isRepository && may("administrator") && formItem("files", "Single files", () => browseFiles(parseGuestKey(backup.guest).name, backup)),
                backup.isRepository && formItem("edit", "Edit", () => editBackupForm(backup)),
                !backup.protected && formItem("delete", "Delete", () => deleteBackupForm(backup, backup), true),
            ]),
        ],
    })];
}

export function backupsTab(guest, settings) {
    const mayReplace = settings.value?.metadata.protected === false;
    const actions = [
        may("viewer") && link("Backup jobs", ["backups", "jobs"]), formButton(guest, "backups-add", "Back up now", () => backupForm(guest, offerOf(guest))),
    ];
    return card({ title: "Backups", actions },
                loaded(queryOffer(guest.node), offer => backupTable(guest, readBackups(guest, offer), mayReplace)));
}
