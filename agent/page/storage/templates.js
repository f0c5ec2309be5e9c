/* Container templates, and which nodes have them. */

import { actionColumn, adminButton, formItem } from "../cluster/controls.js";
import { nodes } from "../core/cluster.js";
import { bytes } from "../core/format.js";
import { query } from "../core/store.js";
import { card } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { CHECKSUM_FIELD, upload } from "./upload.js";

/* listOffers returns the names of the templates that the sources offer. */
export const fetchTemplateForm = (members, listOffers) => ({
    title: "Download a container template", submit: "Download", success: "Downloaded the template",
    fields: () => [
        { name: "name", label: "Template", required: true, options: listOffers?.() ?? [], help: "A name such as debian/13/amd64." },
        { name: "nodes", label: "Nodes", type: "checkboxes", options: members, value: members, required: true },
    ],
    steps: ({ name, nodes: chosen }) => chosen.map(node => ({ operation: "template.fetch", command: ["template download"], node, request: { names: [name] } })),
});

/* The command line cannot replace a template. taken: the names of the existing templates. */
function describeUpload(members, taken) {
    return {
        title: "Upload a container template", submit: "Upload", success: "Uploaded the template",
        fields: ({ file }) => [
            { name: "file", label: "Archive of a root file system", type: "file", required: true },
            { name: "name", label: "Name", value: file?.name, follow: true, required: true, help: "It ends in .tar, .tar.gz, .tar.xz or .tar.zst." },
            { name: "node", label: "Node", type: "select", options: members, value: members[0], required: true },
            CHECKSUM_FIELD,
        ],
        danger: ({ name = "" }) => taken.includes(name.replace(/\.tar(\.\w+)?$/, "")) && "If the node has a template of this name, it will be overwritten.",
        run: ({ file, name, node, checksum }, options) => upload({ node, destination: { storage: "local", kind: "template", name }, file, checksum }, options),
    };
}

export const removeTemplateForm = (name, holders) => ({
    title: `Delete template ${name}?`, submit: "Delete", success: `Deleted template ${name}`,
    danger: `The template will be deleted from ${holders.join(", ")}. Containers that were created from it are not affected.`,
    steps: () => holders.map(node => ({ operation: "template.remove", command: ["template delete"], node, request: { name } })),
});

function listRows() {
    const found = new Map();
    for (const node of nodes()) {
        for (const one of node.report.parts.templates?.value?.templates ?? [])
            found.set(one.name, { ...one, holders: [...found.get(one.name)?.holders ?? [], node] });
    }
    return [...found.values()];
}

export function templatesTab() {
    const rows = listRows();
    const key = row => `template-${row.name}`;
    const online = all => all.filter(node => node.online).map(node => node.name);
    const offers = () => query("template.list-available", {}, { seconds: 0 }).value?.templates.map(one => one.names[0]) ?? [];
    const actions = [
        adminButton("templates-fetch", "Download", () => fetchTemplateForm(online(nodes()), offers)),
        adminButton("templates-upload", "Upload", () => describeUpload(online(nodes()), rows.map(row => row.name))),
    ];
    return card({ title: "Container templates", actions }, table({
        id: "templates", label: "Container templates", rows, key, sort: "Template", empty: "There are no templates.",
        columns: [
            { title: "Template", cell: row => row.name, sort: row => row.name },
            { title: "Size", cell: row => bytes(row.size_bytes), sort: row => row.size_bytes },
            { title: "Nodes", cell: row => row.holders.map(node => node.name).join(", ") },
            actionColumn(key, row => row.name, row => [
                online(row.holders).length > 0 && formItem("delete", "Delete", () => removeTemplateForm(row.name, online(row.holders)), true),
            ]),
        ],
    }));
}
