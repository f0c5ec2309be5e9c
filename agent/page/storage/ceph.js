/* The health, capacity, monitors and disks of the cluster's Ceph. */

import { actionColumn, adminButton, formItem, nodeNames } from "../cluster/controls.js";
import { overview } from "../core/cluster.js";
import { h } from "../core/dom.js";
import { bytes, compareText } from "../core/format.js";
import { explain } from "../core/hints.js";
import { may } from "../core/rights.js";
import { query } from "../core/store.js";
import { alert, bar, card, cards, emptyState, facts, label, link, loaded, quiet, stack } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { OSD_ACTIONS, addCephFsForm, cephSettingsForm, osdForm, rebuildMonitorForm } from "./ceph-changes.js";
import { addCephDiskForm, initCephForm, removeCephDiskForm, replaceCephDiskForm } from "./ceph-forms.js";

const HEALTH = { ok: ["green", "healthy"], warning: ["orange", "warning"], critical: ["red", "critical"] };
const ALERT_LEVELS = { critical: "danger", warning: "warning", info: "info" };
const PURPOSE = "Ceph keeps copies of guests' disks on the nodes' own disks, so that no write is lost when a node fails.";

function initButton() {
    return adminButton("ceph-init", "Set up Ceph", () => initCephForm(nodeNames()), "primary");
}

function absentCard() {
    const { alone } = overview().value;
    const needs = `It needs ${alone ? "a cluster with " : ""}an unused disk on each of three nodes, or on two nodes that have a quorum device.`;
    const action = alone ? may("administrator") && link("Go to the cluster", ["cluster"], { kind: "secondary" }) : initButton();
    return card({ id: "ceph-absent" }, emptyState("Ceph is not set up", `${PURPOSE} ${needs}`, action));
}

function problemAlerts(problems) {
    return Object.entries(ALERT_LEVELS).flatMap(([stored, level]) => problems.filter(one => one.level === stored).map(
        ({ what, todo }) => alert(level, what, todo && h("p", {}, explain("", todo)))));
}

function statusCard(status) {
    const { used_bytes: used, available_bytes: available, recovering_percent: recovering } = status;
    const reserved = Object.entries(status.reserved_bytes).sort(([one], [other]) => compareText(one, other));
    const actions = status.state === "ready"
        ? [
            adminButton("ceph-edit", "Edit", () => cephSettingsForm(status, Object.keys(status.reserved_bytes))),
            !status.cephfs && adminButton("ceph-add-cephfs", "Add CephFS", addCephFsForm),
        ]
        : !status.fsid && initButton();
    return card(
        { id: "ceph-status", title: "Status", actions },
        used + available > 0 && bar("Guests' data", used / (used + available), `${bytes(used)} of ${bytes(used + available)}`),
        status.pools.slice(1).map(pool => bar(pool.storage, pool.used_bytes / (pool.used_bytes + pool.available_bytes),
                                              `${bytes(pool.used_bytes)} of ${bytes(pool.used_bytes + pool.available_bytes)}`)),
        facts([
            ["Health", [label(...HEALTH[status.health]), status.state === "forming" && [" ", label("blue", "being set up")]]],
            status.version && ["Version", status.version],
            status.copies > 0 && ["Copies", String(status.copies)],
            recovering > 0 && ["Recovery", `${recovering}% of the copies are missing or moving`],
            status.fsid && ["Network", status.network || "Corosync's link 0"],
            reserved.length > 0 && ["Reserved RAM", reserved.map(([node, size]) => `${node}: ${bytes(size)}`).join(", ")],
            status.blocked.length > 0 && ["Blocked after fencing", status.blocked.join(", ")],
        ]));
}

function monitorsCard(monitors) {
    return card({ title: "Monitors" }, table({
        id: "ceph-monitors", label: "Monitors", rows: monitors,
        columns: [
            { title: "Name", cell: monitor => monitor.name },
            { title: "Address", cell: monitor => monitor.address },
            { title: "State", cell: monitor => monitor.in_quorum ? label("green", "in quorum") : label("red", "down") },
            actionColumn(monitor => `ceph-monitor-${monitor.name}`, monitor => monitor.name, ({ name }) => [
                nodeNames().includes(name) && formItem("rebuild", "Rebuild", () => rebuildMonitorForm(name)),
            ]),
        ],
    }));
}

function diskState(disk) {
    const placement = disk.is_retiring ? label("blue", "draining") : !disk.is_in && label("orange", "out");
    return [disk.is_up ? label("green", "up") : label("red", "down"), placement && [" ", placement]];
}

function diskUsage({ name, used_bytes: used, size_bytes: size }) {
    return size ? bar(name, used / size, `${bytes(used)} of ${bytes(size)}`, { hideName: true }) : "Size unknown";
}

function disksCard({ disks, monitors }) {
    const key = disk => `ceph-disk-${disk.id}`;
    const listActions = disk => [
        ...[disk.is_up ? "stop" : "start", disk.is_in ? "out" : "in"].map(verb => formItem(verb, OSD_ACTIONS[verb].title, () => osdForm(disk.name, verb))),
        disk.node && formItem("replace", "Replace", () => replaceCephDiskForm(disk)),
        formItem("remove", "Remove", () => removeCephDiskForm(disk), true),
    ];
    return card({ title: "Disks", actions: adminButton("ceph-add", "Add disk", () => addCephDiskForm(nodeNames())) }, table({
        id: "ceph-disks", label: "Ceph's disks", rows: disks.map(disk => ({ ...disk, name: `osd.${disk.id}` })), key, sort: "Node",
        empty: quiet(monitors.length ? "No disk has started yet." : "The disks are listed while Ceph's monitors have quorum."),
        columns: [
            { title: "Name", cell: disk => disk.name, sort: disk => disk.id },
            { title: "Node", cell: disk => disk.node, sort: disk => disk.node },
            { title: "Device", cell: disk => disk.device },
            { title: "Class", cell: disk => disk.device_class, sort: disk => disk.device_class },
            { title: "State", cell: diskState },
            { title: "Latency", cell: disk => disk.is_up && disk.latency_ms !== null && `${disk.latency_ms} ms`, sort: disk => disk.latency_ms ?? -1 },
            { title: "Usage", cell: diskUsage, sort: disk => disk.used_bytes / disk.size_bytes || 0 },
            actionColumn(key, disk => disk.name, listActions),
        ],
    }));
}

export function cephTab() {
    return loaded(query("ceph.status"), status => status.state === "absent" ? absentCard() : [
        status.problems.length > 0 && stack(problemAlerts(status.problems)),
        cards(statusCard(status), status.monitors.length > 0 && monitorsCard(status.monitors)),
        disksCard(status),
    ]);
}
