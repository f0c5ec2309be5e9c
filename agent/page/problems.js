/* The current problems, each with its suggested action. */

import { h } from "./dom.js";
import { alert, card } from "./parts.js";

export function problems(overview) {
    const list = overview.problems.map(problem => h("li", {}, alert(
        problem.level, problem.what,
        problem.since && h("p", {}, `Since ${new Date(problem.since * 1000).toLocaleString("en-GB")}`),
        problem.todo && h("p", {}, "Action: ", h("code", {}, problem.todo)))));
    return card("problems", "Alerts", true,
                list.length
                    ? h("ul", { class: "slipway-problems", role: "list" }, list)
                    : alert("success", "No problems found"));
}
