/* A guest's HA settings and replication job. */

import { adminButton } from "../cluster/controls.js";
import { listZfsNodes, removeReplicationForm, replicateNowForm, replicationForm } from "../cluster/replication.js";
import { clusterPart, overview } from "../core/cluster.js";
import { duration } from "../core/format.js";
import { withoutCommand } from "../core/hints.js";
import { may } from "../core/rights.js";
import { alert, button, card, cards, emptyState, facts, failure, link, quiet, stateLabel } from "../widgets/basic.js";
import { perform } from "../widgets/form.js";
import { formButton, isActive, yesNo } from "./controls.js";

function haFields(groups, ha) {
    return [
        { name: "group", label: "HA group", type: "select", options: groups, value: ha?.group, placeholder: "Any node", half: true },
        { name: "max_restarts", label: "Restarts before a failover", type: "number", value: ha?.max_restarts ?? undefined, placeholder: "Unlimited", half: true },
        { name: "failback", label: "Fail back to the group's preferred node", type: "checkbox", value: ha?.failback },
    ];
}

export const addHaForm = (guest, groups) => ({
    title: `Enable HA for ${guest.name}`, submit: "Enable HA", success: `${guest.name} is HA-managed`, operation: "ha.add",
    text: `If its node fails, the guest is started on another one. Its disks must be shared or replicated.${isActive(guest) ? "" : " The guest will be started now."}`,
    fields: haFields(groups),
    request: values => ({ guest: guest.name, ...values }),
});

export const editHaForm = ({ name, ha }, groups) => ({
    title: `Edit the HA settings of ${name}`, edit: true, success: "Saved the HA settings", operation: "ha.set", fields: haFields(groups, ha),
    request: (_values, changed) => ({ guest: name, ...changed, ...changed.max_restarts === "" && { max_restarts: "unlimited" } }),
});

export const removeHaForm = ({ name }) => ({
    title: `Disable HA for ${name}?`, submit: "Disable HA", success: `${name} is no longer HA-managed`, operation: "ha.remove",
    danger: `${name} stays as it is, but will no longer fail over.`, request: { guest: name },
});

function haCard(guest, { enabled, why_off: reason, groups: all }) {
    const { ha } = guest;
    const groups = all.map(group => group.name);
    const actions = ha
        ? [formButton(guest, "ha-edit", "Edit", () => editHaForm(guest, groups), "Edit HA settings"), formButton(guest, "ha-remove", "Disable HA", () => removeHaForm(guest))]
        : enabled && formButton(guest, "ha-add", "Enable HA", () => addHaForm(guest, groups));
    return card({ id: "ha", title: "High availability", actions },
                !enabled && alert("warning", "HA is disabled in this cluster", quiet(withoutCommand(reason)), may("viewer") && link("Show the cluster's HA settings", ["cluster", "ha"])),
                ha
                    ? facts([
                        ["State", stateLabel(ha.state === "started" ? "running" : ha.state)], ["Requested state", ha.wanted], ["HA group", ha.group ?? "any node"],
                        ["Failback", yesNo(ha.failback)], ["Restarts", String(ha.max_restarts ?? "unlimited")],
                    ])
                    : quiet("The guest is not HA-managed. If its node fails, it stays down."));
}

function replicationCard({ name, node }) {
    const jobs = (clusterPart("replicas")?.jobs ?? []).filter(job => job.guest === name);
    const targets = jobs.map(job => job.target);
    const withZfs = listZfsNodes();
    const form = () => replicationForm([], [...new Set([...withZfs, ...targets])].filter(one => one !== node), { guest: name, nodes: targets, every: jobs[0]?.every });
    const actions = jobs.length
        ? [
            may("administrator") && button("Replicate now", () => perform(replicateNowForm(name)), { id: "replication-run" }),
            adminButton("replication-edit", "Edit job", form), adminButton("replication-remove", "Delete job", () => removeReplicationForm(name)),
        ]
        : withZfs.length > 1 && withZfs.includes(node) && adminButton("replication-add", "Add job", () => ({ ...form(), title: `Replicate ${name}` }));
    return card({ id: "replication", title: "Replication", actions }, jobs.length
        ? [
            facts([["Schedule", `every ${duration(jobs[0].every)}`], ...jobs.map(job => [job.target, job.age === null ? "never replicated" : `replicated ${duration(job.age)} ago`])]),
            jobs.map(job => failure(job.error, "warning")),
        ]
        : quiet("The guest is not replicated. Replication copies disks on ZFS to other nodes, so that it can fail over without shared storage."));
}

export function haTab(guest) {
    const report = overview().value;
    if (report?.alone)
        return emptyState("HA and replication need a cluster", "This node is standalone.");
    const ha = clusterPart("ha");
    return ha ? cards(haCard(guest, ha), replicationCard(guest)) : failure(report?.cluster.parts.ha?.error, "warning") ?? quiet("No data yet.");
}
