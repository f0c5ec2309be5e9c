/* The current problems, grouped by cause, each with its remedy. */

import { h } from "../core/dom.js";
import { count, time } from "../core/format.js";
import { capitalize, explain } from "../core/hints.js";
import { card, details, icon, levelName, quiet } from "../widgets/basic.js";

const LISTED = 20;
/* Patterns for a problem's name without its node, and the cause that such problems share. */
const CAUSES = [
    [/^(machine|vm|container)\/.+\/backup$/, "Guests have no recent backup"],
    [/^(machine|vm|container)\/.+\/ha$/, "HA-managed guests have failed"],
    [/^replica\/.+\/newer$/, "Guests have started from a replica"],
    [/^replica\//, "Replication jobs have failed or are overdue"],
    [/^cluster\/advice$/, "Recommendations for the cluster"],
    [/^ceph\/OSD_OUT\//, "Disks of Ceph are down and hold no data"],
    [/^ceph\/NODE\//, "Nodes could not set up their part of Ceph"],
    [/^member$/, "Nodes are not online"],
    [/^fenced$/, "Nodes were fenced"],
    [/^link\//, "Cluster links are down"],
    [/^maintenance$/, "Nodes are in maintenance mode"],
    [/^unscheduled$/, "Guests are in no backup schedule"],
    [/^unapplied$/, "Nodes have not applied a part of the configuration"],
    [/^upgrade$/, "Nodes have not finished the upgrade"],
    [/^agent/, "Nodes have unfinished setup steps"],
    [/^(storage\/.+\/(space|metadata)$|space\/)/, "Storage is running out of space"],
    [/^storage\//, "Storages are not connected"],
    [/^disk\//, "Disks have problems"],
    [/^memory\/limit\//, "Guests have reached their memory limit"],
    [/^restarts\//, "Guests were restarted repeatedly"],
    [/^copy\//, "Copies of guest definitions need attention"],
    [/^clock/, "Clocks are not synchronized"],
    [/^certificate/, "Certificates expire soon"],
    [/^updates$/, "Security updates are pending"],
    [/^restart$/, "Nodes need a reboot"],
];

function withoutPrefix(text, prefix) {
    return text.startsWith(prefix) ? text.slice(prefix.length) : text;
}

/* Returns [{ title, problems }]. Like the problems, the groups begin with the most severe one. */
export function groupProblems(problems) {
    const groups = new Map();
    for (const problem of problems) {
        const name = withoutPrefix(problem.name, `${problem.node}/`);
        const cause = CAUSES.find(([pattern]) => pattern.test(name))?.[1];
        const key = cause ?? (name || problem.what);
        if (!groups.has(key))
            groups.set(key, { key, title: cause ?? capitalize(withoutPrefix(problem.what, `${problem.node}: `)), problems: [] });
        groups.get(key).problems.push(problem);
    }
    return [...groups.values()];
}

function remedy(todo) {
    return todo ? quiet("Action: ", explain("", todo)) : null;
}

function drawProblem({ what, since, todo }, hasRemedy = true) {
    return h("div", {},
             h("p", { class: "slipway-clamp" }, what, since ? h("span", { class: "slipway-quiet" }, ` (since ${time(since)})`) : null),
             hasRemedy && remedy(todo));
}

function drawGroup({ key, title, problems }) {
    const [{ level, todo }] = problems;
    const isShared = problems.every(problem => problem.todo === todo);
    const group = () => h("div", {},
                          details(`cause-${key}`, `${title} (${problems.length})`,
                                  problems.slice(0, LISTED).map(problem => drawProblem(problem, !isShared)),
                                  problems.length > LISTED && quiet(
                                      `${count(problems.length - LISTED, "more alert")}. To list all, run: slipway problems`)),
                          isShared && remedy(todo));
    return h("li", {}, h("span", {}, icon(level), h("span", { class: "pf-v6-screen-reader" }, `${levelName(level)}: `)),
             problems.length === 1 ? drawProblem(problems[0]) : group());
}

export function alertsCard(groups) {
    return card({ id: "problems", title: "Alerts", wide: true },
                groups.length ? h("ul", { class: "slipway-alerts" }, groups.map(drawGroup)) : quiet("There are no alerts."));
}
