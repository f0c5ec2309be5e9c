/* Notifications in a corner of the window. */

import { h } from "../core/dom.js";
import { explain } from "../core/hints.js";
import { redraw } from "../core/store.js";
import { alert, button, icon } from "./basic.js";

const LIMIT = 3;
const VISIBLE_MILLISECONDS = 6000;
let shown = [];

/* Errors and warnings stay until they are closed. A notification replaces one with the same title and level. */
export function toast(level, title, description = "", hint = "") {
    const added = { level, title, description, hint };
    shown = [...shown.filter(one => one.title !== title || one.level !== level), added];
    if (shown.length > LIMIT)
        remove(shown.slice(0, -1).find(one => one.level === "success"));
    if (level === "success")
        setTimeout(() => remove(added), VISIBLE_MILLISECONDS);
    redraw();
}

export function toastError(title, error) {
    toast("danger", title, error.where ? `${error.where}: ${error.message}` : error.message, error.hint);
}

function remove(removed) {
    shown = shown.filter(one => one !== removed);
    redraw();
}

export function toasts() {
    return h("div", { id: "toasts", class: "slipway-toasts", "aria-live": "polite" }, shown.map(one => h(
        "div", {},
        alert(one.level, one.title, one.description && h("p", { class: "slipway-lines", tabindex: 0 }, explain(one.description, one.hint))),
        button(icon("close"), () => remove(one), { kind: "plain", title: "Close the notification" }))));
}
