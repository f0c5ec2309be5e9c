/* A node's state, as its row and its page display it. `node` is an element of nodes(). */

import { readNode } from "../core/cluster.js";
import { bytes, duration, percent } from "../core/format.js";
import { bar, buttons, label, stateLabel } from "../widgets/basic.js";
import { maintenanceLabel } from "./maintenance.js";

const STAGE_COLORS = { ready: "green", failed: "red", "waiting for operator": "red" };

export function reportPart(node, name) {
    return node.report.parts[name]?.value ?? undefined;
}

/* The node's hardware and its usage, or undefined while they are unknown. */
export function readHost(node) {
    return node.online ? readNode(node.name)?.host ?? undefined : undefined;
}

export function membership(node) {
    return buttons(stateLabel(node.state), maintenanceLabel(node.name),
                   node.member?.lost_links.map(number => label("orange", `link ${number} is down`)));
}

/* The last status of an unreachable node is out of date. */
export function agentStage(node) {
    const stage = !node.report.error && reportPart(node, "status")?.stage;
    return stage ? label(STAGE_COLORS[stage] ?? "blue", stage) : label("grey", "unknown");
}

/* Why the node does not respond, or "". */
export function describeSilence({ report: { error, heard } }) {
    return error && (heard === null ? `No response: ${error}` : `Last seen ${duration(heard)} ago: ${error}`);
}

export function cpuBar(host, options) {
    const share = host.busy_cores / host.threads;
    return bar("CPU", share, `${percent(share)} of ${host.threads}`, options);
}

export function capacityBar(name, { used, total }, options) {
    return bar(name, total ? used / total : 0, `${bytes(used)} of ${bytes(total)}`, options);
}
