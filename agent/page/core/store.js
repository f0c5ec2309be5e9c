/* Holds the data that the visible view reads. A source runs only while each redraw reads it. */

import { poll } from "./service.js";

/* The last value of an unused source is displayed at once if the user returns within this time. */
const KEEP_MILLISECONDS = 60000;
const RETRY_SECONDS = 5;

const sources = new Map();
let draw = () => {};
let isPaused = false;
let isScheduled = false;
let lastRefresh = 0;

/* Call render now and after every change. */
export function drawWith(render) {
    draw = render;
    redraw();
}

/* Draw the page again soon. Call this after changing a view's own state. */
export function redraw() {
    if (isScheduled)
        return;
    isScheduled = true;
    setTimeout(() => {
        isScheduled = false;
        sources.forEach(source => { source.isRead = false });
        draw();
        sources.forEach(startOrStop);
    });
}

function startOrStop(source, key) {
    if (source.isRead)
        source.lastRead = Date.now();
    if (source.isRead && !isPaused) {
        if (!source.controller)
            start(source);
        return;
    }
    source.controller?.abort();
    source.controller = null;
    if (Date.now() - source.lastRead > KEEP_MILLISECONDS)
        sources.delete(key);
}

async function start(source) {
    const { signal } = source.controller = new AbortController();
    const update = state => {
        if (signal.aborted)
            return;
        source.state = { ...state, loading: false };
        redraw();
    };
    while (!signal.aborted) {
        let seconds = source.seconds;
        source.isOutdated = false;
        try {
            await source.load(value => update({ value, error: null }), signal);
        } catch (error) {
            update({ value: source.state.value, error });
            seconds ||= RETRY_SECONDS;
        }
        if (source.isOutdated)
            continue;
        await new Promise(resolve => {
            source.wake = resolve;
            if (seconds)
                setTimeout(resolve, seconds * 1000);
        });
    }
}

/** Read a source while drawing. After an error, the state's value is the last known one.
 * load calls publish with each new value. It is called again `seconds` after it has ended, or with 0 only after a change.
 * @template Value
 * @param {string} key
 * @param {(publish: (value: Value) => void, signal: AbortSignal) => unknown} load
 * @returns {State<Value>} */
export function subscribe(key, load, seconds = 0) {
    if (!sources.has(key))
        sources.set(key, { load, seconds, lastRead: Date.now(), state: { value: undefined, error: null, loading: true } });
    const source = sources.get(key);
    source.isRead = true;
    return source.state;
}

/** Read an operation's result while drawing; see subscribe. Each query is polled independently of the others.
 * @template {keyof Operations} Name
 * @param {Name} operation
 * @param {Partial<Operations[Name]["request"]>} [request]
 * @returns {State<Result<Name>>} */
export function query(operation, request = {}, { node = "", seconds = 5 } = {}) {
    const load = async (publish, signal) => publish(await poll(operation, request, { node, signal }));
    return subscribe(JSON.stringify([operation, request, node]), load, seconds);
}

/* Whether a source that this redraw has read so far has yet to deliver its first value. */
export function isLoading() {
    return [...sources.values()].some(source => source.isRead && source.state.loading);
}

/* Load everything again, because something has changed; with `seconds`, only what is polled at least so often. */
export function refresh(seconds = 0) {
    lastRefresh = Date.now();
    for (const source of sources.values()) {
        if (seconds && !(source.seconds > 0 && source.seconds <= seconds))
            continue;
        source.isOutdated = true;
        source.wake?.();
    }
    redraw();
}

export function millisecondsSinceRefresh() {
    return Date.now() - lastRefresh;
}

/* Nothing is loaded while the page is hidden. */
export function pause(paused) {
    isPaused = paused;
    redraw();
}
