/* The bar below every view, with the work that is running and the newest tasks. */

import { recentTasks } from "../core/activity.js";
import { h } from "../core/dom.js";
import { hasRole } from "../core/rights.js";
import { redraw } from "../core/store.js";
import { taskState, taskTable, taskTitle } from "../tasks/list.js";
import { button, icon, link } from "../widgets/basic.js";
import { listBackgroundWork, progress } from "../widgets/form.js";

const SHOWN_WORK = 2;
const SHOWN_TASKS = 15;
let isOpen = false;

function toggle() {
    isOpen = !isOpen;
    redraw();
}

/** @param {Child} title
 * @param {Message | null} message */
function workItem(title, message) {
    return h("div", { class: "slipway-work" }, title, message?.done ? progress(message) : h("span", { class: "slipway-spinner" }));
}

export function taskBar() {
    const tasks = recentTasks();
    const running = tasks.filter(task => task.state === "running");
    const work = [
        ...listBackgroundWork().map(({ title, message, cancel }) => workItem([title, message.total > 0 && button("Cancel", cancel)], message)),
        ...running.map(task => workItem(link(taskTitle(task), ["tasks", task.id]), task.progress)),
    ];
    const [last] = tasks;
    const idle = last && h("div", { class: "slipway-work" }, link(taskTitle(last), ["tasks", last.id]), taskState(last));
    const listed = [...new Set([...running, ...tasks.slice(0, SHOWN_TASKS)])];
    return h("footer", { id: "task-bar", class: "slipway-task-bar", "aria-label": "Tasks", hidden: !hasRole() },
             h("div", {},
               h("button", { id: "task-bar-toggle", type: "button", "aria-expanded": String(isOpen), onclick: toggle },
                 icon(isOpen ? "down" : "up"), work.length ? `Tasks: ${work.length} running` : "Tasks"),
               work.length ? work.slice(0, SHOWN_WORK) : idle),
             isOpen && h("section", { "aria-label": "Recent tasks", tabindex: 0 }, taskTable("recent", listed, "There are no tasks.")));
}
