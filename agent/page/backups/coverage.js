/* The age of each guest's last backup. Guests that no job protects come first. */

import { actionColumn, adminButton, formItem } from "../cluster/controls.js";
import { findGuest, guests, nodes } from "../core/cluster.js";
import { count, duration } from "../core/format.js";
import { query } from "../core/store.js";
import { backupForm } from "../guest/backups.js";
import { offerOf } from "../guest/fields.js";
import { alert, card, failure, label, link, spinner } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { backupJobForm, listChoices, queryJobs } from "./jobs.js";

/** @typedef {Omit<GuestBackupStatus, "kind"> & { kind: string, name: string, node: string, isOptional: boolean }} Row */

/** @param {string} guest
 * @param {Result<"backup.schedule.list">} jobs
 * @returns {Form} */
export const addToJobForm = (guest, jobs) => ({
    title: `Add ${guest} to a backup job`, submit: "Add", success: `Added ${guest} to the job`, operation: "backup.schedule", command: ["backup job set"],
    fields: [{ name: "name", label: "Job", type: "select", options: jobs.map(one => one.name), value: jobs[0]?.name, required: true }],
    request({ name }) {
        const { job } = jobs.filter(one => one.name === name)[0];
        return { name, calendar: job.on, target: job.to, keep: job.keep ?? undefined, guests: [...job.guests, guest] };
    },
});

/** @param {{ kind: string, name: string }} guest
 * @param {boolean} isOptional
 * @returns {Form} */
export const markOptionalForm = ({ kind, name }, isOptional) => ({
    title: isOptional ? `Mark ${name} as needing no backup?` : `Mark ${name} as needing a backup?`, submit: "Mark", success: `Saved ${name}`,
    text: isOptional ? `No alert will be raised although ${name} is in no backup job.` : `An alert will be raised while ${name} is in no backup job.`,
    operation: kind === "vm" ? "vm.set" : "container.set", request: { name, backup_optional: isOptional },
});

/** @param {Row} row */
function describeJobs({ schedules, isOptional }) {
    return schedules.join(", ") || (isOptional ? "needs no backup" : label("orange", "in no job"));
}

/** @param {Row} row */
function describeAge({ schedules, age, late, very_late: veryLate }) {
    if (age === null)
        return schedules.length > 0 && label("orange", "never");
    return label(veryLate ? "red" : late ? "orange" : "green", `${duration(age)} ago`);
}

/** @param {Row} row */
function listItems(row) {
    const jobs = queryJobs().value?.filter(one => !row.schedules.includes(one.name) && one.job.guests.length > 0) ?? [];
    const canMark = !row.schedules.length && !findGuest(row.kind, row.name)?.template;
    return [
        formItem("run", "Back up now", () => backupForm(row, offerOf(row))), jobs.length > 0 && formItem("add", "Add to a job", () => addToJobForm(row.name, jobs)),
        canMark && formItem("mark", row.isOptional ? "Needs a backup" : "Needs no backup", () => markOptionalForm(row, !row.isOptional)),
    ];
}

export function coverageTab() {
    const answers = nodes().map(({ name }) => ({ node: name, ...query("backup.status", {}, { node: name, seconds: 60 }) }));
    const places = new Map(guests().map(guest => [guest.id, guest.node]));
    const optional = new Set(nodes().flatMap(({ name }) => query("backup.coverage", {}, { node: name, seconds: 60 }).value?.optional ?? []));
    /** @type {Row[]} */
    const rows = answers.flatMap(({ node, value }) => (value?.guests ?? []).map(
        row => ({ ...row, name: row.guest, node, kind: row.kind === "machine" ? "vm" : row.kind })))
            .map(row => ({ ...row, isOptional: optional.has(`${row.kind}-${row.name}`) }))
            // The previous node of a guest may not have been asked again yet.
            .filter(row => (places.get(`${row.kind}-${row.name}`) ?? row.node) === row.node);
    const unprotected = rows.filter(row => !row.schedules.length && !row.isOptional).length;
    /** @param {Row} row */
    const key = row => `coverage-${row.kind}-${row.name}`;
    return card(
        { id: "coverage", title: "Last backups", actions: adminButton("backup-jobs-add", "Add job", () => backupJobForm(listChoices)) },
        answers.map(({ node, error }) => error && failure(`The backups on ${node} are unknown: ${error.message}`, "warning")),
        unprotected > 0 && alert("warning", `${count(unprotected, "guest is", "guests are")} in no backup job`),
        table({
            id: "last-backups", label: "Last backups", rows, key, sort: "Jobs", below: row => failure(row.failure || row.error, "warning"),
            empty: answers.some(answer => answer.loading) ? spinner() : "There are no guests to back up.",
            columns: [
                { title: "Guest", cell: row => link(row.name, ["guests", row.kind, row.name, "backups"]), sort: row => row.name },
                { title: "Node", cell: row => row.node, sort: row => row.node },
                { title: "Jobs", cell: describeJobs, sort: row => `${row.schedules.length + Number(row.isOptional)} ${row.name}` },
                { title: "Last backup in a job's target", cell: describeAge, sort: row => row.age ?? Number.MAX_VALUE },
                actionColumn(key, row => row.name, listItems),
            ],
        }));
}
