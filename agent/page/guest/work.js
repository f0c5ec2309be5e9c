/* What is being done to a guest, and its earlier tasks. */

import { findWork } from "../core/activity.js";
import { h } from "../core/dom.js";
import { percent } from "../core/format.js";
import { cancelButton, listTasks, taskTable } from "../tasks/list.js";
import { buttons, card, failure, label, link, spinner } from "../widgets/basic.js";
import { progress } from "../widgets/form.js";

const LAST_TASKS = 50;

/** @param {Guest} guest */
export function workLabel(guest) {
    const work = findWork(guest);
    const { done = 0, total = 0 } = work?.task?.progress ?? {};
    return work && h("span", { id: `${guest.id}-work` }, label("blue", `${work.what}${total ? ` ${percent(done / total)}` : "…"}`));
}

/** @param {Guest} guest */
export function workCard(guest) {
    const task = findWork(guest)?.task;
    return task && card({ id: "work" }, progress(task.progress ?? { text: task.description }),
                        buttons(link("Show the task's log", ["tasks", task.id]), cancelButton(task, "work")));
}

/** @param {Guest} guest */
export function tasksTab(guest) {
    const { tasks, loading, silent } = listTasks(LAST_TASKS, { guest: guest.name });
    const running = findWork(guest)?.task;
    return card({ id: "guest-tasks", title: "Tasks" },
                silent.length > 0 && failure(`The tasks of ${silent.join(", ")} cannot be loaded.`, "warning"),
                loading ? spinner() : taskTable("task-table", [...tasks, ...running ? [running] : []], "No task has changed this guest."));
}
