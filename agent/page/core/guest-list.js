/* Merges what the cluster and the nodes know about each guest. This module needs no browser. */

/* How much a source knows about a guest's node and state. The highest rank wins. */
const RANK = { claim: 1, stoppedCopy: 2, stopped: 3, reportedActive: 4, ha: 5, active: 6 };

/* overview: the result of `overview`, or undefined. readings: the state of each node's query of `inventory.guests`.
 * A reading is newer than the overview. */
export function mergeGuests(overview, readings) {
    const found = new Map();
    const ranks = new Map();
    const owners = new Map();
    const entry = id => {
        if (!found.has(id)) {
            const dash = id.indexOf("-");
            found.set(id, {
                id, kind: id.slice(0, dash), name: id.slice(dash + 1), node: "", state: "unknown", ha: null,
                addresses: [], tags: [],
            });
        }
        return found.get(id);
    };
    const offer = (id, rank, facts) => {
        if (rank < (ranks.get(id) ?? 0))
            return;
        ranks.set(id, rank);
        Object.assign(entry(id), facts);
    };
    const rankOf = (id, node, state, activeRank) => {
        if (state === "unknown")
            return (owners.get(id) ?? node) === node ? RANK.claim : 0;
        if (state === "stopped")
            return owners.get(id) === node ? RANK.stopped : RANK.stoppedCopy;
        return activeRank;
    };
    const idOf = ({ kind, name }) => `${kind === "machine" ? "vm" : kind}-${name}`;
    const parts = overview?.cluster.parts ?? {};
    const isOffline = node => parts.cluster?.value?.members.some(
        member => member.name === node && ["offline", "to be fenced"].includes(member.state));

    for (const owned of parts.guests?.value?.guests ?? []) {
        owners.set(idOf(owned), owned.node);
        offer(idOf(owned), RANK.claim, { node: owned.node });
    }
    const current = new Set();
    for (const [node, { value, error }] of Object.entries(readings)) {
        const isCurrent = value && !error && !isOffline(node);
        if (isCurrent)
            current.add(node);
        for (const id of Object.keys(value?.guests ?? {})) {
            const usage = isCurrent ? value.active[id] : undefined;
            const state = usage ? (usage.paused ? "paused" : "running") : isCurrent ? "stopped" : "unknown";
            // During a live migration, the VM is paused on one of the two nodes.
            offer(id, rankOf(id, node, state, RANK.active - (usage?.paused ? 0.5 : 0)), { ...value.guests[id], node, state, usage });
        }
    }
    for (const [node, report] of Object.entries(overview?.nodes ?? {})) {
        for (const seen of report.parts.guests?.value?.guests ?? []) {
            const id = idOf(seen);
            const state = report.error ? "unknown" : seen.state;
            if (!current.has(node))
                offer(id, rankOf(id, node, state, RANK.reportedActive), { node, state, cores: seen.cores, memory_bytes: seen.memory_bytes });
            if (found.get(id)?.node === node)
                Object.assign(found.get(id), { addresses: seen.addresses ?? [], start_at_boot: seen.start_at_boot });
        }
    }
    for (const ha of parts.ha?.value?.guests ?? []) {
        const guest = Object.assign(entry(idOf(ha)), { ha });
        // Pacemaker's location overrides the report of the guest's previous node.
        if (guest.state === "unknown" || ha.state === "failed" || (ha.node !== null && ha.node !== guest.node))
            offer(guest.id, RANK.ha, { node: ha.node ?? guest.node, state: ha.state === "started" ? "running" : ha.state });
    }
    return [...found.values()];
}
