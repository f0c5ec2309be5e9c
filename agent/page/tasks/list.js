/* The tasks of all nodes, as a table. */

import { nodes, overview } from "../core/cluster.js";
import { duration, time } from "../core/format.js";
import { may, rights } from "../core/rights.js";
import { query } from "../core/store.js";
import { button, label, link, stateLabel } from "../widgets/basic.js";
import { openForm, progress } from "../widgets/form.js";
import { table } from "../widgets/table.js";

/* The running tasks and each node's `last` newest ones. Returns { tasks, loading, silent }; silent names the nodes
 * whose tasks are missing. */
export function listTasks(last, more = {}) {
    const answers = nodes().map(({ name }) => ({ name, ...query("task.list-local", { last, ...more }, { node: name }) }));
    return {
        tasks: answers.flatMap(({ value, error }) => error ? [] : value ?? []),
        loading: overview().loading || (answers.length > 0 && answers.every(answer => answer.loading)),
        silent: answers.filter(answer => answer.error).map(answer => answer.name),
    };
}

/* A task's operation and the object that it concerns, such as "vm start web". */
export function taskTitle({ operation, description }) {
    const subject = /\b(?:name|guests?)=('[^']*'|\S+)/.exec(description)?.[1];
    if (!subject && !description.includes("="))
        return description.replace(/^slipway /, "");
    return `${operation.replaceAll(".", " ")} ${subject?.replace(/^'(.*)'$/, "$1") ?? ""}`.trim();
}

export function taskState({ state, warnings }) {
    if (state === "succeeded" && warnings > 0)
        return label("orange", "with warnings");
    return state === "running" ? label("blue", state) : stateLabel(state);
}

export function taskDuration({ started, ended, state }) {
    return ended || state === "running" ? duration(Math.max(0, (ended ?? Date.now() / 1000) - started)) : null;
}

export const cancelForm = task => ({
    title: `Cancel ${taskTitle(task)}`, submit: "Cancel the task", success: "The task is being cancelled",
    danger: "The task stops and undoes its work. If that is no longer possible, it finishes instead.",
    operation: "task.cancel", request: { id: task.id },
});

export function cancelButton(task, prefix = "task") {
    const isOwn = task.owner === rights().user && (may("operator") || rights().has_grants);
    return task.state === "running" && (may("administrator") || isOwn) &&
        button("Cancel", () => openForm(cancelForm(task)), { id: `${prefix}-${task.id}-cancel`, title: `Cancel ${taskTitle(task)}` });
}

export function taskTable(id, rows, empty) {
    return table({
        id, label: "Tasks", rows, empty, key: task => `${id}-${task.id}`, sort: "Started", descending: true,
        below: task => task.state === "running" && task.progress && progress(task.progress),
        columns: [
            { title: "Task", cell: task => link(taskTitle(task), ["tasks", task.id]), sort: taskTitle },
            { title: "State", cell: taskState, sort: task => task.state },
            { title: "Node", cell: task => task.node, sort: task => task.node },
            { title: "User", cell: task => task.owner || "timer", sort: task => task.owner, kind: "optional" },
            { title: "Started", cell: task => time(task.started), sort: task => task.started },
            { title: "Duration", cell: taskDuration, kind: "optional" },
            { title: "Actions", cell: task => cancelButton(task, id), kind: "actions" },
        ],
    });
}
