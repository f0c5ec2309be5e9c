/* Quorum, fencing and HA. */

import { card, facts, failure, label, link, quiet } from "./parts.js";
import { count, duration } from "./words.js";

/* The installed release or, during an upgrade, each node's progress. */
function progress({ release, nodes }) {
    const steps = Object.entries(nodes).map(([name, { step }]) => `${name} ${step}`);
    const finished = Object.values(nodes).every(({ step }) => step === "done");
    return finished ? release : [label("blue", "upgrade"), ` to ${release}: ${steps.join(", ")}`];
}

export function cluster(overview) {
    const part = overview.cluster.parts.cluster;
    const state = part?.value;
    if (!state)
        return card("cluster", "Quorum and fencing", false,
                    failure(part, overview.alone ? "info" : "warning") ?? quiet("No data yet."));
    const { quorum, fencing } = state;
    const pairs = [
        ["Quorum", quorum.quorate ? label("green", "quorate") : label("red", "no quorum")],
        ["Nodes online", `${quorum.online} of ${quorum.nodes}, ${quorum.needed} needed`],
        ["Failures tolerated", count(quorum.may_fail, "node")],
        ["Fencing", fencing.running
            ? `${fencing.watchdog || "no watchdog"}; a node is reset after ${duration(fencing.watchdog_seconds)}, ` +
              `its guests fail over after ${duration(fencing.fencing_seconds)}`
            : label("orange", "disabled")],
        ["HA", state.ha ? label("green", "enabled") : [label("orange", "disabled"), ` ${state.why_off}`]],
    ];
    const upgrade = overview.cluster.parts.upgrade?.value;
    if (upgrade?.release)
        pairs.push(["Release", progress(upgrade)]);
    const own = overview.cluster.parts.address?.value;
    if (own?.address) {
        const host = own.address.split("/")[0];
        const url = `https://${host.includes(":") ? `[${host}]` : host}:9090/slipway`;
        pairs.push(["Virtual IP", [link(host, url), own.node ? `, on ${own.node}` : ", not active"]]);
    }
    const ends = state.credentials.certificate_ends;
    if (ends)
        pairs.push(["Certificate", `expires ${ends.slice(0, 10)}, renewed automatically`]);
    return card("cluster", "Quorum and fencing", false, facts(pairs));
}
