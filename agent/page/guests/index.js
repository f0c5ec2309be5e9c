/* The table of all guests, with search, filters and bulk actions. The filters are options of the URL. */

import { grantForm, guestWords } from "../cluster/access.js";
import { adminButton } from "../cluster/controls.js";
import { areGuestsLoading, guests, nodes, overview } from "../core/cluster.js";
import { h } from "../core/dom.js";
import { bytes, compareText, count, duration, percent } from "../core/format.js";
import { mayOnAnyPool, mayOnGuest } from "../core/rights.js";
import { href, setOptions } from "../core/router.js";
import { redraw } from "../core/store.js";
import { listPools } from "../frame/tree.js";
import { isActive } from "../guest/controls.js";
import { workLabel } from "../guest/work.js";
import { button, buttons, card, emptyState, failure, header, icon, label, link, spinner, stateLabel } from "../widgets/basic.js";
import { checkbox, select, textInput } from "../widgets/fields.js";
import { showFirstPage, table } from "../widgets/table.js";
import { bulkActions, guestActions } from "./actions.js";

const TABLE = "guest-table";
const TYPES = { vm: "VM", container: "Container", template: "Template" };
const typeOf = guest => guest.template ? "template" : guest.kind;
/* The pool of each guest, as of the last redraw. */
let pools = new Map();
/* The values that a guest has for each filter. */
const FILTERS = {
    type: { all: "All types", of: guest => [typeOf(guest)], label: value => TYPES[value] ?? value },
    state: { all: "All states", of: guest => [guest.state] },
    node: { all: "All nodes", of: guest => [guest.node] },
    pool: { all: "All pools", of: guest => [pools.get(`${guest.kind}/${guest.name}`)] },
    tag: { all: "All tags", of: guest => guest.tags },
};
const selectedIds = new Set();

/* Each word of the search must occur in the name, node, tags or addresses. */
function filterGuests(all, options) {
    const words = (options.search ?? "").toLowerCase().split(/\s+/).filter(Boolean);
    const active = Object.entries(FILTERS).filter(([name]) => options[name]);
    const textOf = guest => [guest.name, guest.node, ...guest.tags, ...guest.addresses].join(" ").toLowerCase();
    return all.filter(guest => active.every(([name, filter]) => filter.of(guest).includes(options[name])) &&
                               words.every(word => textOf(guest).includes(word)));
}

function changeFilters(changes) {
    showFirstPage(TABLE);
    setOptions(changes);
}

function toolbar(all, options) {
    const filters = Object.entries(FILTERS).map(([name, filter]) => {
        const values = [...new Set([...all.flatMap(filter.of), options[name]])].filter(Boolean).sort(compareText);
        const offered = values.map(value => ({ value, label: filter.label?.(value) ?? value }));
        return values.length > 0 && select(
            { options: offered, placeholder: filter.all }, options[name] ?? "", value => changeFilters({ [name]: value }),
            { id: `filter-${name}`, "aria-label": `Filter by ${name}` });
    });
    return h("div", { id: "guest-filters", class: "slipway-row slipway-toolbar", role: "search" },
             textInput(options.search ?? "", search => changeFilters({ search }),
                       { id: "filter-search", type: "search", placeholder: "Name, tag or address", "aria-label": "Search guests" }),
             filters);
}

function setSelected(chosen, on) {
    chosen.forEach(guest => on ? selectedIds.add(guest.id) : selectedIds.delete(guest.id));
    redraw();
}

function selectionColumn(selectable) {
    const isAll = selectable.every(guest => selectedIds.has(guest.id));
    return {
        title: "Select", kind: "select",
        heading: checkbox(h("span", { class: "pf-v6-screen-reader" }, "Select all matching guests"), isAll,
                          on => setSelected(selectable, on), { id: "select-all" }),
        cell: guest => mayOnGuest("operator", guest) && checkbox(
            "", selectedIds.has(guest.id), on => setSelected([guest], on),
            { id: `${guest.id}-select`, "aria-label": `Select ${guest.name}` }),
    };
}

function nameCell(guest) {
    const tag = name => h("a", { class: "slipway-tag", href: href(["guests"], { tag: name }) }, label("purple", name));
    return buttons(link(guest.name, ["guests", guest.kind, guest.name]), guest.tags.map(tag));
}

function consoleLink(guest) {
    return isActive(guest) && mayOnGuest("administrator", guest) && link(
        icon("console"), ["guests", guest.kind, guest.name, "console"], { kind: "plain", id: `${guest.id}-console`, title: `Console of ${guest.name}` });
}

function describeHa({ ha }) {
    return ha && `HA: ${ha.group ?? "any node"}, ${ha.wanted}${ha.failback ? ", failback" : ""}`;
}

function cpuCell({ cores, usage }) {
    if (cores === undefined)
        return null;
    const limit = usage?.cores || cores;
    if (!usage)
        return limit ? count(limit, "core") : "No limit";
    return limit ? `${percent(usage.busy_cores / limit)} of ${limit}` : `${usage.busy_cores.toFixed(1)} cores`;
}

function memoryCell({ memory_bytes: limit, usage }) {
    if (limit === undefined)
        return null;
    return [usage?.memory_used_bytes, limit].filter(Boolean).map(bytes).join(" of ") || "No limit";
}

const COLUMNS = [
    { title: "Name", cell: nameCell, sort: guest => guest.name },
    {
        title: "State", sort: guest => guest.state,
        cell: guest => buttons(stateLabel(guest.state), guest.ha && h("span", { title: describeHa(guest) }, label("blue", "HA")), workLabel(guest)),
    },
    { title: "Type", cell: guest => TYPES[typeOf(guest)], sort: typeOf, kind: "optional" },
    { title: "Node", cell: guest => guest.node, sort: guest => guest.node },
    { title: "CPU", cell: cpuCell, sort: guest => guest.usage?.busy_cores ?? -1, kind: "optional" },
    { title: "Memory", cell: memoryCell, sort: guest => guest.usage?.memory_used_bytes || guest.memory_bytes || 0, kind: "optional" },
    { title: "Uptime", cell: ({ usage }) => usage && duration(usage.uptime), sort: guest => guest.usage?.uptime ?? -1, kind: "optional" },
];

function guestTable(all, options) {
    const rows = filterGuests(all, options);
    const selectable = rows.filter(guest => mayOnGuest("operator", guest));
    // A guest that a filter hides is never part of a bulk action.
    const selected = selectable.filter(guest => selectedIds.has(guest.id));
    const mayAct = selectable.length > 0;
    const clear = () => changeFilters(Object.fromEntries(Object.keys(options).map(name => [name, ""])));
    const summary = rows.length === all.length ? count(all.length, "guest") : `${rows.length} of ${count(all.length, "guest")}`;
    return [
        toolbar(all, options),
        h("div", { id: "guest-selection", class: "slipway-row slipway-toolbar" },
          h("span", { class: "slipway-quiet", role: "status" }, summary, selected.length > 0 && `, ${selected.length} selected`),
          selected.length > 0 && bulkActions(selected)),
        table({
            id: TABLE, label: "Guests", rows, key: guest => guest.id, sort: "Name",
            columns: [
                mayAct && selectionColumn(selectable), ...COLUMNS,
                mayAct && { title: "Actions", kind: "actions", cell: guest => buttons(consoleLink(guest), guestActions(guest)) },
            ],
            empty: emptyState("No guest matches the filters", "", button("Clear the filters", clear, { kind: "link" })),
        }),
    ];
}

function grantButton(pool) {
    return adminButton("pool-grant", `Grant a role on ${pool}`, () => grantForm({ pools: listPools().map(one => one.name), guests: guestWords(), pool }));
}

export function view(_path, options) {
    const all = guests();
    pools = new Map(listPools().flatMap(pool => pool.guests.map(word => [word, pool.name])));
    const create = id => mayOnAnyPool("administrator") && link("Create guest", ["create"], { kind: "primary", id });
    const silent = nodes().filter(node => node.report.error).map(node => node.name);
    const { value } = overview();
    const empty = () => areGuestsLoading() ? spinner() : emptyState("There are no guests", "VMs and containers of all nodes appear here.");
    return [
        header({ title: "Guests", actions: [options.pool && grantButton(options.pool), create("create")] }),
        card({ id: "guests" },
             silent.length > 0 && failure(`The state of the guests on ${silent.join(", ")} is unknown.`, "warning"),
             value && !value.alone && failure(value.cluster.parts.ha?.error, "warning"),
             all.length ? guestTable(all, options) : empty()),
    ];
}
