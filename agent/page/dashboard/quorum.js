/* Quorum, fencing, HA and replication. */

import { capacityFact } from "../cluster/placement.js";
import { clusterPart } from "../core/cluster.js";
import { bytes, count, duration } from "../core/format.js";
import { withoutCommand } from "../core/hints.js";
import { card, externalLink, facts, failure, label, spinner } from "../widgets/basic.js";
import { table } from "../widgets/table.js";

/* The installed release or, during an upgrade, each node's progress. */
function describeRelease({ release, nodes }) {
    const steps = Object.entries(nodes).map(([name, { step }]) => `${name} ${step}`);
    const isFinished = Object.values(nodes).every(({ step }) => step === "done");
    return isFinished ? release : [label("blue", "upgrade"), ` to ${release}: ${steps.join(", ")}`];
}

function describeVirtualIp({ address, node }) {
    const [host] = address.split("/");
    const url = `https://${host.includes(":") ? `[${host}]` : host}:9090/slipway`;
    return [externalLink(host, url), node ? `, on ${node}` : ", not active"];
}

export function quorumCard({ cluster, alone }) {
    const options = { id: "cluster", title: "Quorum and HA" };
    const state = clusterPart("cluster");
    if (!state)
        return card(options, failure(cluster.parts.cluster?.error ?? cluster.error, alone ? "info" : "warning") ?? spinner());
    const { quorum, fencing, credentials } = state;
    const upgrade = clusterPart("upgrade");
    const virtualIp = clusterPart("address");
    return card(options, facts([
        ["Quorum", quorum.quorate ? label("green", "quorate") : label("red", "no quorum")],
        ["Nodes online", `${quorum.online} of ${quorum.nodes}, ${quorum.needed} needed`],
        ["Failures tolerated", count(quorum.may_fail, "node")],
        ["HA", state.ha ? label("green", "enabled") : [label("orange", "disabled"), ` ${withoutCommand(state.why_off)}`]],
        capacityFact(),
        ["Fencing", fencing.running
            ? `${fencing.watchdog || "no watchdog"}; a node is reset after ${duration(fencing.watchdog_seconds)}, ` +
              `and its guests fail over after ${duration(fencing.fencing_seconds)}`
            : label("orange", "disabled")],
        upgrade?.release && ["Release", describeRelease(upgrade)],
        virtualIp?.address && ["Virtual IP", describeVirtualIp(virtualIp)],
        credentials.certificate_ends &&
            ["Certificate", `expires on ${credentials.certificate_ends.slice(0, 10)}, renewed automatically`],
    ]));
}

function ageLabel({ age, every }) {
    return age === null ? label("orange", "never") : label(age > 2 * every ? "orange" : "green", duration(age));
}

export function replicationCard() {
    const rows = clusterPart("replicas")?.jobs ?? [];
    return rows.length > 0 && card({ id: "replicas", title: "Replication", wide: true }, table({
        id: "replica-table", label: "Replication", rows, key: job => `replica-${job.guest}-${job.target}`,
        below: job => failure(job.error, "warning"),
        columns: [
            { title: "Guest", cell: job => job.guest, sort: job => job.guest },
            { title: "Nodes", cell: job => `${job.source} → ${job.target}` },
            { title: "Schedule", cell: job => `every ${duration(job.every)}` },
            { title: "Age", cell: ageLabel, sort: job => job.age ?? Number.MAX_VALUE },
            { title: "Last sent", cell: job => job.bytes === null ? null : bytes(job.bytes) },
        ],
    }));
}
