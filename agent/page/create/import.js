/* A guest from another system's backup, export or disk image. */

import { nodes } from "../core/cluster.js";
import { h } from "../core/dom.js";
import { bridgeField, newNameField } from "../guest/fields.js";
import { alert, link } from "../widgets/basic.js";
import { findOffer, nodeField, proposedStorageField } from "./placement.js";

function describeResult({ kind, name, left_out: leftOut, warnings }) {
    return [
        alert("success", `Imported ${name}, which is stopped`, link(`Show ${name}`, ["guests", kind, name], { id: "imported" })),
        leftOut.length > 0 && alert("info", "These settings of the source were left out", h("p", {}, leftOut.join(", "))),
        warnings.map(text => alert("warning", text)),
    ];
}

export const importForm = choices => ({
    title: "Import a guest", submit: "Import", operation: "guest.import", node: values => values.node, result: describeResult,
    text: "Import a Proxmox VE backup, an OVA, OVF or VMX file, or a disk image. First copy it to the node, or to a share that the node has mounted.",
    fields(values) {
        const offer = findOffer(choices.offers(), values);
        const choice = (name, label, options) => ({ name, label, type: "select", options, placeholder: "As in the source", advanced: true, half: true });
        return [
            {
                name: "file", label: "File on the node", required: true, placeholder: "/srv/export/web.ova",
                validate: path => !path.startsWith("/") && "Enter an absolute path.",
            },
            { ...nodeField(choices.offers()), label: "Node with the file", value: nodes().find(node => node.isLocal)?.name },
            proposedStorageField(offer, "vm"),
            { ...newNameField(), required: values.new_identity, placeholder: "As in the source", half: true },
            bridgeField(offer, undefined, { value: undefined, required: false, placeholder: "As in the source" }),
            { name: "new_identity", label: "Import as a copy, with a new UUID and new MAC addresses", type: "checkbox" },
            choice("disk_bus", "Disk bus", ["virtio", "scsi", "sata", "ide"]), choice("firmware", "Firmware", ["bios", "uefi"]),
            { name: "number", label: "VMID", type: "number", min: 100, placeholder: "As in the source, if that is free", advanced: true },
            { name: "system", label: "ID of the VM in an OVF file that has several", advanced: true },
        ];
    },
    request: ({ node: _node, bridge, ...rest }) => ({ ...rest, bridges: bridge && { "": bridge } }),
    command: ({ name, new_identity: isCopy, bridges }) => ["guest import", { ...isCopy && { name: undefined, copy: name }, bridge: bridges?.[""] }],
});
