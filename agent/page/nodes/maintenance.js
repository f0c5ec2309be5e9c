/* Drains a node, and returns it to service. */

import { clusterPart } from "../core/cluster.js";
import { may } from "../core/rights.js";
import { query } from "../core/store.js";
import { alert, button, label, loaded, quiet } from "../widgets/basic.js";
import { openForm, perform } from "../widgets/form.js";
import { table } from "../widgets/table.js";

const TIMEOUT_SECONDS = 7200;
const STATES = { emptying: "draining", empty: "drained" };
const FATES = { "moves under HA": "is moved by HA", moves: "migrates" };

function drainPlan(node) {
    return loaded(query("maintenance.table", { node }, { seconds: 15 }), ({ rows }) => table({
        id: "drain-plan", label: "Drain plan", rows, empty: quiet("The node has no running guests."),
        below: row => row.why && quiet(`${row.why} ${row.todo}`),
        columns: [
            { title: "Guest", cell: row => row.name },
            { title: "Effect", cell: ({ fate, node: to }) => fate === "cannot move" ? label("red", fate) : `${FATES[fate] ?? fate}${to && ` to ${to}`}` },
        ],
    }));
}

/* showPlan returns the element with the effect on each guest. */
export const drainForm = (node, showPlan) => ({
    title: `Drain ${node}?`, submit: "Drain", success: `${node} is drained`, operation: "maintenance.on",
    text: "Its guests will migrate to other nodes. Containers that are not HA-managed will be shut down, and will start again when maintenance ends.",
    fields: () => [{ content: showPlan?.() }, { name: "stay", label: "Do not migrate the guests back afterwards", type: "checkbox" }],
    request: ({ stay }) => ({ node, stay, timeout: TIMEOUT_SECONDS }),
});

export const endMaintenanceForm = node => ({
    title: `End the maintenance of ${node}`, success: `${node} is in service again; its guests return within minutes`,
    operation: "maintenance.off", request: { node },
});

function stateOf(name) {
    return clusterPart("maintenance")?.nodes[name];
}

export function maintenanceLabel(name) {
    const state = stateOf(name);
    return state && (state.why ? label("red", "not drained") : label("orange", STATES[state.state] ?? state.state));
}

export function drainFailure(name) {
    const why = stateOf(name)?.why;
    return why ? alert("danger", `${name} could not be drained`, why) : null;
}

export function maintenanceButton({ name, member }) {
    if (!member || !may("administrator"))
        return null;
    if (stateOf(name))
        return button("End maintenance", () => perform(endMaintenanceForm(name)), { id: `node-${name}-fill`, title: `End maintenance of ${name}` });
    return button("Drain", () => openForm(drainForm(name, () => drainPlan(name))), { id: `node-${name}-empty`, title: `Drain ${name}` });
}
