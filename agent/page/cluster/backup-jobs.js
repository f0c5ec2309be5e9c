/* Backup schedules, and the age of each guest's last backup. */

import { nodes } from "../core/cluster.js";
import { count, duration, time } from "../core/format.js";
import { query } from "../core/store.js";
import { KEEP_ALL } from "../guest/backups.js";
import { KINDS, holdsFiles } from "../storage/kinds.js";
import { listStorages } from "../storage/list.js";
import { queryRepositories } from "../storage/repositories.js";
import { card, failure, label, link, loaded } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { actionColumn, adminButton, formItem, guestNames, nameField } from "./controls.js";

const CALENDARS = ["daily", "weekly", "hourly", "02:30", "Mon..Fri 22:00", "Sat 03:00"];

function listTargets() {
    return [...new Set(listStorages().filter(one => KINDS[one.kind] && holdsFiles(one.kind)).map(one => one.name))];
}

/* The operation replaces the whole job, so an edit sends the unchanged settings too. `schedule` is undefined for a new
 * job. */
export function backupJobForm({ guests, targets, repositories, taken }, schedule) {
    const job = schedule?.job;
    return {
        title: job ? `Edit backup job ${schedule.name}` : "Add a backup job", edit: Boolean(job), success: "Saved the backup job",
        operation: "backup.schedule",
        fields: ({ all, target }) => [
            !job && nameField(taken),
            {
                name: "calendar", label: "Schedule", value: job?.on ?? "daily", options: CALENDARS, required: true,
                help: "A systemd calendar event, such as daily or Sat 03:00.",
            },
            {
                name: "target", label: "Backup target", value: job?.to ?? repositories[0] ?? targets[0], options: [...repositories, ...targets], required: true, help: "A repository, a storage, or the path of a directory.",
            },
            !repositories.includes(target) && { name: "keep", label: "Backups to keep per guest", type: "number", min: 1, value: job?.keep ?? 7, required: true },
            { name: "all", label: "Back up all guests, also future ones", type: "checkbox", value: !job?.guests.length },
            all === false && { name: "guests", label: "Guests", type: "checkboxes", options: guests, value: job?.guests, required: true },
        ],
        danger: ({ keep }) => job && keep < job.keep && `The next run will delete all but the newest ${count(keep, "backup")} of each guest.`,
        request: ({ all: _all, ...values }) => ({ name: schedule?.name, keep: values.target === job?.to && job.keep === KEEP_ALL ? KEEP_ALL : undefined, ...values }),
        command: ({ guests: chosen }) => [`backup job ${job ? "set" : "create"}`, { all: !chosen?.length }],
    };
}

export function runBackupJobForm({ name, job: { to: target, keep, guests } }, members, repositories = []) {
    const step = (request, node) => ({
        operation: "backup.run", node, request: { target, keep, ...request },
    });
    return {
        title: `Run backup job ${name}?`, submit: "Run now", success: `Finished backup job ${name}`,
        text: `This backs up ${guests.join(", ") || `all guests on ${members.join(", ")}`} to ${target}. ` +
            (repositories.includes(target) ? "" : `Afterwards, it deletes all but the newest ${count(keep, "backup")} of each guest.`),
        steps: () => guests.length ? [step({ guests })] : members.map(node => step({ all: true }, node)),
    };
}

export const removeBackupJobForm = ({ name }) => ({
    title: `Delete backup job ${name}?`, danger: `The job ${name} will make no more backups. Its existing backups are kept.`, submit: "Delete",
    success: `Deleted backup job ${name}`, operation: "backup.schedule.remove", request: { name }, command: ["backup job delete"],
});

function jobsCard(rows) {
    const key = schedule => `backup-job-${schedule.name}`;
    const repositories = queryRepositories().value?.map(row => row.name) ?? [];
    const choices = kept => ({ guests: guestNames(kept), targets: listTargets(), repositories, taken: rows.map(row => row.name) });
    const online = () => nodes().filter(node => node.online).map(node => node.name);
    return card({ id: "backup", title: "Backup jobs", actions: adminButton("backup-jobs-add", "Add job", () => backupJobForm(choices())) }, table({
        id: "backup-jobs", label: "Backup jobs", rows, key, empty: "There are no backup jobs.",
        columns: [
            { title: "Name", cell: row => row.name },
            { title: "Schedule", cell: row => row.job.on },
            { title: "Next run", cell: row => row.next_run ? time(row.next_run) : "never" },
            { title: "Target", cell: row => row.job.to },
            { title: "Retention", cell: row => repositories.includes(row.job.to) ? "as in the repository" : count(row.job.keep, "backup") },
            { title: "Guests", cell: row => row.job.guests.join(", ") || "all" },
            actionColumn(key, row => row.name, row => [
                formItem("run", "Run now", () => runBackupJobForm(row, online(), repositories)),
                formItem("edit", "Edit", () => backupJobForm(choices(row.job.guests), row)),
                formItem("delete", "Delete", () => removeBackupJobForm(row), true),
            ]),
        ],
    }));
}

function lastBackup({ schedules, age, late, very_late: veryLate }) {
    if (age === null)
        return schedules.length ? label("orange", "never") : "";
    return label(veryLate ? "red" : late ? "orange" : "green", `${duration(age)} ago`);
}

function coverageCard() {
    const reports = nodes().map(node => [node.name, node.report.parts.backups]);
    const rows = reports.flatMap(([node, part]) => (part?.value?.guests ?? []).map(row => ({ ...row, node, kind: row.kind === "machine" ? "vm" : row.kind })));
    return card({ id: "coverage", title: "Last backups" }, reports.map(([node, part]) => failure(part?.error ? `on ${node}: ${part.error}` : null, "warning")), table({
        id: "last-backups", label: "Last backups", rows, sort: "Guest", empty: "There are no guests to back up.",
        below: row => failure(row.failure || row.error, "warning"),
        columns: [
            { title: "Guest", cell: row => link(row.guest, ["guests", row.kind, row.guest]), sort: row => row.guest },
            { title: "Node", cell: row => row.node, sort: row => row.node },
            { title: "Jobs", cell: row => row.schedules.join(", ") || label("orange", "none"), sort: row => row.schedules.join() },
            { title: "Last backup", cell: lastBackup, sort: row => row.age ?? Number.MAX_VALUE },
        ],
    }));
}

export function backupJobsTab() {
    return [loaded(query("backup.schedule.list", {}, { seconds: 15 }), jobsCard), coverageCard()];
}
