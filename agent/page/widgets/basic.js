/* PatternFly's simple components. */

import { h } from "../core/dom.js";
import { percent } from "../core/format.js";
import { capitalize, explain } from "../core/hints.js";
import { href } from "../core/router.js";

const ICONS = {
    danger: "M12 2a10 10 0 1 0 0 20 10 10 0 0 0 0-20zm-1 5h2v7h-2zm0 8.5h2v2h-2z",
    warning: "M12 2 1 21h22zm-1 7h2v6h-2zm0 7.5h2v2h-2z",
    info: "M12 2a10 10 0 1 0 0 20 10 10 0 0 0 0-20zm-1 4.5h2v2h-2zm0 3.5h2v7h-2z",
    success: "M12 2a10 10 0 1 0 0 20 10 10 0 0 0 0-20zm-1.5 14.5-4-4 1.4-1.4 2.6 2.6 5.6-5.6 1.4 1.4z",
    close: "M5 3.6 3.6 5l7 7-7 7L5 20.4l7-7 7 7 1.4-1.4-7-7 7-7L19 3.6l-7 7z",
    more: "M10 3h4v4h-4zm0 7h4v4h-4zm0 7h4v4h-4z",
    down: "M5 9h14l-7 8z",
    up: "M5 16h14l-7-8z",
    right: "M9 5v14l8-7z",
    menu: "M3 5h18v2H3zm0 6h18v2H3zm0 6h18v2H3z",
    search: "M10 3a7 7 0 1 0 4.2 12.6l5.4 5.4 1.4-1.4-5.4-5.4A7 7 0 0 0 10 3zm0 2a5 5 0 1 1 0 10 5 5 0 0 1 0-10z",
    console: "M2 4h20v16H2zm2 2v12h16V6zm2.5 2 4 4-4 4-1.1-1.1L8.3 12 5.4 9.1zM12 14.5h6V16h-6z",
    vm: "M2 4h20v13h-8v2h3v2H7v-2h3v-2H2z",
    container: "M12 2l9 5v10l-9 5-9-5V7z",
    node: "M3 4h18v7H3zm0 9h18v7H3zm2-6.5v2h2v-2zm0 9v2h2v-2z",
    pool: "M2 5h8l2 2h10v12H2z",
};
const STATE_COLORS = {
    running: "green", online: "green", succeeded: "green", paused: "orange", unknown: "orange", interrupted: "orange",
    failed: "red", offline: "red", "to be fenced": "red", joining: "blue", starting: "blue", stopping: "blue",
    migrating: "blue",
};

export function icon(name) {
    return h("svg", {
        class: `pf-v6-svg slipway-icon-${name}`, viewBox: "0 0 24 24", width: "1em", height: "1em",
        fill: "currentColor", "fill-rule": "evenodd", "aria-hidden": "true",
    }, h("path", { d: ICONS[name] }));
}

/** A view's title. parent: the text and the path of the view above; status follows the title.
 * @param {{ title: string, parent?: [string, string[]], status?: Child, actions?: Child }} options */
export function header({ title, parent, status, actions }) {
    return h("header", { id: "header", class: "slipway-header" },
             h("div", { class: "slipway-row" },
               parent && h("span", { class: "slipway-parent" }, link(...parent), " /"),
               h("h1", { class: "pf-v6-c-title pf-m-2xl", id: "title" }, title), status),
             actions && buttons(actions));
}

/** A wide card spans all columns of `cards`.
 * @param {{ id?: string, title?: string, actions?: Child, wide?: boolean }} options
 * @param {...Child} body */
export function card({ id, title, actions, wide }, ...body) {
    return h("section", { id, class: `pf-v6-c-card${wide ? " slipway-wide" : ""}` },
             (title || actions) && h("div", { class: "pf-v6-c-card__title slipway-header" },
                                     title && h("h2", { class: "pf-v6-c-card__title-text" }, title),
                                     actions && buttons(actions)),
             h("div", { class: "pf-v6-c-card__body slipway-stack" }, body));
}

/* Arranges cards in as many columns as fit. */
export function cards(...children) {
    return h("div", { class: "slipway-cards" }, children);
}

export function stack(...children) {
    return h("div", { class: "slipway-stack" }, children);
}

export function buttons(...children) {
    return h("div", { class: "slipway-row" }, children);
}

/** kind: primary, secondary, danger, link or plain. title is the name for screen readers. pressed marks the chosen one of several.
 * @param {Child} text
 * @param {() => unknown} onclick
 * @param {{ kind?: string, id?: string, title?: string, disabled?: boolean, pressed?: boolean }} [options] */
export function button(text, onclick, { kind = "secondary", id, title, disabled, pressed } = {}) {
    return h("button", {
        class: `pf-v6-c-button pf-m-small pf-m-${kind}`, type: "button", id, disabled, onclick, "aria-label": title,
        "aria-pressed": pressed?.toString(),
    }, h("span", { class: "pf-v6-c-button__text" }, text));
}

/** A link to a view. With `kind`, it looks like a button. title is the name for screen readers.
 * @param {Child} text
 * @param {string[]} path
 * @param {{ options?: Record<string, string>, kind?: string, id?: string, title?: string }} [more] */
export function link(text, path, { options, kind, id, title } = {}) {
    return h("a", { id, "aria-label": title, href: href(path, options), class: kind && `pf-v6-c-button pf-m-small pf-m-${kind}` }, text);
}

export function externalLink(text, url) {
    return /^https?:/.test(url) ? h("a", { href: url, target: "_blank", rel: "noopener noreferrer" }, text) : text;
}

/* color: green, red, orange, blue, purple or grey. */
export function label(color, text) {
    return h("span", { class: `pf-v6-c-label pf-m-compact pf-m-filled${color === "grey" ? "" : ` pf-m-${color}`}` },
             h("span", { class: "pf-v6-c-label__content" }, h("span", { class: "pf-v6-c-label__text" }, text)));
}

/* The state of a guest, node or task. */
export function stateLabel(state) {
    return label(stateColor(state), state);
}

export function stateColor(state) {
    return STATE_COLORS[state] ?? "grey";
}

/* The display name of a stored alert level or event kind. */
export function levelName(level) {
    return { danger: "critical", over: "resolved" }[level] ?? level;
}

/* level: danger, warning, info or success. */
export function alert(level, title, ...description) {
    return h("div", { class: `pf-v6-c-alert pf-m-inline pf-m-${level}` },
             h("div", { class: "pf-v6-c-alert__icon" }, icon(level)),
             h("p", { class: "pf-v6-c-alert__title" },
               h("span", { class: "pf-v6-screen-reader" }, `${levelName(level)}: `), title),
             description.some(Boolean) && h("div", { class: "pf-v6-c-alert__description" }, description.filter(Boolean)));
}

/** A ServiceError or the error text of a report's section; null if there is none.
 * @param {Field[]} [fields] Those of the form that has failed. */
export function failure(error, level = "danger", fields = []) {
    if (!error)
        return null;
    const [first, ...rest] = (error.message ?? error).split("\n");
    const details = explain([error.where, ...rest].filter(Boolean).join("\n"), error.hint, fields);
    return alert(level, explain(capitalize(first), "", fields), details.length > 0 && h("p", { class: "slipway-lines" }, details));
}

/** Draw a query's value with render, after a spinner while it loads and below its error if it fails.
 * @template Value
 * @param {State<Value>} state
 * @param {(value: Value) => Child} render
 * @returns {Child} */
export function loaded({ value, error, loading }, render) {
    if (loading)
        return spinner();
    return [failure(error, value === undefined ? "danger" : "warning"), value !== undefined && render(value)];
}

export function spinner(text = "Loading…") {
    return h("p", { class: "slipway-row slipway-quiet", "data-loading": true }, h("span", { class: "slipway-spinner" }), text);
}

export function emptyState(title, text, ...actions) {
    return h("div", { class: "slipway-empty slipway-stack" },
             h("p", { class: "pf-v6-c-title pf-m-lg" }, title), text && quiet(text),
             actions.some(Boolean) && buttons(actions));
}

/* pairs: [term, description]; false is skipped. */
export function facts(pairs) {
    return h("dl", { class: "slipway-facts" }, pairs.filter(Boolean).map(
        ([term, description]) => [h("dt", {}, term), h("dd", {}, description)]));
}

/* A usage bar that turns orange and red as it fills, unless it is `neutral`. share: 0 to 1. */
export function bar(name, share, words = percent(share), { neutral = false, hideName = false } = {}) {
    const now = Math.min(100, Math.round(share * 100) || 0);
    const level = neutral || now < 85 ? "" : now < 95 ? " pf-m-warning" : " pf-m-danger";
    return h("div", { class: `slipway-bar${level}` },
             h("div", { class: "slipway-header" }, !hideName && h("span", {}, name), h("span", {}, words)),
             h("div", {
                 role: "progressbar", "aria-label": name, "aria-valuemin": 0, "aria-valuemax": 100, "aria-valuenow": now,
             }, h("div", { style: { inlineSize: `${now}%` } })));
}

export function quiet(...text) {
    return h("p", { class: "slipway-quiet" }, text);
}

/* Preformatted text, such as a command or a log. */
export function codeBlock(text, id) {
    return h("pre", { id, class: "slipway-code", tabindex: 0 }, text);
}

/* A section that the user can expand. */
export function details(id, summary, ...body) {
    return h("details", { id, class: "slipway-details" }, h("summary", {}, summary), stack(body));
}

/* Links that look like tabs. items: { title, path, current }. */
export function tabLinks(name, items) {
    return h("nav", { class: "slipway-tabs", "aria-label": name }, items.map(
        ({ title, path, current }) => h("a", { href: href(path), "aria-current": current && "page" }, title)));
}

/* Tabs with the URLs base/ID, and the content of the current one, by default the first. items: { id, title, render };
 * false is skipped. */
export function tabs(base, currentId, items) {
    const offered = items.filter(Boolean);
    const current = offered.find(item => item.id === currentId) ?? offered[0];
    return [
        tabLinks("Sections", offered.map(item => ({ ...item, path: [...base, item.id], current: item === current }))),
        h("div", { id: `tab-${current.id}`, class: "slipway-stack" }, current.render()),
    ];
}
