/* The forms that add, edit and remove a storage. */

import { nameField } from "../cluster/controls.js";
import { KINDS } from "./kinds.js";
import { withScan } from "./scan.js";

function needsSecret(kind, username) {
    return Boolean(KINDS[kind]?.secret && (username || KINDS[kind].account));
}

function nodesField(members, kind, value) {
    const required = KINDS[kind]?.ownDisks;
    return members.length > 1 && {
        name: "nodes", label: "Nodes", type: "checkboxes", options: members, value, required,
        help: required ? "Each of them needs its own volume group." : "If none is selected, all nodes use the storage.",
    };
}

export const addStorageForm = (members, taken) => ({
    title: "Add a storage", submit: "Add", success: "Added the storage", operation: "storage.add",
    fields: ({ kind, username, ...values }) => [
        nameField(taken, { half: true }),
        {
            name: "kind", label: "Type", type: "select", value: "nfs", required: true, half: true,
            options: Object.entries(KINDS).filter(([, { fields }]) => fields).map(([value, { title }]) => ({ value, label: title })),
        },
        ...KINDS[kind]?.fields.map(field => withScan(field, { kind, ...values })) ?? [],
        needsSecret(kind, username) && { name: "secret", label: KINDS[kind].secret, type: "password", required: true },
        KINDS[kind]?.probed && { name: "no_disks", label: "Only for backups or ISO images", type: "checkbox", help: "Accept a share that cannot hold disks." },
        nodesField(members, kind),
    ],
    request: ({ name, nodes, secret, no_disks: noDisks, ...storage }) => ({ name, storage, secret, nodes: nodes?.toSorted(), disks: noDisks ? false : undefined }),
    command: ({ storage, secret, nodes, disks }) => [`storage create ${storage.kind}`, { ...storage, no_disks: disks === false || undefined, secret_file: secret && "-", nodes: nodes?.join(",") || undefined }],
});

export function isEditable({ kind, storage }, members) {
    return members.length > 1 || needsSecret(kind, storage.username);
}

/* The first argument is an element of the result of storage.settings. */
export const editStorageForm = ({ name, kind, storage, nodes: limited }, members) => ({
    title: `Edit storage ${name}`, text: "To change its location, remove the storage and add it again.", edit: true,
    success: `Saved storage ${name}`, operation: "storage.set",
    fields: [
        nodesField(members, kind, limited),
        needsSecret(kind, storage.username) && { name: "secret", label: KINDS[kind].secret, type: "password", placeholder: "Unchanged" },
    ],
    request: (_values, { nodes, secret }) => ({ name, nodes: nodes?.toSorted(), secret }),
    command: ({ secret }) => ["storage set", { secret_file: secret && "-" }],
});

export const removeStorageForm = name => ({
    title: `Remove storage ${name}?`, submit: "Remove", success: `Removed storage ${name}; its data was kept`, operation: "storage.remove", command: ["storage delete"],
    danger: `All nodes will disconnect from ${name}, and its settings and stored password will be deleted. The data on it is kept.`,
    request: { name, all_nodes: true },
});
