/* The cluster dashboard: displays `slipway overview`, with the actions that the user's role allows. */

import { Actions } from "./actions.js";
import { cluster } from "./cluster.js";
import { h, patch } from "./dom.js";
import { guests } from "./guests.js";
import { History } from "./history.js";
import { nodes } from "./nodes.js";
import { alert, quiet } from "./parts.js";
import { problems } from "./problems.js";
import { replicas } from "./replicas.js";
import * as roles from "./role.js";
import { steps } from "./steps.js";
import { storages } from "./storages.js";
import { templates } from "./templates.js";
import * as theme from "./theme.js";
import { Watch } from "./watch.js";

const page = document.getElementById("page");
let overview = null;
let error = null;
let role = roles.LOOK;

/* Natural order: node2 comes before node10. */
const byName = ([one], [other]) => one.localeCompare(other, "en", { numeric: true });

const watch = new Watch(
    seen => {
        overview = { ...seen, nodes: Object.fromEntries(Object.entries(seen.nodes).sort(byName)) };
        error = null;
        show();
    },
    message => {
        error = message;
        show();
    });
const actions = new Actions(() => role, again => {
    show();
    if (again)
        watch.refresh();
});

const past = new History(show);

function show() {
    const name = overview?.cluster.parts.cluster?.value?.name;
    const fresh = h("section", { class: page.className, id: page.id, "aria-busy": String(!overview), "data-role": role },
                    h("h1", { class: "pf-v6-c-title pf-m-2xl", id: "title" }, name ? `Cluster ${name}` : "Cluster"),
                    h("div", { id: "error", role: "status" },
                      error && alert("danger", "The cluster status cannot be loaded", h("pre", {}, error))),
                    overview ? cards() : quiet("Loading the cluster status …"));
    patch(page, fresh);
}

function cards() {
    return h("div", { id: "cards", class: "slipway-cards" },
             problems(overview), nodes(overview, actions, role), guests(overview, actions, role), cluster(overview),
             storages(overview), steps(overview), templates(overview), replicas(overview),
             past.card());
}

theme.follow();
roles.follow(found => {
    role = found;
    show();
});
show();
watch.refresh();
