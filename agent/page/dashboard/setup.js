/* Leads the administrator of a new cluster through what it still lacks. */

import { setUpBackupsForm } from "../backups/repository-forms.js";
import { clusterPart, overview } from "../core/cluster.js";
import { h } from "../core/dom.js";
import { may } from "../core/rights.js";
import { goAndClick } from "../core/router.js";
import { query, redraw } from "../core/store.js";
import { holdsFiles, isShared } from "../storage/kinds.js";
import { listStorages } from "../storage/list.js";
import { button, buttons, card, icon, quiet } from "../widgets/basic.js";
import { openForm } from "../widgets/form.js";

const HIDDEN = "slipway:setup-hidden";

/** A button that opens a view, and presses a button there.
 * @param {string} text
 * @param {string[]} path
 * @param {string} target */
function leadTo(text, path, target) {
    return button(text, () => goAndClick(path, target), { id: `setup-${target}` });
}

/** @param {{ name: string, kind: string }[]} storages */
function backupButton(storages) {
    const repositories = query("backup.repository.list", {}, { seconds: 15 }).value;
    if (repositories?.length)
        return leadTo("Add a backup job", ["backups", "jobs"], "backup-jobs-add");
    const shared = storages.find(({ kind }) => isShared(kind) && holdsFiles(kind));
    return repositories && button("Set up backups", () => openForm(setUpBackupsForm(shared?.name)), { id: "setup-backups-add" });
}

/** `isDone` is undefined until it is known.
 * @returns {{ id: string, title: string, text: string, isDone?: boolean, actions: ReturnType<typeof backupButton>[] }[]} */
function listSetupSteps() {
    const jobs = query("backup.schedule.list", {}, { seconds: 15 }).value;
    const alerts = query("alerts.show", {}, { seconds: 15 }).value?.settings;
    /** @type {{ name: string, kind: string }[]} */
    const storages = listStorages();
    /** @type {ReturnType<typeof listSetupSteps>} */
    const steps = [
        {
            id: "storage", title: "Shared storage", text: "Guests can fail over only if another node reaches their disks.",
            isDone: storages.some(({ kind }) => isShared(kind)) || clusterPart("replicas")?.jobs.length > 0,
            actions: [leadTo("Set up Ceph", ["storage", "ceph"], "ceph-init"), leadTo("Add a storage", ["storage", "storages"], "storages-add")],
        },
        {
            id: "ha", title: "High availability", text: "With HA, the guests of a failed node start on another.",
            isDone: clusterPart("ha")?.enabled, actions: [leadTo("Enable HA", ["cluster", "ha"], "ha-enable")],
        },
        {
            id: "backups", title: "Backups", text: "A job backs up the settings and all guests, also future ones, to an encrypted repository.",
            isDone: jobs && jobs.length > 0, actions: [backupButton(storages)],
        },
        {
            id: "notifications", title: "Notifications", text: "Without email or a webhook, a failure shows only on this page.",
            isDone: alerts && Boolean(alerts.mail.some((/** @type {string} */ address) => address.includes("@")) || alerts.webhook), actions: [leadTo("Set up notifications", ["cluster", "alerts"], "alerts-edit")],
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
            !isDone && buttons(actions)))));
}
