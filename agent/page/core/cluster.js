/* The cluster's nodes and guests, for all views. */

import { compareText } from "./format.js";
import { mergeGuests } from "./guest-list.js";
import { hasRole } from "./rights.js";
import { call, poll } from "./service.js";
import { subscribe } from "./store.js";

const POLL_SECONDS = 5;

/* Return a copy with one change of `overview.follow`. Unchanged parts keep their identity. */
export function applyChange(old, [[key, ...rest], ...value]) {
    if (key === undefined)
        return value[0];
    const { [key]: part, ...others } = old;
    return rest.length || value.length ? { ...old, [key]: applyChange(part, [rest, ...value]) } : others;
}

/* Merging the guests now keeps that work out of the redraw, so the browser can handle input in between. */
function publishMerged(publish, value) {
    publish(value);
    guests();
}

function followOverview(publish, signal) {
    let value;
    const onMessage = ({ kind, text }) => kind === "output" && publishMerged(publish, value = JSON.parse(text).reduce(applyChange, value));
    return call("overview.follow", {}, { onMessage, signal });
}

/* The state of a query whose value is that of `slipway overview --json`. */
export function overview() {
    return subscribe("overview", followOverview, POLL_SECONDS);
}

/* The value of a section of the cluster's report, such as "ha", or undefined. */
export function clusterPart(name) {
    return overview().value?.cluster.parts[name]?.value ?? undefined;
}

/** The nodes by name, each as { name, isLocal, state, online, member, report }. The state is "standalone" outside a
 * cluster. A node is online if it is an active member and responds.
 * @returns {ClusterNode[]} */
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

/* A node sends its guests' settings only if they have changed. The name "" is this node. */
function followNode(name) {
    let known;
    return subscribe(`guests of ${name}`, async (publish, signal) => {
        const reading = await poll("inventory.guests", { known: known?.digest ?? "" }, { node: name, signal });
        publishMerged(publish, known = { ...reading, guests: reading.guests ?? known.guests });
    }, POLL_SECONDS);
}

/* The state of each node's query, by name. It does not wait for the overview, which takes longer. */
function followNodes() {
    const local = hasRole() && followNode("");
    if (!local?.value)
        return {};
    const { node, members } = local.value;
    return Object.fromEntries(members.map(name => [name, name === node ? local : followNode(name)]));
}

/* A node's latest result of `inventory.guests`, or undefined if it is unavailable. */
export function readNode(name) {
    const state = followNodes()[name];
    return state?.error ? undefined : state?.value;
}

/* Those results of all nodes that have one. */
export function listReadings() {
    return Object.keys(followNodes()).map(readNode).filter(Boolean);
}

/* Whether the first list of guests has yet to arrive. */
export function areGuestsLoading() {
    return overview().loading || (hasRole() && followNode("").loading);
}

let merged = { inputs: [], guests: [] };

/** The guests, each as { id, kind, name, node, state, ha, cores, memory_bytes, addresses, tags, template, usage }.
 * The kind is "vm" or "container". ha is the guest's row of `slipway ha list --json`, or null. Only an active guest has
 * usage. The list is shared, and must not be changed.
 * @returns {Guest[]} */
export function guests() {
    const readings = followNodes();
    const inputs = [overview().value, ...Object.values(readings)];
    if (inputs.length !== merged.inputs.length || inputs.some((input, index) => input !== merged.inputs[index]))
        merged = { inputs, guests: mergeGuests(overview().value, readings) };
    return merged.guests;
}

export function findGuest(kind, name) {
    return guests().find(guest => guest.kind === kind && guest.name === name);
}
