/* The sidebar: the search, the views, the tree, and Cockpit's pages for this node. */

import { overview } from "../core/cluster.js";
import { h } from "../core/dom.js";
import { hasRole } from "../core/rights.js";
import { href } from "../core/router.js";
import { NODE_PAGES, SECTIONS } from "../core/routes.js";
import { redraw } from "../core/store.js";
import { icon } from "../widgets/basic.js";
import { tree } from "./tree.js";

/* In a narrow window, the sidebar is a bar that opens. */
let isOpen = false;
/** The search needs most other modules, so it is loaded when it is first used.
 * @type {typeof import("./search.js") | null} */
let search = null;

export async function openSearch() {
    search = await import("./search.js");
    search.open();
}

export function searchDialog() {
    return search?.draw();
}

export function closeSidebar() {
    isOpen = false;
}

function toggle() {
    isOpen = !isOpen;
    redraw();
}

function nodePages() {
    /** @param {string[]} page */
    const pageLink = ([title, path]) => h("a", {
        id: `node-page-${path}`, href: `/${path}`,
        onclick: (/** @type {Event} */ event) => {
            event.preventDefault();
            cockpit.jump(`/${path}`);
        },
    }, title);
    return h("details", { id: "node-pages" }, h("summary", {}, `This node: ${overview().value?.node ?? ""}`),
             h("nav", { "aria-label": "This node" }, NODE_PAGES.map(pageLink)));
}

/** @param {string | undefined} section The current one.
 * @param {string[]} path */
export function sidebar(section, path) {
    const views = SECTIONS.filter(one => one.isOffered?.() ?? true).map(
        ({ name, title }) => h("a", { id: `nav-${name || "dashboard"}`, href: href([name]), "aria-current": name === section && "page" }, title));
    return h("div", { id: "sidebar", class: "slipway-sidebar", "data-open": isOpen },
             h("div", { class: "slipway-sidebar-head" },
               h("button", { id: "sidebar-toggle", type: "button", "aria-label": "Navigation", "aria-expanded": String(isOpen), onclick: toggle }, icon("menu")),
               h("button", { id: "search-open", type: "button", class: "slipway-control", onclick: openSearch }, icon("search"), h("span", {}, "Search"), h("kbd", {}, "Ctrl K"))),
             h("div", { class: "slipway-sidebar-body" }, h("nav", { id: "views", "aria-label": "Views" }, views), hasRole() && tree(path), nodePages()));
}
