/* Quorum, fencing, the virtual IP, and the tokens with which nodes join. */

import { clusterPart, overview } from "../core/cluster.js";
import { h } from "../core/dom.js";
import { count, duration, time } from "../core/format.js";
import { capitalize, explain, withoutCommand } from "../core/hints.js";
import { may } from "../core/rights.js";
import { query } from "../core/store.js";
import { alert, card, codeBlock, emptyState, externalLink, facts, failure, label, loaded, quiet } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { actionColumn, adminButton, durationField, formItem, parseDuration } from "./controls.js";
import { enableHaForm } from "./ha.js";

export const virtualIpForm = current => ({
    title: "Edit the virtual IP", edit: true, success: "Saved the virtual IP",
    text: "The virtual IP moves to another node if its node fails, so the web UI stays reachable at one address.",
    fields: [{
        name: "address", label: "Address", value: current, placeholder: "192.0.2.9/24",
        help: "Leave it empty to remove the virtual IP.",
    }],
    danger: ({ address }) => current && address !== current && `Connections to ${current} will be closed.`,
    steps: ({ address }) => [address
        ? { operation: "cluster.address.set", request: { address } }
        : { operation: "cluster.address.remove", request: {} }],
});

export const joinTokenForm = () => ({
    title: "Create a join token", text: "With a join token, one new node can join this cluster.", submit: "Create", operation: "token.create",
    fields: ({ node }) => [
        { name: "node", label: "Name of the new node", placeholder: "Any" },
        durationField("lifetime", "Lifetime", "2h"),
        node && { name: "replace", label: `It replaces the offline member ${node}`, type: "checkbox" },
    ],
    request: ({ node, lifetime, replace }) => ({ node, replace, seconds: parseDuration(lifetime) }),
    command: (_request, { lifetime }) => ["token create", { ttl: lifetime }],
    result: token => [
        alert("info", "Copy the token now. It is a secret, and is not shown again."), codeBlock(token, "secret"),
        quiet("On the new node, run ", h("code", {}, "slipway join"), " and paste the token."),
    ],
});

export const revokeJoinTokenForm = ({ id }) => ({
    title: "Revoke the join token?", danger: `No node will be able to join with the token ${id}.`, submit: "Revoke",
    success: "Revoked the join token", operation: "token.revoke", command: ["token delete"], request: { id },
});

export const forgetNodeForm = node => ({
    title: `Forget the removed node ${node}?`, submit: "Forget", success: `Forgot ${node}`,
    danger: `Its secrets will no longer be reported. Continue only if you have erased the former system disk of ${node}, or have replaced all of them.`,
    operation: "cluster.forget", request: { node },
});

function virtualIp({ address, node }) {
    const [host] = address.split("/");
    return [externalLink(host, `https://${host.includes(":") ? `[${host}]` : host}:9090/slipway`), node ? `, on ${node}` : ", not active"];
}

function quorumCard({ quorum, fencing, credentials, ha, why_off: whyOff }) {
    const address = clusterPart("address");
    const actions = [
        !ha && adminButton("ha-enable", "Enable HA", enableHaForm, "primary"),
        address && adminButton("address-edit", "Edit virtual IP", () => virtualIpForm(address.address)),
    ];
    return card({ id: "cluster", title: "Quorum and fencing", actions }, facts([
        ["Quorum", quorum.quorate ? label("green", "quorate") : label("red", "no quorum")],
        ["Nodes online", `${quorum.online} of ${quorum.nodes}, ${quorum.needed} needed`],
        ["Failures tolerated", count(quorum.may_fail, "node")],
        quorum.device !== "none" && ["Quorum device", [`${quorum.server} `, quorum.device_votes ? label("green", "voting") : label("red", "not voting")]],
        ["Fencing", fencing.running
            ? `${fencing.watchdog || "No watchdog"}; a node is reset after ${duration(fencing.watchdog_seconds)}, ` +
              `and its guests fail over after ${duration(fencing.fencing_seconds)}`
            : label("orange", "disabled")],
        ["HA", ha ? label("green", "enabled") : [label("orange", "disabled"), ` ${withoutCommand(whyOff)}`]],
        address && ["Virtual IP", address.address ? virtualIp(address) : "none"],
        credentials.certificate_ends && ["Certificate", `Expires on ${credentials.certificate_ends.slice(0, 10)}; it is renewed automatically`],
    ]));
}

function joinTokensCard() {
    const key = token => `join-${token.id}`;
    const actions = adminButton("join-create", "Create join token", joinTokenForm);
    return card({ title: "Add a node", actions }, loaded(query("token.list", {}, { seconds: 15 }), rows => table({
        id: "join-tokens", label: "Join tokens", rows, key, empty: "There are no join tokens.",
        columns: [
            { title: "Token", cell: token => token.id },
            { title: "Node", cell: token => `${token.node || "any"}${token.replace ? " (replaces it)" : ""}` },
            { title: "Expires", cell: token => time(token.expires) },
            { title: "State", cell: token => token.state },
            actionColumn(key, token => `token ${token.id}`, token => [formItem("revoke", "Revoke", () => revokeJoinTokenForm(token), true)]),
        ],
    })));
}

function removedNodesCard(secrets) {
    const key = row => `removed-${row.node}`;
    const rows = [...new Set(secrets.map(one => one.node))].map(node => ({ node, known: secrets.filter(one => one.node === node) }));
    return rows.length > 0 && card({ id: "removed", title: "Removed nodes" }, table({
        id: "removed-nodes", label: "Removed nodes", rows, key,
        columns: [
            { title: "Node", cell: row => row.node },
            { title: "Secrets to replace", cell: row => row.known.map(({ what, todo }) => h("div", {}, capitalize(what), quiet(explain("", todo)))) },
            actionColumn(key, row => row.node, row => [formItem("forget", "Forget", () => forgetNodeForm(row.node), true)]),
        ],
    }));
}

export function statusTab() {
    const { alone, cluster } = overview().value;
    const state = clusterPart("cluster");
    if (alone)
        return card({ id: "cluster" }, emptyState("This node is not in a cluster", "To create one, run: slipway cluster create NAME"));
    if (!state)
        return card({ id: "cluster" }, failure(cluster.parts.cluster?.error || cluster.error, "warning") ?? quiet("No data yet."));
    return [quorumCard(state), removedNodesCard(state.known_secrets ?? []), may("administrator") && joinTokensCard()];
}
