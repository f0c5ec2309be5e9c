/* A node's page. */

import { usageCharts } from "../charts/usage.js";
import { nodeFirewallTab } from "../cluster/firewall.js";
import { count, duration } from "../core/format.js";
import { may } from "../core/rights.js";
import { card, cards, externalLink, facts, failure, header, label, quiet, tabs } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { nodeMenu } from "./actions.js";
import { disksTab } from "./disks.js";
import { drainFailure, maintenanceButton } from "./maintenance.js";
import { networkTab } from "./network.js";
import { powerTab } from "./power.js";
import { agentStage, capacityBar, cpuBar, describeSilence, membership, readHost, reportPart } from "./state.js";

const STEP_COLORS = { done: "green", failed: "red", waiting: "red", "in progress": "blue" };

function summaryTab(node) {
    const status = reportPart(node, "status");
    const host = readHost(node);
    const own = status?.node;
    return [
        cards(card({ id: "node-facts", title: "System" }, facts([
            ["Agent", agentStage(node)],
            own && ["Name", own.fqdn],
            ["Addresses", node.member?.addresses.join(", ") ?? own?.address ?? "unknown"],
            own?.web_url && ["Cockpit", externalLink(own.web_url, own.web_url)],
            node.member?.controller && ["Cluster role", "Pacemaker's controller"],
            own && ["Version", own.version],
            host && ["Kernel", host.kernel],
            host && ["Uptime", duration(host.uptime)],
            status && ["Clock", status.clock],
            own && ["KVM", own.kvm],
        ])), host && card({ id: "node-usage", title: "Usage" },
                          cpuBar(host), capacityBar("Memory", host.memory), host.swap.total > 0 && capacityBar("Swap", host.swap),
                          capacityBar("Root file system", host.root),
                          facts([
                              ["CPU model", `${host.cpu_model} (${count(host.sockets, "socket")}, ${count(host.cores, "core")})`],
                              ["Load average", host.load.map(load => load.toFixed(2)).join(", ")],
                          ]))),
        may("viewer") && usageCharts({ node: node.name }),
    ];
}

function agentTab(node) {
    const status = reportPart(node, "status");
    const rows = Object.entries(status?.steps ?? {}).map(([name, step]) => ({ ...step, name }));
    const seconds = rows.reduce((sum, step) => sum + step.seconds, 0);
    const url = status?.node?.web_url;
    return card({ id: `steps-${node.name}`, title: "Agent and services" },
                quiet("At every boot, the agent configures the node in steps. The step \"services\" starts and probes the node's services. ",
                      url && externalLink("Manage the services in Cockpit.", `${url.replace(/(\/slipway)?\/?$/, "")}/system/services`)),
                failure(node.report.parts.status?.error, "warning"),
                facts([["Stage", agentStage(node)], ["Total time", `${seconds.toFixed(1)} s`]]),
                table({
                    id: "steps", label: "Steps", rows, key: step => `step-${node.name}-${step.name}`, empty: "The agent has not run since the last boot.",
                    below: step => step.obstacle?.todo && quiet(step.obstacle.todo),
                    columns: [
                        { title: "Step", cell: step => step.name },
                        { title: "State", cell: step => label(STEP_COLORS[step.state] ?? "grey", step.state) },
                        { title: "Time", cell: step => `${step.seconds.toFixed(1)} s` },
                        { title: "Reason", cell: step => step.reason },
                    ],
                }));
}

export function nodeView(node, tab) {
    return [
        header({ title: node.name, parent: ["Nodes", ["nodes"]], status: membership(node), actions: [maintenanceButton(node), nodeMenu(node)] }),
        failure(describeSilence(node), "warning"), drainFailure(node.name),
        tabs(["nodes", node.name], tab, [
            { id: "summary", title: "Summary", render: () => summaryTab(node) },
            { id: "disks", title: "Disks", render: () => disksTab(node) },
            may("viewer") && { id: "network", title: "Network", render: () => networkTab(node) },
            may("viewer") && { id: "firewall", title: "Firewall", render: () => nodeFirewallTab(node.name) },
            may("viewer") && { id: "power", title: "Power", render: () => powerTab(node) },
            { id: "agent", title: "Services", render: () => agentTab(node) },
        ]),
    ];
}
