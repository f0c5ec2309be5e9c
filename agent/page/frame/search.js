/* Finds any guest, node, storage, setting or action from the keyboard. */

import { guests, nodes } from "../core/cluster.js";
import { h } from "../core/dom.js";
import { compareText } from "../core/format.js";
import { PLACES } from "../core/places.js";
import { hasRole, mayOnGuest } from "../core/rights.js";
import { go, goAndClick } from "../core/router.js";
import { NODE_PAGES } from "../core/routes.js";
import { redraw } from "../core/store.js";
import { lifecycleItems } from "../guest/lifecycle.js";
import { listActions } from "../guests/actions.js";
import { listStorages } from "../storage/list.js";
import { textInput } from "../widgets/fields.js";
import { listPools } from "./tree.js";

/** `words` are further ones that find it.
 * @typedef {{ title: string, detail: string, words: string, run(): unknown }} Hit */

const MAX_HITS = 12;
/** The title, the tab, the ID of its button, and the role of each action that a guest's page has.
 * @type {[string, string, string, Role][]} */
const ON_PAGE = [
    ["Console of", "console", "", "administrator"], ["Hardware of", "hardware", "", "viewer"], ["Snapshot", "snapshots", "snapshots-add", "administrator"],
    ["Back up", "backups", "backups-add", "administrator"], ["Restore", "backups", "", "administrator"],
    ["Firewall of", "firewall", "", "viewer"],
];
const VERBS = [...ON_PAGE.map(([title]) => title), "Start", "Stop", "Shutdown", "Reboot", "Resume", "Pause", "Hibernate", "Migrate", "Backup", "Clone", "Rename"];
/** @type {{ text: string, index: number } | null} */
let state = null;

export function open() {
    state ??= { text: "", index: 0 };
    redraw();
}

function close() {
    state = null;
    document.getElementById("search")?.remove();
    redraw();
}

/** @param {Guest} guest
 * @returns {Hit[]} */
function listGuestActions(guest) {
    const path = ["guests", guest.kind, guest.name];
    const onPage = ON_PAGE.filter(row => mayOnGuest(row[3], guest)).map(([title, tab, id]) => ({ title, run: () => goAndClick([...path, tab], id) }));
    // Only the guest's page knows whether it is protected against deletion.
    const copying = /** @type {{ name: string, title: string, run(): void }[]} */ (lifecycleItems(guest, { metadata: {} })).filter(item => item.name !== "delete");
    return [...listActions(guest), ...copying, ...onPage].map(({ title, run }) => ({
        title: `${title} ${guest.name}`, detail: "Action", words: { Stop: "shutdown", "Back up": "backup" }[title] ?? "", run,
    }));
}

/** @param {string[]} words
 * @returns {Hit[]} */
function listCandidates(words) {
    const all = hasRole() ? guests() : [];
    /** @param {string} word */
    const isVerb = word => word.length > 1 && VERBS.some(verb => verb.toLowerCase().startsWith(word));
    const named = words.length > 1 && words.some(isVerb) ? all.filter(guest => words.some(word => guest.name.toLowerCase().includes(word))) : [];
    const exact = named.filter(guest => words.includes(guest.name.toLowerCase()));
    /** @type {{ node: string, name: string, kind: string }[]} */
    const storages = hasRole() ? listStorages() : [];
    return [
        ...all.map(({ kind, name, node, state: power, tags, addresses }) => ({
            title: name, detail: `${kind === "vm" ? "VM" : "Container"} on ${node}, ${power}`, words: [...tags, ...addresses].join(" "), run: () => go(["guests", kind, name]),
        })),
        ...nodes().map(({ name, state: membership }) => ({ title: name, detail: `Node, ${membership}`, words: "", run: () => go(["nodes", name]) })),
        ...storages.map(({ node, name, kind }) => ({ title: name, detail: `Storage on ${node}`, words: `${kind} ${node}`, run: () => go(["storage", "contents", node, name]) })),
        ...(hasRole() ? listPools() : []).map(({ name }) => ({ title: name, detail: "Pool", words: "", run: () => go(["guests"], { pool: name }) })),
        ...PLACES.filter(place => place.isOffered()).map(({ title, path, button, words: more }) => ({
            title, detail: button || path[0] === "create" ? "Action" : "View", words: more, run: () => goAndClick(path, button),
        })),
        ...NODE_PAGES.map(([title, path]) => ({ title, detail: "This node", words: "", run: () => cockpit.jump(`/${path}`) })),
        ...[...new Set([...exact, ...named])].slice(0, MAX_HITS).flatMap(listGuestActions),
    ];
}

/** Each word must occur. A word counts most as a whole word of the title, and least outside the title.
 * @param {string} text */
export function findHits(text) {
    const words = text.toLowerCase().split(/\s+/).filter(Boolean);
    const rated = listCandidates(words).flatMap(hit => {
        const title = ` ${hit.title.toLowerCase()} `;
        const other = ` ${hit.words.toLowerCase()}`;
        const ranks = words.map(word => [title.includes(` ${word} `), title.includes(` ${word}`), other.includes(` ${word}`), title.includes(word)].indexOf(true));
        const isListed = words.length ? !ranks.includes(-1) : hit.detail === "Action";
        return isListed ? [{ hit, rank: ranks.reduce((sum, rank) => sum + rank, 0) }] : [];
    });
    if (words.length)
        rated.sort((one, other) => one.rank - other.rank || one.hit.title.length - other.hit.title.length || compareText(one.hit.title, other.hit.title));
    return rated.slice(0, MAX_HITS).map(({ hit }) => hit);
}

/** @param {Hit | undefined} hit */
function choose(hit) {
    if (hit) {
        close();
        hit.run();
    }
}

export function draw() {
    const current = state;
    if (!current)
        return null;
    const hits = findHits(current.text);
    const index = Math.min(current.index, hits.length - 1);
    /** @param {KeyboardEvent} event */
    const onkeydown = event => {
        const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
        if (step)
            current.index = (index + step + hits.length) % hits.length || 0;
        // The user may type faster than the page is drawn.
        else if (event.key === "Enter")
            choose(findHits(current.text)[Math.max(0, Math.min(current.index, index))]);
        else
            return;
        event.preventDefault();
        redraw();
    };
    /** @param {string} text */
    const onChange = text => {
        Object.assign(current, { text, index: 0 });
        redraw();
    };
    const onclick = (/** @type {Event} */ event) => event.target === event.currentTarget && close();
    return h("dialog", { id: "search", class: "slipway-dialog slipway-search", "aria-label": "Search", onclose: close, onclick },
             textInput(current.text, onChange, {
                 id: "search-input", role: "combobox", "aria-label": "Search", "aria-controls": "search-hits", "aria-expanded": "true",
                 "aria-activedescendant": index >= 0 && `search-hit-${index}`, placeholder: "A guest, node, storage, setting or action, such as: start web", onkeydown,
             }),
             h("ul", { id: "search-hits", role: "listbox", "aria-label": "Results" }, hits.map((hit, number) => h(
                 "li", { id: `search-hit-${number}`, role: "option", "aria-selected": String(number === index), onclick: () => choose(hit) },
                 h("span", {}, hit.title), h("span", { class: "slipway-quiet" }, hit.detail)))),
             !hits.length && h("p", { class: "slipway-quiet", role: "status" }, "Nothing matches the search."));
}
