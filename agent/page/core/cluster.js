/* The cluster's nodes and guests, for all views. Every account may read them. */

/* global cockpit */

import { compareText } from "./format.js";
import { subscribe } from "./store.js";

const COMMAND = ["slipway", "overview", "--json", "--follow", "5"];

function followOverview(publish, signal) {
    let rest = "";
    const process = cockpit.spawn(COMMAND, { err: "message" });
    signal.addEventListener("abort", () => process.close("cancelled"));
    return process.stream(text => {
        const lines = (rest + text).split("\n");
        rest = lines.pop();
        if (lines.length)
            publish(JSON.parse(lines.at(-1)));
    });
}

/* The state of a query whose value is that of `slipway overview --json`. */
export function overview() {
    return subscribe("overview", followOverview, 5);
}

/* The value of a section of the cluster's report, such as "ha", or undefined. */
export function clusterPart(name) {
    return overview().value?.cluster.parts[name]?.value ?? undefined;
}

/* The nodes by name, each as { name, isLocal, state, online, member, report }. The state is "standalone" outside a
 * cluster. A node is online if it is an active member and responds. */
export function nodes() {
    const { value } = overview();
    const members = clusterPart("cluster")?.members ?? [];
    return Object.entries(value?.nodes ?? {}).map(([name, report]) => {
        const member = members.find(one => one.name === name);
        const state = member?.state ?? (value.alone ? "standalone" : "unknown");
        const isLocal = name === value.node;
        return { name, isLocal, state, online: !report.error && (isLocal || state === "online"), member, report };
    }).sort((one, other) => compareText(one.name, other.name));
}

/* The guests, each as { id, kind, name, node, state, ha, cores, memory_bytes, addresses, tags, template, usage }.
 * The kind is "vm" or "container". ha is the guest's row of `slipway ha list --json`, or null. */
export function guests() {
    const { value } = overview();
    return value ? mergeGuests(value) : [];
}

export function findGuest(kind, name) {
    return guests().find(guest => guest.kind === kind && guest.name === name);
}

/* Merge each guest's owner, its node's report and its HA status. */
export function mergeGuests({ cluster, nodes: reports }) {
    const found = new Map();
    const entry = ({ kind: reported, name }) => {
        const kind = reported === "machine" ? "vm" : reported;
        const id = `${kind}-${name}`;
        if (!found.has(id))
            found.set(id, { id, kind, name, node: "", state: "unknown", ha: null, addresses: [], tags: [] });
        return found.get(id);
    };
    const current = new Set();
    for (const owned of cluster.parts.guests?.value?.guests ?? [])
        entry(owned).node = owned.node;
    for (const [node, report] of Object.entries(reports)) {
        for (const seen of report.parts.guests?.value?.guests ?? []) {
            const guest = entry(seen);
            // Neither the last report of an unreachable node nor a stopped copy overrides another node's report.
            if (current.has(guest) && (report.error || seen.state === "stopped"))
                continue;
            Object.assign(guest, seen, { kind: guest.kind, node, state: report.error ? "unknown" : seen.state });
            if (!report.error)
                current.add(guest);
        }
    }
    for (const ha of cluster.parts.ha?.value?.guests ?? []) {
        const guest = Object.assign(entry(ha), { ha });
        // For an HA-managed guest, Pacemaker's location overrides the report of its previous node.
        if (!current.has(guest) || (ha.node !== null && ha.node !== guest.node))
            Object.assign(guest, { node: ha.node ?? guest.node, state: ha.state === "started" ? "running" : ha.state });
    }
    return [...found.values()];
}
