/* The geometry of a chart, whose width and height are 100. This module needs no browser. */

const [MINUTE, HOUR, DAY] = [60, 3600, 86400];
const CLOCK = { hour: "2-digit", minute: "2-digit" };

/* The end of a value axis: a round number of units that is at least `value`. base: 1000, or 1024 for bytes. */
export function roundUp(value, base) {
    const unit = base ** Math.floor(Math.log(value) / Math.log(base));
    const steps = base === 1024 ? [1, 2, 4, 8, 16, 32, 64, 128, 256, 512] : [1, 2, 4, 10, 20, 50, 100, 200, 500];
    return unit * (steps.find(step => step * unit >= value) ?? base);
}

export function placeTime({ start, end, step }, time) {
    return 100 * (time - start - step) / (end - start - step);
}

/* Split a series into its unbroken runs, each a list of [x, y]. read(point) returns the value, or null. */
export function listRuns(history, read, top) {
    const runs = [];
    let last;
    for (const point of history.points.filter(each => read(each) !== null)) {
        if (point.time - history.step !== last)
            runs.push([]);
        runs.at(-1).push([placeTime(history, point.time), 100 - 100 * read(point) / top].map(each => Number(each.toFixed(2))));
        last = point.time;
    }
    return runs;
}

/* For each length of an interval: which local times get a label, and its format. */
const TICKS = [
    { step: MINUTE, isRound: date => date.getMinutes() % 15 === 0, options: CLOCK },
    { step: 10 * MINUTE, isRound: date => date.getHours() % 6 === 0 && date.getMinutes() < 10, options: CLOCK },
    { step: HOUR, isRound: date => date.getHours() === 0, options: { weekday: "short" } },
    { step: DAY, isRound: date => date.getDate() === 1 && date.getMonth() % 2 === 0, options: { month: "short" } },
];

/* The labels of the time axis, each as { x, text }. */
export function listTicks(history) {
    const ticks = TICKS.find(each => each.step >= history.step);
    const found = [];
    ticks.format ??= new Intl.DateTimeFormat("en-GB", ticks.options);
    for (let time = history.start + history.step; time <= history.end; time += history.step) {
        if (ticks.isRound(new Date(time * 1000)))
            found.push({ x: placeTime(history, time), text: ticks.format.format(time * 1000) });
    }
    return found;
}
