/* A guest from another system's backup, export or disk image. */

import { connectField } from "../backups/copies.js";
import { nodes } from "../core/cluster.js";
import { h } from "../core/dom.js";
import { call } from "../core/service.js";
import { query } from "../core/store.js";
import { bridgeField, newNameField, proposeStorage, storageField } from "../guest/fields.js";
import { nameUpload, upload } from "../storage/upload.js";
import { alert, link } from "../widgets/basic.js";
import { findOffer, nodeField, proposedStorageField } from "./placement.js";

function describeResult({ kind, name, left_out: leftOut, warnings }) {
    return [
        alert("success", `Imported ${name}, which is stopped`, link(`Show ${name}`, ["guests", kind, name], { id: "imported" })),
        leftOut.length > 0 && alert("info", "These settings of the source were left out", h("p", {}, leftOut.join(", "))),
        warnings.map(text => alert("warning", text)),
    ];
}

/* No file has these names. */
const [UPLOAD, OTHER] = ["upload", "other"];
const ARCHIVE = /(\.(ova|vma)|^vzdump-.*\.(tar|tgz))(\.(gz|zst|lzo|xz|bz2))?$/i;

function sourceFields(offer, { node, source }) {
    const stored = (node && query("guest.import-files", {}, { node, seconds: 15 }).value) || [];
    const options = [
        { value: UPLOAD, label: "Upload from this computer" }, ...stored.map(path => ({ value: path, label: path.split("/").at(-1) })),
        { value: OTHER, label: "Another file on the node" },
    ];
    return [
        { name: "source", label: "Source", type: "select", options, value: UPLOAD, required: true, half: true, sets: ["file"] },
        source === UPLOAD && {
            name: "upload", label: "OVA file or Proxmox VE backup", type: "file", required: true, help: "Keep this page open until the upload has finished.",
            validate: file => ARCHIVE.test(file.name)
                ? stored.some(path => path.endsWith(`/${nameUpload(file)}`)) && "The node has a file of this name. Choose that as the source, or rename yours."
                : "Choose an .ova file, or a backup whose name begins with vzdump-.",
        },
        source === UPLOAD && storageField(offer, "files", {
            name: "place", label: "Storage for the uploaded file", value: proposeStorage(offer, "files"), follow: true, advanced: true,
            help: "The file is deleted after a successful import.",
        }),
        source === OTHER && {
            name: "file", label: "File on the node", required: true, placeholder: "/srv/export/web.vmx",
            validate: path => !path.startsWith("/") && "Enter an absolute path.",
        },
    ];
}

function toRequest({ node: _node, source, file, upload: chosen, place: _place, bridge, ...rest }) {
    return { ...rest, file: file ?? (chosen ? `/path/to/${chosen.name}` : source), bridges: bridge && { "": bridge } };
}

/* After a failure the uploaded file stays, and is offered as a source. */
async function runImport(values, options) {
    const { node, upload: file, place: storage } = values;
    if (!file)
        return call("guest.import", toRequest(values), { ...options, node });
    const name = nameUpload(file);
    const folder = await upload({ node, destination: { storage, kind: "image", name }, file }, options);
    const result = await call("guest.import", { ...toRequest(values), file: `${folder}/${name}` }, { ...options, node });
    const kept = await call("image.delete", { image: `${storage}:${name}` }, { node }).then(() => [], error => [`${name} was not deleted: ${error.message}`]);
    return { ...result, warnings: [...result.warnings, ...kept] };
}

export const importForm = choices => ({
    title: "Import a guest", submit: "Import", operation: "guest.import", node: values => values.node, result: describeResult,
    text: "Import a Proxmox VE backup or an OVA file. An OVF or VMX file with its disks, or a disk image, must already be on the node.",
    fields(values) {
        const offer = findOffer(choices.offers(), values);
        const choice = (name, label, options) => ({ name, label, type: "select", options, placeholder: "As in the source", advanced: true, half: true });
        return [
            { ...nodeField(choices.offers()), value: nodes().find(node => node.isLocal)?.name }, ...sourceFields(offer, values),
            proposedStorageField(offer, "vm"),
            { ...newNameField(), required: values.new_identity, placeholder: "As in the source", half: true },
            bridgeField(offer, undefined, { value: undefined, required: false, placeholder: "As in the source" }),
            { name: "new_identity", label: "Import as a copy, with a new UUID and new MAC addresses", type: "checkbox", sets: ["as"] },
            values.new_identity && connectField,
            { name: "start_at_boot", label: "Start it when its node boots", type: "checkbox", advanced: true },
            choice("disk_bus", "Disk bus", ["virtio", "scsi", "sata", "ide"]), choice("firmware", "Firmware", ["bios", "uefi"]),
            { name: "number", label: "VMID", type: "number", min: 100, placeholder: "As in the source, if that is free", advanced: true },
            { name: "system", label: "ID of the VM in an OVF file that has several", advanced: true },
        ];
    },
    request: toRequest, run: runImport,
    command: ({ name, new_identity: isCopy, bridges }) => ["guest import", { ...isCopy && { name: undefined, copy: name }, bridge: bridges?.[""] }],
});
