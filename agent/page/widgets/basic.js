/* PatternFly's simple components. */

import { h } from "../core/dom.js";
import { capitalize, percent } from "../core/format.js";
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

/* A view's title. parent: [text, path] of the view above; status follows the title. */
export function header({ title, parent, status, actions }) {
    return h("header", { id: "header", class: "slipway-header" },
             h("div", { class: "slipway-row" },
               parent && h("span", { class: "slipway-parent" }, link(...parent), " /"),
               h("h1", { class: "pf-v6-c-title pf-m-2xl", id: "title" }, title), status),
             actions && buttons(actions));
}

/* The options are { id, title, actions, wide }. A wide card spans all columns of `cards`. */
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

/* kind: primary, secondary, danger, link or plain. title is the name for screen readers. pressed marks the chosen one of several. */
export function button(text, onclick, { kind = "secondary", id, title, disabled, pressed } = {}) {
    return h("button", {
        class: `pf-v6-c-button pf-m-small pf-m-${kind}`, type: "button", id, disabled, onclick, "aria-label": title,
        "aria-pressed": pressed?.toString(),
    }, h("span", { class: "pf-v6-c-button__text" }, text));
}

/* A link to a view. With `kind`, it looks like a button. */
export function link(text, path, { options, kind, id } = {}) {
    return h("a", { id, href: href(path, options), class: kind && `pf-v6-c-button pf-m-small pf-m-${kind}` }, text);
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
    return label(STATE_COLORS[state] ?? "grey", state);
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

/* A ServiceError or the error text of a report's section; null if there is none. */
export function failure(error, level = "danger") {
    if (!error)
        return null;
    const [first, ...rest] = (error.message ?? error).split("\n");
    const details = [error.where, ...rest, error.hint].filter(Boolean).join("\n").trim();
    return alert(level, capitalize(first), details && h("p", { class: "slipway-lines" }, details));
}

/* Draw a query's value with render, after a spinner while it loads and below its error if it fails. */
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
