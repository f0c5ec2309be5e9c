/* One task, with its progress and log. */

import { time } from "../core/format.js";
import { followTask } from "../core/service.js";
import { query, subscribe } from "../core/store.js";
import { card, codeBlock, facts, failure, header, loaded, quiet } from "../widgets/basic.js";
import { progress } from "../widgets/form.js";
import { cancelButton, taskDuration, taskState, taskTitle } from "./list.js";

const SHOWN_LINES = 2000;

/* The value is { lines, ended }; ended is the task's final record. */
function followLog(id) {
    return subscribe(`task log ${id}`, async (publish, signal) => {
        const lines = [];
        const onMessage = ({ kind, text }) => {
            if (kind !== "progress")
                lines.push(kind === "warning" ? `Warning: ${text}` : text);
            publish({ lines });
        };
        publish({ lines, ended: await followTask(id, { onMessage, signal }) });
    });
}

function logCard(id, lines) {
    return card({ title: "Log" },
                lines.length > SHOWN_LINES && quiet(`These are the last ${SHOWN_LINES} lines. For all, run: slipway task log ${id}`),
                lines.length ? codeBlock(lines.slice(-SHOWN_LINES).join("\n"), "task-log") : quiet("The log is empty."));
}

export function taskView(id) {
    const log = followLog(id).value;
    const state = log?.ended ? { value: log.ended } : query("task.show", { id }, { seconds: 2 });
    const { value } = state;
    return [
        header({
            title: value ? taskTitle(value) : id, parent: ["Tasks", ["tasks"]],
            status: value && taskState(value), actions: value && cancelButton(value),
        }),
        loaded(state, task => [
            card({ id: "task" }, failure(task.error), task.state === "running" && task.progress && progress(task.progress), facts([
                ["Request", task.description], ["ID", task.id], ["Node", task.node],
                ["User", `${task.owner || "timer"}${task.token && ` (API token ${task.token})`}`],
                ["Started", time(task.started)], ["Duration", taskDuration(task) ?? "unknown"],
            ])),
            logCard(id, log?.lines ?? []),
        ]),
    ];
}
