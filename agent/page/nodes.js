/* The nodes, with their membership, agent status and maintenance state. */

import { h } from "./dom.js";
import { alert, button, card, label, link, table } from "./parts.js";
import { ADMINISTER } from "./role.js";
import { duration } from "./words.js";

const COLORS = { online: "green", joining: "blue", offline: "red", "to be fenced": "red" };
const STAGES = { ready: "green", failed: "red", "waiting for operator": "red" };
const DRAIN = { emptying: "draining", empty: "drained" };

/* actions is an Actions object; role is the user's role. */
export function nodes(overview, actions, role) {
    const members = overview.cluster.parts.cluster?.value?.members ?? [];
    const rows = Object.entries(overview.nodes).map(([name, answer]) => {
        const member = members.find(one => one.name === name);
        const status = answer.parts.status?.value;
        const node = status?.node;
        const error = actions.errors.get(`node-${name}`);
        return {
            id: `node-${name}`,
            cells: [
                [name, name === overview.node ? " (this node)" : "", member?.controller ? " (controller)" : ""],
                [member ? label(COLORS[member.state], member.state) : label("grey", "standalone"), " ",
                 maintenance(overview, name)],
                agent(answer, status),
                heard(answer),
                node?.web_url ? link(node.address, node.web_url) : (member?.addresses.join(", ") ?? ""),
                status ? `${status.clock}; KVM ${node?.kvm ?? "unknown"}` : "",
                role === ADMINISTER && member ? change(overview, name, actions) : "",
            ],
            below: error && alert("danger", error.what, h("pre", {}, error.message)),
        };
    });
    const columns = ["Node", "Membership", "Agent", "Last seen", "Address", "Clock, virtualization", "Actions"];
    return card("nodes", "Nodes", true, table("Nodes", columns, rows));
}

function stateOf(overview, name) {
    return overview.cluster.parts.maintenance?.value?.nodes[name];
}

function maintenance(overview, name) {
    const state = stateOf(overview, name);
    if (!state)
        return "";
    return state.why ? label("red", `not drained: ${state.why}`) : label("orange", DRAIN[state.state] ?? state.state);
}

function change(overview, name, actions) {
    const busy = actions.busy.get(`node-${name}`);
    if (busy)
        return label("blue", busy);
    if (stateOf(overview, name))
        return button("End maintenance", () => actions.fill(name),
                      { id: `node-${name}-fill`, title: `End maintenance of ${name}` });
    return button("Drain", () => actions.empty(name), { id: `node-${name}-empty`, title: `Drain ${name}` });
}

/* The last status of an unreachable node is out of date. */
function agent(answer, status) {
    if (answer.error)
        return label("grey", "unknown");
    return status ? label(STAGES[status.stage] ?? "blue", status.stage) : "";
}

function heard(answer) {
    if (!answer.error)
        return "now";
    return answer.heard === null ? answer.error : `${duration(answer.heard)} ago: ${answer.error}`;
}
