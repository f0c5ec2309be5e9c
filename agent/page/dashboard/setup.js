/* Leads the administrator of a new cluster through what it still lacks. */

import { clusterPart, overview } from "../core/cluster.js";
import { h } from "../core/dom.js";
import { may } from "../core/rights.js";
import { goAndClick } from "../core/router.js";
import { query, redraw } from "../core/store.js";
import { isShared } from "../storage/kinds.js";
import { listStorages } from "../storage/list.js";
import { button, buttons, card, icon, quiet } from "../widgets/basic.js";

const HIDDEN = "slipway:setup-hidden";

/** `isDone` is undefined until it is known. Each action has its text, the path of its view, and the ID of its button there.
 * @returns {{ id: string, title: string, text: string, isDone?: boolean, actions: [string, string[], string][] }[]} */
function listSetupSteps() {
    const jobs = query("backup.schedule.list", {}, { seconds: 15 }).value;
    const alerts = query("alerts.show", {}, { seconds: 15 }).value?.settings;
    /** @type {{ kind: string }[]} */
    const storages = listStorages();
    /** @type {ReturnType<typeof listSetupSteps>} */
    const steps = [
        {
            id: "storage", title: "Shared storage", text: "Guests can fail over only if another node reaches their disks.",
            isDone: storages.some(({ kind }) => isShared(kind)) || clusterPart("replicas")?.jobs.length > 0,
            actions: [["Set up Ceph", ["storage", "ceph"], "ceph-init"], ["Add a storage", ["storage", "storages"], "storages-add"]],
        },
        {
            id: "ha", title: "High availability", text: "With HA, the guests of a failed node start on another.",
            isDone: clusterPart("ha")?.enabled, actions: [["Enable HA", ["cluster", "ha"], "ha-enable"]],
        },
        {
            id: "backups", title: "Backups", text: "A job backs up all guests, also future ones.",
            isDone: jobs && jobs.length > 0, actions: [["Add a backup job", ["backups", "jobs"], "backup-jobs-add"]],
        },
        {
            id: "notifications", title: "Notifications", text: "Without email or a webhook, a failure shows only on this page.",
            isDone: alerts && Boolean(alerts.mail.some((/** @type {string} */ address) => address.includes("@")) || alerts.webhook), actions: [["Set up notifications", ["cluster", "alerts"], "alerts-edit"]],
        },
    ];
    return overview().value?.alone ? steps.slice(2) : steps;
}

function hide() {
    localStorage.setItem(HIDDEN, "yes");
    redraw();
}

export function setupCard() {
    const steps = may("administrator") && !localStorage.getItem(HIDDEN) ? listSetupSteps() : [];
    if (steps.every(step => step.isDone !== false))
        return null;
    const title = `Finish the setup: ${steps.filter(step => step.isDone).length} of ${steps.length} steps are done`;
    return card({ id: "setup", title, actions: button("Hide", hide, { kind: "link", id: "setup-hide" }) }, h(
        "ol", { class: "slipway-steps slipway-stack" }, steps.map(({ id, title: name, text, isDone, actions }) => h(
            "li", { id: `setup-${id}` }, icon(isDone ? "success" : "info"), h("div", {}, h("strong", {}, name), quiet(isDone ? "Done" : text)),
            !isDone && buttons(actions.map(([words, path, target]) => button(words, () => goAndClick(path, target), { id: `setup-${target}` })))))));
}
