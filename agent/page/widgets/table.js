/* A table with sorting and pages. On a phone, each row is a block. */

import { h } from "../core/dom.js";
import { compareText } from "../core/format.js";
import { redraw } from "../core/store.js";
import { button, buttons, emptyState, icon } from "./basic.js";

/* Drawing more rows at once blocks a slow browser noticeably. */
const PAGE_SIZE = 25;
/* The order and page that the user has chosen, by table ID. */
const states = new Map();

/** columns: { title, cell(row), sort(row), heading, kind }; false is skipped. `sort` returns a string or number, and
 * `heading` replaces the title's text. The kind "actions" or "select" is a narrow column with a hidden title, and an
 * "optional" column is left out in a narrow window.
 * key(row): the row's element ID; below(row): content under the row; sort: the title of the initial sort column;
 * empty: the text or element that replaces a table without rows.
 * @template Row
 * @param {{ id: string, label: string, rows: Row[], columns: (Column<Row> | false)[], key?: (row: Row) => string,
 *           below?: (row: Row) => Child, sort?: string, descending?: boolean, empty?: Child }} options */
export function table({ id, label, columns: all, rows, key, below, sort, descending = false, empty = "There are none." }) {
    if (!rows.length)
        return typeof empty === "string" ? emptyState(empty) : empty;
    if (!states.has(id))
        states.set(id, { sort, descending, page: 0 });
    const state = states.get(id);
    const columns = all.filter(Boolean);
    state.page = Math.min(state.page, Math.ceil(rows.length / PAGE_SIZE) - 1);
    const first = state.page * PAGE_SIZE;
    const shown = sortRows(rows, columns.find(column => column.title === state.sort)?.sort, state.descending);
    const drawRow = row => {
        const rowId = key?.(row);
        const extra = below?.(row);
        return [
            h("tr", { id: rowId, role: "row" }, columns.map(column => h(
                "td", { role: "cell", "data-label": column.title, "data-kind": column.kind }, column.cell(row)))),
            extra && h("tr", { id: rowId && `${rowId}-below`, role: "row", class: "slipway-below" },
                       h("td", { role: "cell", colspan: columns.length }, extra)) || null,
        ];
    };
    return h("div", { id, class: "slipway-stack" },
             h("table", { class: "slipway-table", role: "table", "aria-label": label },
               h("thead", { role: "rowgroup" }, h("tr", { role: "row" }, columns.map(column => heading(column, state)))),
               h("tbody", { role: "rowgroup" }, shown.slice(first, first + PAGE_SIZE).map(drawRow))),
             rows.length > PAGE_SIZE && pager(id, state, rows.length));
}

/* Return to a table's first page, because its filter has changed. */
export function showFirstPage(id) {
    if (states.has(id))
        states.get(id).page = 0;
}

function sortRows(rows, valueOf, descending) {
    if (!valueOf)
        return rows;
    const compare = (one, other) => typeof one === "string" ? compareText(one, other) : one - other;
    return rows.map(row => [valueOf(row), row])
            .sort(([one], [other]) => descending ? compare(other, one) : compare(one, other))
            .map(([, row]) => row);
}

function change(state, changes) {
    Object.assign(state, changes);
    redraw();
}

function heading({ title, sort, kind, heading: content }, state) {
    const isSorted = state.sort === title;
    const onclick = () => change(state, { sort: title, descending: isSorted && !state.descending, page: 0 });
    const text = h("span", { class: ["actions", "select"].includes(kind) && "pf-v6-screen-reader" }, title);
    return h("th", {
        scope: "col", role: "columnheader", "data-kind": kind,
        "aria-sort": isSorted && (state.descending ? "descending" : "ascending"),
    }, content ?? (sort ? h("button", { type: "button", onclick }, text, isSorted && icon(state.descending ? "down" : "up")) : text));
}

function pager(id, state, total) {
    const end = Math.min(total, (state.page + 1) * PAGE_SIZE);
    const turn = (text, step, disabled) => button(text, () => change(state, { page: state.page + step }),
                                                  { id: `${id}-${text.toLowerCase()}`, disabled });
    return h("div", { class: "slipway-header" },
             h("span", { class: "slipway-quiet" }, `${state.page * PAGE_SIZE + 1}–${end} of ${total}`),
             buttons(turn("Previous", -1, state.page === 0), turn("Next", 1, end === total)));
}
