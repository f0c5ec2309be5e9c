/* The controls and fields that the views of nodes, storage and the cluster share. */

import { guests, nodes } from "../core/cluster.js";
import { compareText } from "../core/format.js";
import { may } from "../core/rights.js";
import { button } from "../widgets/basic.js";
import { openForm } from "../widgets/form.js";
import { menu } from "../widgets/menu.js";

const UNIT_SECONDS = { d: 86400, h: 3600, m: 60 };

/* A button that opens a form, for administrators only. */
export function adminButton(id, text, makeForm, kind = "secondary") {
    return may("administrator") && button(text, () => openForm(makeForm()), { id, kind });
}

/* An item of a menu that opens a form. */
export function formItem(name, title, makeForm, danger = false) {
    return { name, title, danger, run: () => openForm(makeForm()) };
}

/** A table's column with a menu for administrators. An item's element has the ID KEY-NAME.
 * @template Row
 * @param {(row: Row) => string} key
 * @param {(row: Row) => string} describe
 * @param {(row: Row) => (MenuItem | false)[]} listItems
 * @returns {Column<Row> | false} */
export function actionColumn(key, describe, listItems, isOffered = may("administrator")) {
    return isOffered && {
        title: "Actions", kind: "actions",
        cell: row => menu({
            id: `${key(row)}-menu`, title: `Actions for ${describe(row)}`,
            items: listItems(row).filter(Boolean).map(item => ({ ...item, id: `${key(row)}-${item.name}` })),
        }),
    };
}

/* The rows of a table for an object of entries by name. */
export function namedRows(entries) {
    return Object.entries(entries).map(([name, entry]) => ({ ...entry, name })).sort((one, other) => compareText(one.name, other.name));
}

/* The name of a new object. Some operations would silently replace an existing one. */
export function nameField(taken = [], more = {}) {
    return {
        name: "name", label: "Name", required: true,
        validate: name => taken.includes(name) && "This name is already in use.", ...more,
    };
}

/* The nodes, and those of `kept` that are no longer members. */
export function nodeNames(kept = []) {
    return [...new Set([...nodes().map(node => node.name), ...kept])];
}

/* The guests, and those of `kept` that no longer exist. */
export function guestNames(kept = []) {
    return [...new Set([...guests().map(guest => guest.name), ...kept])].sort(compareText);
}

/* A field for a duration as the command line accepts it. */
export function durationField(name, label, value) {
    return {
        name, label, value, required: true, help: "Minutes, hours or days, such as 30m, 4h or 7d.",
        validate: text => !(parseDuration(text) <= 365 * UNIT_SECONDS.d) && "Enter a duration of at most 365d, such as 30m, 4h or 7d.",
    };
}

/* The seconds of a duration such as 4h, or NaN. */
export function parseDuration(text) {
    const match = /^([1-9]\d*)([mhd])$/.exec(text);
    return match ? match[1] * UNIT_SECONDS[match[2]] : NaN;
}

export function durationWord(seconds) {
    const unit = Object.keys(UNIT_SECONDS).find(name => seconds % UNIT_SECONDS[name] === 0) ?? "m";
    return `${Math.ceil(seconds / UNIT_SECONDS[unit])}${unit}`;
}
