/* The forms that add, edit and remove a storage. */

import { nameField } from "../cluster/controls.js";
import { flags } from "../core/form.js";
import { KINDS } from "./kinds.js";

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

/* The option of a list is singular, and repeated. */
function settingFlags({ kind, ...settings }) {
    const option = (name, value) => (Array.isArray(value) ? name.slice(0, -1) : name).replaceAll("_", "-");
    return flags(Object.fromEntries(Object.entries(settings).map(([name, value]) => [option(name, value), value])));
}

export const addStorageForm = (members, taken) => ({
    title: "Add a storage", submit: "Add", success: "Added the storage", operation: "storage.add",
    fields: ({ kind, username }) => [
        nameField(taken, { half: true, errors: /the name must|already/ }),
        {
            name: "kind", label: "Type", type: "select", value: "nfs", required: true, half: true,
            options: Object.entries(KINDS).map(([value, { title }]) => ({ value, label: title })),
        },
        ...KINDS[kind]?.fields ?? [],
        needsSecret(kind, username) && { name: "secret", label: KINDS[kind].secret, type: "password", required: true },
        nodesField(members, kind),
    ],
    request: ({ name, nodes, secret, ...storage }) => ({ name, storage, secret, nodes: nodes?.toSorted() }),
    command: ({ name, storage, secret, nodes }) => [
        "storage", "add", storage.kind, name, ...settingFlags(storage), ...flags({ "secret-file": secret && "-", nodes: nodes?.join(",") || undefined }),
    ],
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
    command: ({ nodes, secret }) => ["storage", "set", name, ...flags({ nodes: nodes?.join(","), "secret-file": secret && "-" })],
});

export const removeStorageForm = name => ({
    title: `Remove storage ${name}?`, submit: "Remove", success: `Removed storage ${name}; its data was kept`, operation: "storage.remove",
    danger: `All nodes will disconnect from ${name}, and its settings and stored password will be deleted. The data on it is kept.`,
    request: { name, all_nodes: true }, command: ["storage", "remove", name, "--all-nodes"],
});
