/* The backup jobs, with their last results. */

import { actionColumn, adminButton, formItem, guestNames, nameField } from "../cluster/controls.js";
import { count, time } from "../core/format.js";
import { query } from "../core/store.js";
import { holdsFiles, isShared } from "../storage/kinds.js";
import { listStorages } from "../storage/list.js";
import { card, failure, label, loaded } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { queryRepositories } from "./repositories.js";

const CALENDARS = ["daily", "weekly", "hourly", "02:30", "Mon..Fri 22:00", "Sat 03:00"];
const KEEP_ALL = 999999999;
const RESULT_COLORS = { ok: "green", failed: "red" };

export function queryJobs() {
    return query("backup.schedule.list", {}, { seconds: 15 });
}

function listTargets() {
    const usable = listStorages().filter(one => holdsFiles(one.kind)).sort((one, other) => isShared(other.kind) - isShared(one.kind));
    return [...new Set(usable.map(one => one.name))];
}

/* The operation replaces the whole job, so an edit sends the unchanged settings too. `schedule` is undefined for a new
 * job. */
export function backupJobForm(choices, schedule) {
    const job = schedule?.job;
    return {
        title: job ? `Edit backup job ${schedule.name}` : "Add a backup job", edit: Boolean(job), success: "Saved the backup job",
        operation: "backup.schedule",
        fields: ({ all, target }, { guests, targets, repositories, taken } = choices()) => [
            !job && nameField(taken),
            {
                name: "calendar", label: "Schedule", value: job?.on ?? "daily", options: CALENDARS, required: true,
                help: "A systemd calendar event, such as daily (at midnight) or Sat 03:00.",
            },
            {
                name: "target", label: "Backup target", value: job?.to ?? repositories[0] ?? targets[0], options: [...repositories, ...targets], required: true, help: "A repository, a storage, or the path of a directory. Only a repository is encrypted, and holds the settings without a backup certificate.",
            },
            {
                name: "keep", label: "Backups to keep per guest", type: "number", min: 1, value: job?.keep ?? undefined,
                placeholder: repositories.includes(target) ? "As in the repository" : "7", help: "Only this job's own backups count.",
            },
            { name: "all", label: "Back up all guests, also future ones", type: "checkbox", value: !job?.guests.length },
            all === false && { name: "guests", label: "Guests", type: "checkboxes", options: guests, value: job?.guests, required: true },
        ],
        danger: ({ keep, target }, left = keep ?? (choices().repositories.includes(target) ? null : 7)) =>
            job && left && left < (job.keep ?? Infinity) && `The next run will delete all but this job's newest ${count(left, "backup")} of each guest.`,
        request: ({ all: _all, ...values }) => ({ name: schedule?.name, ...values }),
        command: ({ guests: chosen }) => [`backup job ${job ? "set" : "create"}`, { all: !chosen?.length }],
    };
}

export const runBackupJobForm = ({ name, job: { to, keep, guests, nodes } }) => ({
    title: `Run backup job ${name}?`, submit: "Run now", success: `Finished backup job ${name}`, operation: "backup.job.run", request: { name },
    text: `This backs up ${guests.join(", ") || "all guests"}${nodes.length ? ` on ${nodes.join(", ")}` : ""} to ${to}.` +
        (keep && keep < KEEP_ALL ? ` Afterwards, all but this job's newest ${count(keep, "backup")} of each guest are deleted.` : ""),
});

function describeRetention({ keep }) {
    if (!keep)
        return "as in the repository";
    return keep < KEEP_ALL ? count(keep, "backup") : "all";
}

export const removeBackupJobForm = ({ name }) => ({
    title: `Delete backup job ${name}?`, danger: `The job ${name} will make no more backups. Its existing backups are kept.`, submit: "Delete",
    success: `Deleted backup job ${name}`, operation: "backup.schedule.remove", request: { name }, command: ["backup job delete"],
});

/* What a job's form offers. kept: guests that stay in it although they no longer exist. */
export function listChoices(kept = []) {
    const namesOf = state => state.value?.map(row => row.name) ?? [];
    return { guests: guestNames(kept), targets: listTargets(), repositories: namesOf(queryRepositories()), taken: namesOf(queryJobs()) };
}

function describeResult(status) {
    if (status && Object.values(status.problems).includes("no backup") && status.result !== "failed")
        return label("orange", "some guests have no backup yet");
    // The result comes from the target's backups, which may be older than the job.
    const word = status?.result === "ok" ? "up to date" : status?.result;
    return status && [label(RESULT_COLORS[status.result] ?? "orange", word), status.last_backup > 0 && ` newest backup: ${time(status.last_backup)}`];
}

function jobsCard(rows) {
    const key = schedule => `backup-job-${schedule.name}`;
    // This reads every target, so the jobs do not wait for it.
    const statusOf = row => query("backup.job.list", {}, { seconds: 60 }).value?.find(one => one.name === row.name);
    const listProblems = row => Object.entries(statusOf(row)?.problems ?? {}).filter(([, text]) => text !== "no backup").map(pair => pair.join(": "));
    return card({ id: "backup", title: "Backup jobs", actions: adminButton("backup-jobs-add", "Add job", () => backupJobForm(listChoices)) }, table({
        id: "backup-jobs", label: "Backup jobs", rows, key, empty: "There are no backup jobs.",
        below: row => listProblems(row).length > 0 && failure({ message: "Some backups are missing", hint: listProblems(row).slice(0, 10).join("\n") }, "warning"),
        columns: [
            { title: "Name", cell: row => row.name },
            { title: "Schedule", cell: row => row.job.on },
            { title: "Last result", cell: row => describeResult(statusOf(row)) },
            { title: "Next run", kind: "optional", cell: row => row.next_run ? time(row.next_run) : "never" },
            { title: "Target", cell: row => row.job.to },
            { title: "Retention", kind: "optional", cell: row => describeRetention(row.job) },
            { title: "Guests", cell: row => (row.job.guests.join(", ") || "all") + (row.job.nodes.length ? ` on ${row.job.nodes.join(", ")}` : "") },
            actionColumn(key, row => row.name, row => [
                formItem("run", "Run now", () => runBackupJobForm(row)),
                formItem("edit", "Edit", () => backupJobForm(() => listChoices(row.job.guests), row)),
                formItem("delete", "Delete", () => removeBackupJobForm(row), true),
            ]),
        ],
    }));
}

export function jobsTab() {
    return loaded(queryJobs(), jobsCard);
}
