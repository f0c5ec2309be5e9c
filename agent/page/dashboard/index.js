/* The dashboard: the cluster's health, usage and alerts. */

import { clusterPart, listReadings, nodes, overview } from "../core/cluster.js";
import { h } from "../core/dom.js";
import { count } from "../core/format.js";
import { cards, header, icon, spinner } from "../widgets/basic.js";
import { alertsCard, groupProblems } from "./alerts.js";
import { quorumCard, replicationCard } from "./quorum.js";
import { setupCard } from "./setup.js";
import { nodesCard, usageTiles } from "./usage.js";

function health(groups) {
    const number = level => groups.filter(group => group.problems[0].level === level).length;
    const [critical, warnings] = [number("danger"), number("warning")];
    const verdict = [critical && count(critical, "critical problem"), warnings && count(warnings, "warning")].filter(Boolean);
    const online = nodes().filter(node => node.online).length;
    return h("p", { id: "health", class: "slipway-health", role: "status" },
             icon(critical ? "danger" : warnings ? "warning" : "success"), " ",
             `${verdict.join(" and ") || "Healthy"}. ${online} of ${count(nodes().length, "node")} online.`);
}

export function view() {
    const { value, error } = overview();
    // The nodes' own figures arrive before the overview, which lists every guest.
    if (!value)
        return [header({ title: "Dashboard" }), listReadings().length > 0 && usageTiles(), !error && spinner()];
    const name = clusterPart("cluster")?.name;
    const groups = groupProblems(value.problems);
    return [
        header({ title: name ? `Cluster ${name}` : value.node, actions: health(groups) }),
        setupCard(), usageTiles(),
        cards(alertsCard(groups), nodesCard(clusterPart("maintenance")?.nodes), quorumCard(value), replicationCard()),
    ];
}
