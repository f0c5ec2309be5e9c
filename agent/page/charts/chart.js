/* A line chart. Only the lines are SVG, so that it stretches to any width without distorting its text. */

import { h } from "../core/dom.js";
import { time } from "../core/format.js";
import { redraw } from "../core/store.js";
import { listRuns, listTicks, placeTime, roundUp } from "./scales.js";

const KEYS = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1, PageDown: -10, PageUp: 10, Home: -Infinity, End: Infinity };
/* A label that is closer to an end of the time axis would be cut off. */
const MARGIN = 5;

/* The time that the pointer or the keyboard has selected. All charts show their values at that time. */
let selected = null;

function select(point) {
    if (selected !== (point?.time ?? null))
        redraw();
    selected = point?.time ?? null;
}

function drawSeries(runs, index) {
    // A run of one point is a dot, because the line's ends are round.
    const line = runs.map(run => `M${run.join("L")}h0`).join("");
    const area = runs.map(run => `M${run[0][0]},100L${run.join("L")}V100z`).join("");
    return h("g", { class: `slipway-series-${index}` }, h("path", { class: "slipway-area", d: area }), h("path", { d: line }));
}

/* For screen readers, the plot is a slider whose positions are the points. */
function drawPlot(history, { title, describe }, ...lines) {
    const { points } = history;
    const found = points.findIndex(point => point.time === selected);
    const index = found < 0 ? points.length - 1 : found;
    const onpointermove = ({ currentTarget, clientX }) => {
        const { left, width } = currentTarget.getBoundingClientRect();
        const distance = point => Math.abs(placeTime(history, point.time) - 100 * (clientX - left) / width);
        select(points.reduce((best, point) => distance(point) < distance(best) ? point : best));
    };
    const onkeydown = event => {
        if (event.key in KEYS && !event.altKey) {
            event.preventDefault();
            select(points[Math.max(0, Math.min(points.length - 1, index + KEYS[event.key]))]);
        }
    };
    const x = placeTime(history, points[index].time);
    return h("div", {
        class: "slipway-plot", tabindex: 0, role: "slider", "aria-label": `${title} over time`, "aria-valuemin": 0,
        "aria-valuemax": points.length - 1, "aria-valuenow": index, "aria-valuetext": describe(points[index]),
        onpointermove, onkeydown, onpointerleave: () => select(null), onblur: () => select(null),
    }, h("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none", "aria-hidden": "true" },
         h("path", { class: "slipway-grid", d: "M0,0H100M0,50H100M0,100H100" }), lines,
         found >= 0 && h("path", { class: "slipway-cursor", d: `M${x},0V100` })));
}

/* history: the result of `usage.guest` or `usage.node`, with at least one point. series: by name, a function that returns a point's
 * value or null. The value axis ends at `limit`, or else at a round multiple of `base` that is at least `least`. */
export function chart(history, { id, title, series, format, base, least, limit = 0 }) {
    const lines = Object.entries(series).map(([name, read]) => ({ name, read, values: history.points.map(read).filter(value => value !== null) }));
    const peak = Math.max(0, ...lines.flatMap(line => line.values));
    const top = limit ? Math.max(limit, peak) : roundUp(Math.max(peak, least), base);
    const current = history.points.find(point => point.time === selected);
    const formatValue = value => value === null ? "no data" : format(value);
    const describe = point => `${time(point.time)}: ${lines.map(({ name, read }) => `${name} ${formatValue(read(point))}`).join(", ")}`;
    const summarize = values => values.length
        ? `${format(values.reduce((sum, value) => sum + value) / values.length)} average, ${format(Math.max(...values))} peak`
        : "no data";
    return h("div", { id: `chart-${id}`, class: "slipway-chart" },
             h("div", { class: "slipway-header" }, h("h3", { class: "pf-v6-c-title pf-m-md" }, title), current && h("span", { class: "slipway-quiet" }, time(current.time))),
             h("div", { class: "slipway-value-axis", "aria-hidden": "true" }, [top, top / 2, 0].map(value => h("span", {}, format(value)))),
             drawPlot(history, { title, describe }, lines.map(({ read }, index) => drawSeries(listRuns(history, read, top), index))),
             h("div", { class: "slipway-time-axis", "aria-hidden": "true" },
               listTicks(history).filter(({ x }) => x > MARGIN && x < 100 - MARGIN).map(
                   ({ x, text }) => h("span", { style: { left: `${x}%` } }, text))),
             h("ul", {}, lines.map(({ name, read, values }, index) => h(
                 "li", { class: `slipway-series-${index}` }, `${name}: ${current ? formatValue(read(current)) : summarize(values)}`))));
}
