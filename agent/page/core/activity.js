/* The tasks and the changes that the nodes report as they happen. */

import { hasRole } from "./rights.js";
import { call } from "./service.js";
import { millisecondsSinceRefresh, query, refresh, subscribe } from "./store.js";

const POLLED_TASKS = 15;
const RETRY_SECONDS = 5;
const REFRESH_MILLISECONDS = 500;
/* One change causes several reports, and its form has already reloaded everything. */
const PAUSE_MILLISECONDS = 2500;
/* A change reloads the queries that are polled at least so often, and the end of a task also the slow ones. */
const AFTER_CHANGE_SECONDS = 15;
const AFTER_TASK_SECONDS = 60;

let dueSeconds = 0;

/** Changes come in bursts, so the first one starts a short wait.
 * @param {number} seconds */
function refreshSoon(seconds) {
    if (!dueSeconds) {
        setTimeout(() => {
            refresh(dueSeconds);
            dueSeconds = 0;
        }, Math.max(REFRESH_MILLISECONDS, PAUSE_MILLISECONDS - millisecondsSinceRefresh()));
    }
    dueSeconds = Math.max(dueSeconds, seconds);
}

/** @param {NodeActivity} before
 * @param {NodeActivity} after */
function reactTo(before, after) {
    /** @param {NodeActivity} activity */
    const listEnded = activity => activity.tasks.filter(task => task.state !== "running").map(task => task.id).join();
    if (listEnded(before) !== listEnded(after))
        refreshSoon(AFTER_TASK_SECONDS);
    else if (before.changes !== after.changes || Object.keys(before.busy).join() !== Object.keys(after.busy).join())
        refreshSoon(AFTER_CHANGE_SECONDS);
}

/** @param {(value: Record<string, NodeActivity>) => void} publish
 * @param {AbortSignal} signal */
function follow(publish, signal) {
    /** @type {Record<string, NodeActivity>} */
    let known = {};
    /** @param {Message} message */
    const onMessage = ({ kind, text }) => {
        if (kind !== "output")
            return;
        /** @type {NodeActivity} */
        const activity = JSON.parse(text);
        if (Object.hasOwn(known, activity.node))
            reactTo(known[activity.node], activity);
        known = { ...known, [activity.node]: activity };
        publish(known);
    };
    return call("activity.follow", {}, { onMessage, signal });
}

function readState() {
    return hasRole() ? subscribe("activity", follow, RETRY_SECONDS) : null;
}

function listActivities() {
    const state = readState();
    return state?.value && !state.error ? Object.values(state.value) : [];
}

/** The running tasks and the newest ones of all nodes, the newest first. */
export function recentTasks() {
    // The service limits the number of pages that follow it.
    const polled = readState()?.error && query("task.list", { last: POLLED_TASKS }).value?.tasks;
    return [...polled || listActivities().flatMap(activity => activity.tasks)].sort((one, other) => other.started - one.started);
}

/** What is being done to a guest, with its task if it has one.
 * @param {{ name: string }} guest */
export function findWork({ name }) {
    const activity = listActivities().find(one => Object.hasOwn(one.busy, name));
    const work = activity?.busy[name];
    return work && { what: work.what.replace(/^(vm|container|guest) /, ""), task: activity.tasks.find(task => task.id === work.task) };
}
