/* Mappings: names that stand for a device or a directory on each node. */

import { h } from "../core/dom.js";
import { query } from "../core/store.js";
import { card, loaded } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { actionColumn, adminButton, formItem, nameField, nodeNames } from "./controls.js";

const KINDS = { pci: "PCI device", usb: "USB device", directory: "Directory" };

export function listMappings(kind) {
    return (query("mapping.list").value ?? []).filter(one => one.kind === kind).map(({ name }) => ({ value: name, label: `${name} (mapping)` }));
}

export function listNodeDevices(node) {
    return query("node.devices", {}, { node, seconds: 15 }).value ?? [];
}

/* An option of a field. */
export function describeDevice({ name, ids, description, obstacle }) {
    return { value: name, label: `${name}: ${description || ids}${obstacle && ` (${obstacle})`}` };
}

/* `mapping` is undefined for a new one. */
export const mappingForm = (members, devicesOn, mapping) => ({
    title: mapping ? `Edit mapping ${mapping.name}` : "Create a mapping", edit: Boolean(mapping), submit: mapping ? "Save" : "Create",
    success: "Saved the mapping", operation: mapping ? "mapping.set" : "mapping.create",
    fields: ({ kind = mapping?.kind }) => [
        !mapping && nameField([], { half: true }),
        !mapping && { name: "kind", label: "Type", type: "select", options: Object.entries(KINDS).map(([value, label]) => ({ value, label })), value: "pci", required: true, half: true },
        ...members.map(node => ({
            name: `on-${node}`, label: `${KINDS[kind] ?? "Device"} on ${node}`, value: mapping?.nodes[node]?.join(","), placeholder: "None",
            options: kind === "directory" ? undefined : devicesOn(node).filter(one => one.kind === kind).map(describeDevice),
        })),
        { name: "description", label: "Notes", value: mapping?.description },
    ],
    request({ name = mapping.name, kind }, changed) {
        const given = members.filter(node => `on-${node}` in changed).map(node => [node, changed[`on-${node}`].split(/ *, */).filter(Boolean)]);
        return { name, kind, nodes: Object.fromEntries(given), description: changed.description };
    },
    command: ({ nodes }) => [`mapping ${mapping ? "set" : "create"}`, { nodes: Object.entries(nodes).map(([node, names]) => `${node}=${names.join() || "none"}`) }],
});

export const deleteMappingForm = ({ name }) => ({
    title: `Delete mapping ${name}?`, text: "Its devices and directories stay as they are.", submit: "Delete", success: `Deleted mapping ${name}`,
    operation: "mapping.delete", request: { name },
});

export function mappingsTab() {
    const key = row => `mapping-${row.name}`;
    const form = row => mappingForm(nodeNames(Object.keys(row?.nodes ?? {})), listNodeDevices, row);
    return card({ title: "Mappings", actions: adminButton("mappings-add", "Create mapping", form) }, loaded(query("mapping.list"), rows => table({
        id: "mappings", label: "Mappings", rows, key, empty: "There are no mappings. With one, a guest that has a device or a directory of its node can move.",
        columns: [
            { title: "Name", cell: row => row.name }, { title: "Type", cell: row => KINDS[row.kind] },
            { title: "Nodes", cell: row => Object.entries(row.nodes).map(([node, names]) => h("div", {}, `${node}: ${names.join(", ")}`)) },
            { title: "Guests", cell: row => row.guests.join(", ") || "none" }, { title: "Notes", kind: "optional", cell: row => row.description },
            actionColumn(key, row => row.name, row => [
                formItem("edit", "Edit", () => form(row)), !row.guests.length && formItem("delete", "Delete", () => deleteMappingForm(row), true),
            ]),
        ],
    })));
}
