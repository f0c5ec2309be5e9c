/* A button that opens a list of actions. */

import { h } from "../core/dom.js";
import { redraw } from "../core/store.js";
import { icon } from "./basic.js";

/* The open menu: its ID, and the directions in which the window has room for it. */
let opened = null;

/** items: { title, run, id, danger }; false is skipped. Without `text`, the button has three dots and the name `title`.
 * Returns null if there are no items.
 * @param {{ id: string, text?: string, title?: string, items: (MenuItem | false)[] }} options */
export function menu({ id, text, title, items }) {
    const offered = items.filter(Boolean);
    if (!offered.length)
        return null;
    const isOpen = opened?.id === id;
    const close = () => {
        opened = null;
        redraw();
    };
    const closeAndFocus = () => {
        close();
        document.getElementById(id).focus();
    };
    const toggle = ({ currentTarget }) => {
        const { top, bottom, right } = currentTarget.getBoundingClientRect();
        const height = offered.length * 40 + 16;
        opened = isOpen ? null : { id, up: bottom + height > window.innerHeight && top > height, start: right < 220 };
        currentTarget.focus();
        redraw();
    };
    const onkeydown = event => {
        const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
        if (event.key === "Escape")
            closeAndFocus();
        else if (!step)
            return;
        event.preventDefault();
        const all = [...event.currentTarget.querySelectorAll("[role=menuitem]")];
        const index = all.indexOf(document.activeElement);
        if (step)
            all.at(index < 0 ? Math.min(step, 0) : (index + step) % all.length).focus();
    };
    const onblur = event => isOpen && !event.currentTarget.closest(".slipway-menu").contains(event.relatedTarget) && close();
    const item = one => h("button", {
        id: one.id, type: "button", role: "menuitem", class: one.danger && "slipway-danger", onblur,
        // Safari does not focus a clicked button, so the menu would close before the click.
        onmousedown: event => event.preventDefault(),
        onclick: () => {
            closeAndFocus();
            one.run();
        },
    }, one.title);
    return h("div", { class: "slipway-menu", onkeydown: isOpen ? onkeydown : null },
             h("button", {
                 id, type: "button", class: `pf-v6-c-button pf-m-small pf-m-${text ? "secondary" : "plain"}`,
                 "aria-label": title, "aria-haspopup": "menu", "aria-expanded": String(isOpen), onclick: toggle, onblur,
             }, text, icon(text ? "down" : "more")),
             isOpen && h("div", { role: "menu", "aria-labelledby": id, "data-up": opened.up, "data-start": opened.start },
                         offered.map(item)));
}
