/* The charts of a guest's or a node's usage history. */

import { h } from "../core/dom.js";
import { bytes } from "../core/format.js";
import { currentLocation, setOptions } from "../core/router.js";
import { query } from "../core/store.js";
import { alert, button, card, loaded, quiet } from "../widgets/basic.js";
import { chart } from "./chart.js";

/* wait: how long it takes until the period has its first point. */
const PERIODS = {
    hour: { title: "Hour", wait: "two minutes" },
    day: { title: "Day", wait: "ten minutes" },
    week: { title: "Week", wait: "an hour" },
    year: { title: "Year", wait: "a day" },
};
const POLL_SECONDS = 30;

const formatShare = value => `${Number(value.toFixed(value < 10 ? 1 : 0))}%`;
const formatSize = value => bytes(Math.round(value));
const formatRate = value => `${formatSize(value)}/s`;

function drawCharts(history) {
    const limit = Math.max(...history.points.map(point => point.memory_limit ?? 0));
    const traffic = { format: formatRate, base: 1024, least: 1024 };
    return h("div", { class: "slipway-charts" }, [
        {
            id: "cpu", title: "CPU", format: formatShare, base: 1000, least: 2,
            series: { Used: point => point.busy_cores === null || !point.cores ? null : Math.min(100, 100 * point.busy_cores / point.cores) },
        },
        { id: "memory", title: "Memory", format: formatSize, base: 1024, least: 1024, limit, series: { Used: point => point.memory } },
        { id: "disk", title: "Disk", ...traffic, series: { Read: point => point.read, Written: point => point.written } },
        { id: "network", title: "Network", ...traffic, series: { Received: point => point.received, Sent: point => point.sent } },
    ].map(options => chart(history, options)));
}

/* guest: an entry of `guests()`; or node: a name. */
export function usageCharts({ guest, node }) {
    const asked = currentLocation().options.period;
    const period = Object.hasOwn(PERIODS, asked) ? asked : "hour";
    const state = guest
        ? query("usage.guest", { kind: guest.kind, name: guest.name, period }, { seconds: POLL_SECONDS })
        : query("usage.node", { node, period }, { seconds: POLL_SECONDS });
    const actions = Object.entries(PERIODS).map(([name, { title }]) => button(
        title, () => setOptions({ period: name }), { id: `period-${name}`, kind: "link", pressed: name === period }));
    return card({ id: "usage-history", title: "Usage history", actions, wide: true }, loaded(state, history => [
        history.missing.length > 0 && alert("warning", `The charts lack what was recorded on ${history.missing.join(", ")}, because there was no response in time.`),
        history.points.length
            ? drawCharts(history)
            : quiet(`No usage was recorded in this period. The first values appear within ${PERIODS[period].wait} after a start.`),
    ]));
}
