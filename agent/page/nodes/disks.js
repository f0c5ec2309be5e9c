/* The health of a node's disks, pools, LUNs and file systems, from its last health check. */

import { count, time } from "../core/format.js";
import { card, emptyState, failure, label, quiet } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { capacityBar, reportPart } from "./state.js";

function diskState(disk) {
    if (disk.failing)
        return label("red", "failing");
    if (disk.pending)
        return label("orange", count(disk.pending, "unreadable sector"));
    return disk.overheated || disk.celsius >= disk.hot_at ? label("orange", "hot") : label("green", "passed");
}

function disksCard(disks) {
    return card({ title: "Disks" }, table({
        id: "disks", label: "Disks", rows: disks, key: disk => `disk-${disk.path}`, empty: "No disk reports SMART data.",
        columns: [
            { title: "Disk", cell: disk => disk.path },
            { title: "Model", cell: disk => disk.model },
            { title: "Serial", cell: disk => disk.serial },
            { title: "SMART", cell: diskState },
            { title: "Bad sectors", cell: disk => String(disk.damaged.total) },
            { title: "Wear", cell: disk => disk.wear === null ? "" : `${disk.wear}%` },
            { title: "Temperature", cell: disk => disk.celsius === null ? "" : `${disk.celsius} °C` },
        ],
    }));
}

function poolsCard(pools) {
    return card({ title: "RAID arrays and pools" }, table({
        id: "disk-pools", label: "RAID arrays and pools", rows: pools,
        columns: [
            { title: "Name", cell: pool => pool.name },
            { title: "Type", cell: pool => pool.kind },
            { title: "State", cell: pool => pool.state ? label("red", pool.state) : label("green", "healthy") },
            { title: "Errors", cell: pool => [String(pool.errors), pool.faulted.length > 0 && `; failed: ${pool.faulted.join(", ")}`] },
            { title: "Last scrub", cell: pool => pool.read_through ? time(pool.read_through) : "unknown" },
        ],
    }));
}

function lunsCard(luns) {
    return card({ title: "LUNs" }, table({
        id: "luns", label: "LUNs", rows: luns,
        columns: [
            { title: "WWID", cell: lun => lun.wwid },
            { title: "Paths", cell: ({ active, expected }) => label(active < expected ? "red" : "green", `${active} of ${expected}`) },
        ],
    }));
}

export function disksTab(node) {
    const health = reportPart(node, "health");
    if (!health?.time)
        return failure(node.report.parts.health?.error, "warning") ?? card({}, emptyState("The node has not checked its health yet"));
    const { disks, pools, spaces, luns, failed } = health;
    return [
        Object.entries(failed).map(([check, error]) => failure(`The check "${check}" failed\n${error}`, "warning")),
        disksCard(disks), pools.length > 0 && poolsCard(pools), luns.length > 0 && lunsCard(luns),
        spaces.length > 0 && card({ id: "file-systems", title: "File systems" }, spaces.map(one => capacityBar(one.path, { used: one.used, total: one.size }))),
        quiet(`Checked at ${time(health.time)}.`),
    ];
}
