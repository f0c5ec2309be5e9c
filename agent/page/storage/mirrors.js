/* The state of the mirrors of two nodes' disks. */

import { h } from "../core/dom.js";
import { bytes, duration } from "../core/format.js";
import { query } from "../core/store.js";
import { card, label, loaded, quiet } from "../widgets/basic.js";
import { table } from "../widgets/table.js";

/** @typedef {Result<"drbd.status">["copies"][number]} Copy */

const COLORS = { ok: "green", info: "blue", warning: "orange", danger: "red" };

/** @param {Copy} copy */
function describe({ condition, state }) {
    const progress = typeof state?.percent === "number" ? `: ${state.percent} %, ${duration(state.seconds_left ?? 0)} left` : "";
    return h("div", {}, `The mirror ${condition.what}${progress}.`, !progress && condition.todo ? quiet(condition.todo) : null);
}

/** @type {{ title: string, cell(copy: Copy): Child }[]} */
const COLUMNS = [
    { title: "Storage", cell: copy => copy.name }, { title: "Node", cell: copy => copy.node }, { title: "Size", cell: copy => bytes(copy.size_bytes) },
    { title: "Disk", cell: copy => label(COLORS[copy.condition.level], copy.state?.disk ?? "unknown") }, { title: "State", cell: describe },
];

export function mirrorsTab() {
    return card({ title: "Mirrors" }, loaded(query("drbd.status"), (/** @type {Result<"drbd.status">} */ { copies }) => table({
        id: "mirrors", label: "Mirrors", rows: copies, key: (/** @type {Copy} */ copy) => `mirror-${copy.name}-${copy.node}`, columns: COLUMNS,
        empty: "There are no mirrors. The manual's page on two-node clusters describes how to create one.",
    })));
}
