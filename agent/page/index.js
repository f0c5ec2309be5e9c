/* The web UI: draws the frame, the view that the URL names, the open dialog and the notifications. */

/* global cockpit */

import { overview } from "./core/cluster.js";
import { h, patch } from "./core/dom.js";
import { time } from "./core/format.js";
import { hasRole, queryRights, rights } from "./core/rights.js";
import { clickWanted, currentLocation, href } from "./core/router.js";
import { findRoute } from "./core/routes.js";
import { drawWith, pause, redraw, subscribe } from "./core/store.js";
import { followTheme } from "./core/theme.js";
import { closeSidebar, openSearch, searchDialog, sidebar } from "./frame/sidebar.js";
import { taskBar } from "./frame/task-bar.js";
import { emptyState, failure, header, link, loaded, quiet, spinner } from "./widgets/basic.js";
import { closeForms, drawDialog } from "./widgets/form.js";
import { toasts } from "./widgets/toasts.js";

const page = document.getElementById("page");
const overlays = document.getElementById("overlays");
const styles = new Map();

function loadStyle(url) {
    if (!styles.has(url))
        styles.set(url, new Promise(resolve => document.head.append(h("link", { rel: "stylesheet", href: url, onload: resolve, onerror: resolve }))));
    return styles.get(url);
}

/* A view's code and style sheets are loaded when it is first displayed. */
function loadView(directory) {
    return subscribe(`view ${directory}`, async publish => {
        const module = await import(`./${directory}/index.js`);
        await Promise.all((module.styles ?? []).map(loadStyle));
        publish(module);
    });
}

function isRefused() {
    return Boolean(queryRights().value) && !hasRole();
}

function drawView(route, { path, options }) {
    if (isRefused())
        return [header({ title: "You have no role" }), quiet(`An administrator can grant ${rights().user} a role under Cluster, Users and roles.`)];
    const module = route && loadView(route.directory);
    if (queryRights().loading)
        return spinner();
    if (!route)
        return emptyState("This view does not exist, or you may not see it", "", link("Go to the dashboard", []));
    try {
        return loaded(module, ({ view }) => view(path.slice(1), options));
    } catch (error) {
        console.error(error);
        return failure({ message: "This view cannot be displayed", hint: String(error) });
    }
}

function draw() {
    const location = currentLocation();
    const route = findRoute(location.path);
    const error = isRefused() ? queryRights().error : overview().error ?? queryRights().error;
    patch(page, h("div", { id: page.id, class: page.className, "data-role": rights().role ?? "none" },
                  error && h("div", { id: "error", role: "status" }, failure(error)),
                  h("div", { id: `view-${route?.directory}`, class: "slipway-stack" }, drawView(route, location))));
    patch(document.getElementById("sidebar"), sidebar(route?.section, location.path));
    patch(document.getElementById("task-bar"), taskBar());
    patch(overlays, h("div", { id: overlays.id }, toasts(), drawDialog(), searchDialog()));
    overlays.querySelector("dialog:not([open])")?.showModal();
    clickWanted();
}

let shownPath = String(currentLocation().path);
window.addEventListener("hashchange", () => {
    const path = String(currentLocation().path);
    if (path !== shownPath) {
        closeForms();
        closeSidebar();
        document.getElementById("main").scrollTo(0, 0);
    }
    shownPath = path;
    redraw();
});
window.addEventListener("keydown", event => {
    const isTyping = event.target.closest("input, textarea, select, dialog");
    if ((event.key === "k" && (event.ctrlKey || event.metaKey)) || (event.key === "/" && !isTyping)) {
        event.preventDefault();
        openSearch();
    }
});
// Otherwise Cockpit's shell receives the keys until the first click.
window.addEventListener("load", () => setTimeout(() => window.focus(), 100));
cockpit.addEventListener("visibilitychange", () => pause(cockpit.hidden));
followTheme();
drawWith(draw);
// The first date loads the locale's data. That is done while the page waits for the node.
setTimeout(() => time(0));
