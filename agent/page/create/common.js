/* What the forms for a new VM and a new container have in common. */

import { link, quiet } from "../widgets/basic.js";
import { memoryField } from "../guest/fields.js";
import { thenGo } from "../guest/lifecycle.js";

export const GIB = 2 ** 30;
export const TAGS_FIELD = { name: "tags", label: "Tags", type: "list", advanced: true };
export const AT_BOOT_FIELD = { name: "start_at_boot", label: "Start when the node boots", type: "checkbox", advanced: true };
export const START_FIELD = { name: "start", label: "Start after creation", type: "checkbox", value: true };

export function creation(kind) {
    return {
        title: `Create a ${kind === "vm" ? "VM" : kind}`, submit: "Create", operation: `${kind}.create`, node: values => values.node,
        success: ({ name }) => `Created ${name}`, done: thenGo(({ name }) => ["guests", kind, name]),
    };
}

export function sizeFields({ cores, memory, disk }, offer) {
    return [
        { name: "cores", label: "Cores", type: "number", min: 1, value: cores, follow: true, required: true, half: true },
        memoryField(offer, { value: memory, follow: true, required: true }),
        { name: "disk", label: "Disk size", type: "size", value: disk, follow: true, required: true, half: true, sets: ["disks"] },
    ];
}

/* In place of a field: tells where images or templates come from. */
export function sourceHint(text, path) {
    return { content: quiet(`${text} `, link("Add one under Storage.", path)) };
}
