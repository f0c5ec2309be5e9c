/* The storages of all nodes, with their usage. */

import { actionColumn, adminButton, formItem, nodeNames } from "../cluster/controls.js";
import { nodes } from "../core/cluster.js";
import { bytes, compareText } from "../core/format.js";
import { may } from "../core/rights.js";
import { query } from "../core/store.js";
import { bar, card, failure, label, link } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { uploadAnywhere } from "./images.js";
import { KINDS, holdsFiles, isShared, kindTitle } from "./kinds.js";
import { addStorageForm, editStorageForm, isEditable, removeStorageForm } from "./settings.js";

/* Each storage of each node. `stale` means that the node no longer responds. */
export function listStorages() {
    return nodes().flatMap(({ name, report }) => (report.parts.storages?.value?.storages ?? []).map(
        storage => ({ ...storage, node: name, stale: Boolean(report.error) })));
}

export function usageBar(storage, options) {
    if (!storage.in_use)
        return label("red", "not connected");
    if (!storage.capacity_bytes)
        return "Size unknown";
    const words = `${bytes(storage.used_bytes)} of ${bytes(storage.capacity_bytes)}${storage.stale ? " (last known)" : ""}`;
    return bar(storage.name, storage.used_bytes / storage.capacity_bytes, words, { hideName: true, ...options });
}

/* A shared storage has one row, with the figures of a node that is connected to it. */
function listRows() {
    const groups = new Map();
    for (const one of listStorages()) {
        const key = JSON.stringify([one.name, KINDS[one.kind]?.shared ? one.where : one.node]);
        groups.set(key, [...groups.get(key) ?? [], one]);
    }
    return [...groups.values()]
            .map(users => ({ ...users.find(one => one.in_use && !one.stale) ?? users[0], users }))
            .sort((one, other) => compareText(one.name, other.name));
}

function describeNodes({ users }) {
    const missing = users.filter(one => !one.in_use).map(one => one.node);
    const isPartial = missing.length > 0 && missing.length < users.length;
    return [users.map(one => one.node).join(", "), isPartial && [" ", label("red", `not connected on ${missing.join(", ")}`)]];
}

export function storagesTab() {
    const rows = listRows();
    const settings = may("administrator") && query("storage.settings", {}, { seconds: 30 }).value?.storages || [];
    const key = row => `storage-${row.users[0].node}-${row.name}`;
    const listActions = ({ name }) => {
        const added = settings.find(one => one.name === name && one.storage);
        return !added ? [] : [
            added.kind !== "drbd" && isEditable(added, nodeNames()) && formItem("edit", "Edit", () => editStorageForm(added, nodeNames(added.nodes))),
            formItem("remove", "Remove", () => removeStorageForm(name), true),
        ];
    };
    const errors = nodes().map(({ name, report }) => [name, report.parts.storages ? report.parts.storages.error : report.error]);
    const places = rows.filter(row => holdsFiles(row.kind) && row.in_use).sort((one, other) => isShared(other.kind) - isShared(one.kind)).map(
        ({ name, node, kind }) => ({ storage: name, node, title: isShared(kind) ? name : `${name} on ${node}` }));
    const actions = [
        places.length > 0 && adminButton("storages-upload", "Upload image", () => uploadAnywhere(places)),
        adminButton("storages-add", "Add storage", () => addStorageForm(nodeNames(), rows.map(row => row.name))),
    ];
    return card({ title: "Storages", actions }, errors.map(([name, error]) => error ? failure(`On ${name}: ${error}`, "warning") : null), table({
        id: "storages", label: "Storages", rows, key, empty: "No node has reported a storage yet.",
        columns: [
            { title: "Name", cell: row => link(row.name, ["storage", "contents", row.node, row.name]), sort: row => row.name },
            { title: "Nodes", cell: describeNodes, sort: row => row.node },
            { title: "Type", cell: row => [kindTitle(row.kind), KINDS[row.kind]?.shared && [" ", label("blue", "shared")]] },
            { title: "Location", cell: row => row.where },
            { title: "Usage", cell: row => usageBar(row), sort: row => row.used_bytes / row.capacity_bytes || 0 },
            actionColumn(key, row => row.name, listActions),
        ],
    }));
}
