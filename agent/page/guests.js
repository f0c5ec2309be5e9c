/* The guests of all nodes, with their actions. */

import { alert, button, card, failure, label, link, quiet, table } from "./parts.js";
import { h } from "./dom.js";
import { bytes } from "./words.js";
import { mayOperateGuest } from "./role.js";

const COLORS = { running: "green", paused: "orange", failed: "red", unknown: "orange" };

/* Merge each guest's owner, its node's report and its HA status.
 * Returns a list of { id, kind, name, node, state, ha, seen }; seen is the node's report on the guest. */
export function all(overview) {
    const found = new Map();
    const key = (kind, name) => `${kind}-${name}`;
    const put = (kind, name, facts) => {
        const id = key(kind, name);
        found.set(id, { id, kind, name, ha: null, ...found.get(id), ...facts });
    };
    for (const owned of overview.cluster.parts.guests?.value?.guests ?? [])
        put(owned.kind, owned.name, { node: owned.node, state: "unknown" });
    for (const [node, answer] of Object.entries(overview.nodes)) {
        for (const guest of answer.parts.guests?.value?.guests ?? []) {
            const before = found.get(key(guest.kind, guest.name));
            // The last report of an unreachable node never overrides another node's report.
            if (answer.error && before?.seen)
                continue;
            // Two nodes may both have a definition; prefer the one that runs the guest.
            if (before?.seen && !before.silent && guest.state === "stopped")
                continue;
            put(guest.kind, guest.name, {
                node, seen: guest, silent: Boolean(answer.error),
                state: answer.error ? "unknown" : guest.state,
            });
        }
    }
    for (const ha of overview.cluster.parts.ha?.value?.guests ?? []) {
        const before = found.get(key(ha.kind, ha.name));
        // For an HA-managed guest, Pacemaker's location overrides the report of its previous node.
        const seen = before?.seen && !before.silent && (ha.node === null || ha.node === before.node);
        const state = ha.state === "started" ? "running" : ha.state;
        put(ha.kind, ha.name, { ha, ...(!seen && { node: ha.node ?? before?.node, state }) });
    }
    return [...found.values()].sort((one, other) => one.id.localeCompare(other.id));
}

/* actions is an Actions object; role is the user's role. */
export function guests(overview, actions, role) {
    const found = all(overview);
    const show = error => alert("danger", error.what, h("pre", {}, error.message));
    const rows = found.map(guest => {
        const error = actions.errors.get(guest.id);
        return {
            id: guest.id,
            cells: [
                guest.name,
                guest.kind === "machine" ? "VM" : guest.kind,
                guest.node ?? "",
                label(COLORS[guest.state] ?? "grey", guest.state),
                underHa(guest.ha),
                guest.seen ? size(guest.seen) : "",
                h("div", { class: "slipway-buttons" }, buttons(overview, guest, actions, role)),
            ],
            below: error && show(error),
        };
    });
    // An action may have failed because its guest no longer exists, so the error has no row.
    const gone = [...actions.errors].filter(([id]) => !found.some(guest => guest.id === id));
    const columns = ["Guest", "Type", "Node", "State", "HA", "Size", "Actions"];
    return card("guests", "Guests", true,
                !overview.alone && failure(overview.cluster.parts.ha),
                gone.map(([, error]) => show(error)),
                rows.length ? table("Guests", columns, rows) : quiet("There are no guests."));
}

function underHa(ha) {
    if (!ha)
        return "no";
    return [ha.group ?? "yes", `, ${ha.wanted}`, ha.failback ? ", failback" : ""];
}

function size(seen) {
    const memory = seen.memory_bytes ? bytes(seen.memory_bytes) : "no limit";
    return `${memory}, ${seen.cores || "all"} CPU`;
}

function buttons(overview, guest, actions, role) {
    if (!mayOperateGuest(role, guest))
        return [];
    // A guest that is not HA-managed can be controlled only from its own node.
    if (!guest.ha && guest.node !== overview.node) {
        const url = overview.nodes[guest.node]?.parts.status?.value?.node?.web_url;
        return url ? [link(`on ${guest.node}`, `${url}/slipway`)] : [];
    }
    const busy = actions.busy.get(guest.id);
    if (busy)
        return [label("blue", busy)];
    const stopped = guest.ha ? guest.ha.wanted === "stopped" : guest.state === "stopped";
    // LXC has no live migration.
    const moves = guest.kind === "machine" && guest.state === "running";
    const members = overview.cluster.parts.cluster?.value?.members ?? [];
    const online = members.filter(one => one.state === "online").map(one => one.name);
    const targets = Object.keys(overview.nodes).filter(name => online.includes(name) && name !== guest.node);
    const make = (verb, run) => button(verb, run, {
        id: `${guest.id}-${verb.toLowerCase()}`, title: `${verb} ${guest.name}`,
    });
    return [
        stopped && make("Start", () => actions.start(guest)),
        !stopped && make("Stop", () => actions.stop(guest)),
        moves && targets.length > 0 && make("Migrate", () => actions.migrate(guest, targets)),
    ];
}
