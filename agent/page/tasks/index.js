/* The tasks and the audit log of all nodes. */

import { nodes, overview } from "../core/cluster.js";
import { h } from "../core/dom.js";
import { time } from "../core/format.js";
import { setOptions } from "../core/router.js";
import { query } from "../core/store.js";
import { card, failure, header, label, levelName, quiet, spinner, tabs } from "../widgets/basic.js";
import { textInput } from "../widgets/fields.js";
import { table } from "../widgets/table.js";
import { listTasks, taskTable } from "./list.js";
import { taskView } from "./task.js";

const LAST_TASKS = 50;
const LAST_EVENTS = 500;
const EVENT_COLORS = { done: "green", over: "green", failed: "red", danger: "red", warning: "orange" };

/* A searchable list. textOf(row) is the text in which each word of the search must occur. */
function searchCard({ id, rows, loading, silent, limit, textOf, search = "" }, draw) {
    const words = search.toLowerCase().split(/\s+/).filter(Boolean);
    const matching = rows.filter(row => words.every(word => textOf(row).toLowerCase().includes(word)));
    return card({ id },
                h("div", { id: `${id}-filters`, class: "slipway-row slipway-toolbar" }, textInput(
                    search, text => setOptions({ search: text }),
                    { id: "filter-search", type: "search", placeholder: "Search", "aria-label": "Search" })),
                silent.length > 0 && failure(`The entries of ${silent.join(", ")} cannot be loaded.`, "warning"),
                loading ? spinner() : draw(matching), quiet(limit));
}

function tasksTab({ search }) {
    const { tasks, loading, silent } = listTasks(LAST_TASKS);
    return searchCard({
        id: "tasks", rows: tasks, loading, silent, search,
        limit: `The last ${LAST_TASKS} tasks of each node are listed. For all, run: slipway task list --last 0`,
        textOf: task => `${task.description} ${task.state} ${task.node} ${task.owner}`,
    }, rows => taskTable("task-table", rows, search ? "No task matches the search" : "There are no tasks"));
}

function listEvents() {
    const request = { last: LAST_EVENTS };
    const answers = nodes().map(({ name }) => ({ name, ...query("events.here", request, { node: name, seconds: 30 }) }));
    return {
        rows: answers.flatMap(({ name, value }) => (value ?? []).map(event => ({ ...event, node: name }))),
        loading: overview().loading || answers.every(answer => answer.loading),
        silent: answers.filter(answer => answer.error).map(answer => answer.name),
    };
}

function auditTab({ search }) {
    return searchCard({
        id: "history", ...listEvents(), search,
        limit: `The last ${LAST_EVENTS} commands and alerts of each node are listed. For 90 days, run: slipway events`,
        textOf: event => `${event.what} ${levelName(event.kind)} ${event.node} ${event.who}`,
    }, rows => table({
        id: "event-table", label: "Audit log", rows, sort: "Time", descending: true,
        empty: search ? "No entry matches the search" : "The audit log is empty",
        columns: [
            { title: "Time", cell: event => h("span", { class: "slipway-nowrap" }, time(event.time)), sort: event => event.time },
            { title: "Event", cell: event => h("span", { class: "slipway-lines" }, event.what) },
            { title: "Status", cell: event => label(EVENT_COLORS[event.kind] ?? "blue", levelName(event.kind)), sort: event => event.kind },
            { title: "User", cell: event => event.who || null, sort: event => event.who },
            { title: "Node", cell: event => event.node, sort: event => event.node },
        ],
    }));
}

export function view([name], options) {
    if (name && !["list", "audit"].includes(name))
        return taskView(name);
    return [
        header({ title: "Tasks and audit log" }),
        tabs(["tasks"], name, [
            { id: "list", title: "Tasks", render: () => tasksTab(options) },
            { id: "audit", title: "Audit log", render: () => auditTab(options) },
        ]),
    ];
}
