/* The buttons and menus of a guest's tabs. They are for the guest's administrators. */

import { actionColumn } from "../cluster/controls.js";
import { mayOnGuest } from "../core/rights.js";
import { button } from "../widgets/basic.js";
import { openForm } from "../widgets/form.js";

export function formButton(guest, id, text, makeForm, title) {
    return mayOnGuest("administrator", guest) && button(text, () => openForm(makeForm()), { id, title });
}

/* A table's column with a menu. An item's element has the ID KEY-NAME. */
export function menuColumn(guest, key, describe, listItems) {
    return actionColumn(key, describe, listItems, mayOnGuest("administrator", guest));
}

export function yesNo(value) {
    return value ? "yes" : "no";
}

export function isActive(guest) {
    return ["running", "paused"].includes(guest.state);
}

/* A form's step that runs `slipway KIND VERB NAME`, for an operation with the same words. more: see core/command.js. */
export function guestStep({ kind, name }, verb, request = {}, more = {}) {
    return { operation: `${kind}.${verb}`, request: { name, ...request }, command: [`${kind} ${verb.replace(".", " ")}`, more] };
}

/* Run a step on a container's own node. Deletions and rollbacks would otherwise act on this node's replica of it. */
export function onOwnNode({ kind, node }, step) {
    return kind === "container" ? { ...step, node } : step;
}
