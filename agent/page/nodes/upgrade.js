/* The rolling upgrade of all nodes. */

import { actionColumn, adminButton, formItem } from "../cluster/controls.js";
import { clusterPart, nodes, overview } from "../core/cluster.js";
import { count, time } from "../core/format.js";
import { call } from "../core/service.js";
import { query } from "../core/store.js";
import { alert, card, label, quiet } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { reportPart } from "./state.js";

const CHECKS = ["members", "guests", "processor", "memory", "disks", "space", "zfs", "release"];
const STEP_NAMES = { fetching: "downloading", emptying: "draining", starting: "rebooting", filling: "returning guests", returning: "rolling back" };
const STEP_COLORS = { done: "green", failed: "red", waiting: "grey", skipped: "grey" };
const RELEASE_FIELDS = [
    { name: "source", label: "Source", placeholder: "That of the last release", help: "The URL of a repository, or the path of an ISO image on this node." },
    { name: "release", label: "Release", placeholder: "The newest" },
];

export const checkUpgradeForm = () => ({
    title: "Check for an upgrade", text: "This runs the preflight checks, and changes nothing.", submit: "Check", operation: "upgrade.check",
    fields: RELEASE_FIELDS,
    command: request => ["upgrade check", { place: request.source }],
    async run(request, { signal }) {
        const lines = [];
        const failed = await call("upgrade.check", request, { signal, onMessage: ({ kind, text }) => kind === "output" && lines.push(text) });
        return { lines, failed };
    },
    result: ({ lines, failed }) => [
        lines.map(line => quiet(line)),
        failed.length ? failed.map(one => alert("warning", `Check "${one.name}": ${one.what}`, one.todo)) : alert("success", "All checks have passed"),
    ],
});

export const startUpgradeForm = () => ({
    title: "Upgrade all nodes?", submit: "Upgrade", success: "Started the upgrade", operation: "upgrade.start",
    danger: "One node after the other is drained, upgraded and rebooted. Guests that cannot migrate are shut down meanwhile.",
    fields: [
        ...RELEASE_FIELDS,
        { name: "pause", label: "Pause after the first node", type: "checkbox" },
        { name: "accept", label: "Continue even if these checks fail", type: "checkboxes", options: CHECKS, advanced: true },
    ],
    command: request => ["upgrade start", { place: request.source }],
});

/* skip: the node to leave out, if any. */
export const resumeUpgradeForm = skip => ({
    title: skip ? `Continue the upgrade without ${skip}?` : "Resume the upgrade?", submit: "Resume", success: "Resumed the upgrade",
    text: skip ? `${skip} will keep its current release.` : "The upgrade continues, and retries the nodes that failed.",
    operation: "upgrade.resume", request: { skip },
});

export const rollBackForm = node => ({
    title: `Roll back ${node}?`, submit: "Roll back", success: `Started the rollback of ${node}`, confirm: node,
    danger: `${node} will be drained and rebooted into its previous release. Packages that were installed since the upgrade are removed.`,
    operation: "upgrade.rollback", request: { node },
});

function describeUpdates(node) {
    const health = reportPart(node, "health");
    if (!health?.time)
        return "unknown";
    const { security, kernel } = health.updates;
    return [security.length > 0 && count(security.length, "security update"), kernel && `reboot for kernel ${kernel}`].filter(Boolean).join("; ") || "none";
}

export function upgradeCard() {
    const { release, pause, nodes: progress = {} } = (overview().value.alone ? query("upgrade.status").value : clusterPart("upgrade")) ?? {};
    const steps = Object.values(progress).map(one => one.step);
    const isFinished = steps.every(step => ["done", "skipped"].includes(step));
    const rows = nodes().map(node => ({ ...node, ...progress[node.name] }));
    const key = row => `upgrade-${row.name}`;
    const actions = isFinished
        ? [adminButton("upgrade-check", "Check", checkUpgradeForm), adminButton("upgrade-start", "Upgrade", startUpgradeForm)]
        : (pause || steps.includes("failed")) && adminButton("upgrade-resume", "Resume", () => resumeUpgradeForm(), "primary");
    const summary = isFinished ? `Release: ${release}` : `Upgrading to ${release}${pause ? ", with a pause after the first node" : ""}`;
    return card({ id: "upgrade", title: "Upgrade", actions }, release ? quiet(summary) : null, table({
        id: "upgrade-nodes", label: "Versions", rows, key, below: row => row.why && alert(row.step === "failed" ? "danger" : "info", row.why),
        columns: [
            { title: "Node", cell: row => row.name },
            { title: "Version", cell: row => reportPart(row, "status")?.node?.version ?? "unknown" },
            { title: "Pending updates", cell: describeUpdates },
            release && { title: "Upgrade", cell: ({ step }) => step && label(STEP_COLORS[step] ?? "blue", STEP_NAMES[step] ?? step) },
            release && { title: "Since", kind: "optional", cell: row => row.time ? time(row.time) : "" },
            release && actionColumn(key, row => row.name, ({ name, step }) => [
                ["failed", "waiting"].includes(step) && formItem("skip", "Skip this node", () => resumeUpgradeForm(name)),
                ["failed", "done"].includes(step) && formItem("rollback", "Roll back", () => rollBackForm(name), true),
            ]),
        ],
    }));
}
