/* The forms for a storage's snippets and independent volumes. A `place` is { node, storage }. */

import { sizeWord } from "../core/form.js";

export const snippetForm = ({ node, storage }, taken) => ({
    title: `Add a snippet to ${storage}`, submit: "Add", success: ({ name }) => `Stored ${name}`, operation: "snippet.write", node,
    text: "A snippet is a file for cloud-init. A VM that uses it gets a copy.",
    fields: [
        { name: "name", label: "Name", required: true, placeholder: "web.yaml", sets: ["snippet"] },
        { name: "text", label: "Content", type: "textarea", rows: 10, required: true, placeholder: "#cloud-config" },
    ],
    danger: ({ name }) => taken.includes(name) && `The existing snippet ${name} will be overwritten.`,
    request: ({ name, text }) => ({ snippet: `${storage}:${name}`, text }), command: ["snippet upload", { file: "-" }],
});

export const deleteSnippetForm = ({ node, storage }, name) => ({
    title: `Delete ${name}?`, danger: `The snippet ${name} will be deleted from ${storage}. VMs keep their copies of it.`, submit: "Delete",
    success: `Deleted ${name}`, operation: "snippet.delete", node, request: { snippet: `${storage}:${name}` },
});

function volumeStep({ node, storage }, verb, request) {
    const words = { volume: `${storage}/${request.name}`, size: sizeWord(request.size_bytes) };
    return { operation: `volume.${verb}`, node, request: { storage, ...request }, command: [`volume ${verb}`, words] };
}

export const createVolumeForm = place => ({
    title: `Create an independent volume in ${place.storage}`, submit: "Create", success: "Created the volume",
    text: "It belongs to no guest, and outlives every VM to which you attach it.",
    fields: [{ name: "name", label: "Name", required: true, half: true }, { name: "size_bytes", label: "Size", type: "size", required: true, half: true }],
    steps: values => [volumeStep(place, "create", values)],
});

export const copyVolumeForm = (place, name) => ({
    title: `Copy ${name}`, submit: "Copy", success: `Copied ${name}`, text: "No guest should write to the volume meanwhile.",
    fields: [{ name: "new", label: "Name of the copy", required: true }], steps: values => [volumeStep(place, "copy", { name, ...values })],
});

export const deleteVolumeForm = (place, name) => ({
    title: `Delete ${name}?`, danger: `All data on ${name} will be erased. This cannot be undone.`, submit: "Delete", confirm: name,
    success: `Deleted ${name}`, steps: () => [volumeStep(place, "delete", { name })],
});
