/* The tree of nodes and pools, with their guests. */

import { findWork } from "../core/activity.js";
import { guests, nodes } from "../core/cluster.js";
import { h } from "../core/dom.js";
import { compareText } from "../core/format.js";
import { href } from "../core/router.js";
import { query, redraw } from "../core/store.js";
import { icon, link, stateColor } from "../widgets/basic.js";

/* With more guests, the nodes begin closed. A branch lists at most as many, so that a redraw stays short. */
const MAX_GUESTS = 60;
/** Whether each branch that the user has clicked is open.
 * @type {Map<string, boolean>} */
const chosen = new Map();

/** @param {{ id: string, kind: string, name: string, state: string }} item
 * @param {string} url
 * @param {boolean} isCurrent
 * @param {Child} [mark] */
function entry({ id, kind, name, state }, url, isCurrent, mark) {
    return h("a", { id, href: url, title: state && `${name}: ${state}`, "aria-current": isCurrent && "true", "data-color": stateColor(state) },
             icon(kind), h("span", {}, name), state ? h("span", { class: ["running", "online"].includes(state) ? "pf-v6-screen-reader" : "slipway-quiet" }, state) : null, mark);
}

/** @param {{ kind: string, name: string, state: string, url: string, filter: Record<string, string> }} holder
 * @param {Guest[]} members
 * @param {string[]} path */
function branch({ kind, name, state, url, filter }, members, path) {
    const id = `tree-${kind}-${name}`;
    const isOpen = members.length > 0 && (chosen.get(id) ?? (kind === "node" && guests().length <= MAX_GUESTS));
    const onclick = () => {
        chosen.set(id, !isOpen);
        redraw();
    };
    /** @param {Guest} guest */
    const leaf = guest => h("li", {}, entry(
        { ...guest, id: `${id}-${guest.id}`, state: guest.template ? "template" : guest.state }, href(["guests", guest.kind, guest.name]),
        path[0] === "guests" && path[1] === guest.kind && path[2] === guest.name, findWork(guest) && h("span", { class: "slipway-spinner" })));
    return h("li", { id },
             h("div", {},
               h("button", {
                   id: `${id}-toggle`, type: "button", disabled: !members.length, "aria-label": `Guests of ${name}`, "aria-expanded": String(isOpen), onclick,
               }, icon(isOpen ? "down" : "right")),
               entry({ id: `${id}-link`, kind, name, state }, url, kind === "node" && path[0] === "nodes" && path[1] === name,
                     !isOpen && members.length > 0 && h("span", { class: "slipway-quiet" }, String(members.length)))),
             isOpen && h("ul", {}, [...members].sort((one, other) => compareText(one.name, other.name)).slice(0, MAX_GUESTS).map(leaf),
                         members.length > MAX_GUESTS && h("li", {}, link(`All ${members.length} guests`, ["guests"], { options: filter }))));
}

export function listPools() {
    return query("pool.list", {}, { seconds: 15 }).value ?? [];
}

/** @param {string[]} path That of the current view. */
export function tree(path) {
    const all = guests();
    const onNodes = nodes().map(({ name, state }) => branch(
        { kind: "node", name, state: state === "standalone" ? "online" : state, url: href(["nodes", name]), filter: { node: name } },
        all.filter(guest => guest.node === name), path));
    const inPools = listPools().map(({ name, guests: words }) => {
        const own = new Set(words);
        const holder = { kind: "pool", name, state: "", url: href(["guests"], { pool: name }), filter: { pool: name } };
        return branch(holder, all.filter(guest => own.has(`${guest.kind}/${guest.name}`)), path);
    });
    return h("nav", { id: "tree", class: "slipway-tree", "aria-label": "Nodes, pools and guests" }, h("ul", {}, onNodes, inPools));
}
