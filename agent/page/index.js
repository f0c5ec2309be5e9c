/* The web UI: draws the navigation, the view that the URL names, the open dialog and the notifications. */

/* global cockpit */

import { overview } from "./core/cluster.js";
import { h, patch } from "./core/dom.js";
import { queryRights, rights } from "./core/rights.js";
import { currentLocation } from "./core/router.js";
import { SECTIONS, findRoute } from "./core/routes.js";
import { drawWith, pause, redraw, subscribe } from "./core/store.js";
import { followTheme } from "./core/theme.js";
import { emptyState, failure, link, loaded, spinner, tabLinks } from "./widgets/basic.js";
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

function drawView(route, { path, options }) {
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
    const sections = SECTIONS.filter(section => section.isOffered?.() ?? true).map(
        ({ name, title }) => ({ title, path: [name], current: name === route?.section }));
    const error = overview().error ?? queryRights().error;
    patch(page, h("div", { id: page.id, class: page.className, "data-role": rights().role ?? "none" },
                  tabLinks("Views", sections),
                  error && h("div", { id: "error", role: "status" }, failure(error)),
                  h("div", { id: `view-${route?.directory}`, class: "slipway-stack" }, drawView(route, location))));
    patch(overlays, h("div", { id: overlays.id }, toasts(), drawDialog()));
    overlays.querySelector("dialog:not([open])")?.showModal();
}

let shownPath = String(currentLocation().path);
window.addEventListener("hashchange", () => {
    const path = String(currentLocation().path);
    if (path !== shownPath) {
        closeForms();
        page.scrollIntoView();
    }
    shownPath = path;
    redraw();
});
cockpit.addEventListener("visibilitychange", () => pause(cockpit.hidden));
followTheme();
drawWith(draw);
