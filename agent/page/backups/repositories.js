/* The backup repositories, and the backups in one of them. */

import { actionColumn, adminButton, formItem, nodeNames } from "../cluster/controls.js";
import { findGuest, nodes } from "../core/cluster.js";
import { bytes, time } from "../core/format.js";
import { query } from "../core/store.js";
import { listPools, newNameField, poolField, queryOffer, storageField } from "../guest/fields.js";
import { card, emptyState, failure, label, link, loaded, stack } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { deleteBackupForm, parseGuestKey } from "../storage/contents.js";
import { connectField } from "./copies.js";
import { browseFiles } from "./files.js";
import {
    PERIODS, addRepositoryForm, editRepositoryForm, maintainRepositoryForm, removeRepositoryForm, repairRepositoryForm, verifyRepositoryForm,
} from "./repository-forms.js";

export function queryRepositories() {
    return query("backup.repository.list", {}, { seconds: 15 });
}

/* In the following functions, `backup` is an item of storage.contents with its `node` and `storage`. */
export function editBackupForm({ node, storage, guest: key, name: when, ...backup }) {
    const { kind, name: guest } = parseGuestKey(key);
    return {
        title: `Edit the backup of ${guest}`, edit: true, success: "Saved the backup", operation: "backup.set", node,
        fields: [
            { name: "notes", label: "Notes", value: backup.label.notes },
            { name: "protected", label: "Protect it from retention and deletion", type: "checkbox", value: backup.protected },
        ],
        request: (_values, changed) => ({ guest, kind, target: storage, time: when, ...changed }),
    };
}

/* This also restores a guest that no longer exists. */
export function restoreBackupForm(backup, members, offerOn, pools, isTaken) {
    const { kind, name: guest } = parseGuestKey(backup.guest);
    const request = ({ node: _node, ...values }) => ({ guest, target: backup.storage, time: backup.name, ...values });
    return {
        title: `Restore ${guest}`, submit: "Restore", success: ({ name }) => `Restored ${name}`, operation: "backup.restore", node: ({ node = backup.node }) => node,
        text: `The backup of ${time(backup.created)} is restored, and is not started. Under another name, the guest gets new MAC addresses and is disconnected.`,
        fields: ({ node = backup.node }) => [
            { ...newNameField(), value: isTaken ? `${guest}-restored` : guest },
            members.length > 1 && { name: "node", label: "Node", type: "select", options: members, value: backup.node, required: true, half: true },
            storageField(offerOn(node), kind, { required: false, placeholder: "As in the backup", half: true }),
            poolField(pools()), isTaken && connectField,
        ],
        request,
    };
}

export function testBackupForm({ node, storage, guest: key, name: when, created }) {
    const { name: guest } = parseGuestKey(key);
    return {
        title: `Test the backup of ${guest}?`, submit: "Test", success: `The backup of ${guest} has booted`, operation: "backup.test", node,
        text: `The backup of ${time(created)} is restored on ${node} as a temporary copy, booted without a network, and deleted again.`,
        request: { guest, target: storage, time: when },
    };
}

export function describeBackup(backup) {
    return [backup.protected && [label("blue", "protected"), " "], backup.label.notes];
}

/* Each row also has the `title` of its target, and `isRepository`. */
export function backupsTable(rows, empty) {
    const key = backup => `backup-${backup.title.replaceAll(" ", "-")}-${backup.guest}-${backup.name}`;
    const guestOf = backup => parseGuestKey(backup.guest_now || backup.guest);
    const exists = backup => Boolean(findGuest(guestOf(backup).kind, guestOf(backup).name));
    // Only its own node reads a local storage.
    const readers = backup => nodes().filter(one => one.online && (backup.title === backup.storage || one.name === backup.node)).map(one => one.name);
    return table({
        id: "backups", label: "Backups", rows, key, sort: "Time", descending: true, empty,
        columns: [
            {
                title: "Guest", sort: backup => guestOf(backup).name,
                cell: backup => exists(backup) ? link(guestOf(backup).name, ["guests", guestOf(backup).kind, guestOf(backup).name, "backups"]) : guestOf(backup).name,
            },
            { title: "Time", cell: backup => time(backup.created), sort: backup => backup.created },
            { title: "Target", cell: backup => backup.title, sort: backup => backup.title },
            { title: "Size", cell: backup => bytes(backup.size_bytes), sort: backup => backup.size_bytes },
            { title: "Notes", cell: describeBackup },
            actionColumn(key, backup => `the backup of ${guestOf(backup).name} from ${time(backup.created)}`, backup => [
                formItem("restore", "Restore", () => restoreBackupForm(backup, readers(backup), on => queryOffer(on).value, listPools, exists(backup))),
                backup.isRepository && formItem("files", "Single files", () => browseFiles(parseGuestKey(backup.guest).name, backup)),
                backup.isRepository && formItem("test", "Test restore", () => testBackupForm(backup)),
                backup.isRepository && formItem("edit", "Edit", () => editBackupForm(backup)),
                !backup.protected && formItem("delete", "Delete", () => deleteBackupForm(backup, backup), true),
            ]),
        ],
    });
}

function backupsCard({ name: storage, node }) {
    const contents = query("storage.contents", { storage, kinds: ["backup"] }, { node, seconds: 60 });
    return card({ id: "repository-backups", title: `Backups in ${storage}` }, loaded(contents, items => backupsTable(
        items.map(item => ({ ...item, node, storage, title: storage, isRepository: true })), "The repository has no backups.")));
}

function testsCard({ tests, settings }) {
    const rows = Object.entries(tests).map(([guest, test]) => ({ guest, ...test }));
    return card({ id: "repository-tests", title: "Restore tests" }, table({
        id: "restore-tests", label: "The last restore test of each guest", rows, key: row => `restore-test-${row.guest}`, sort: "Tested", descending: true,
        empty: "No backup in this repository has been tested.",
        columns: [
            { title: "Guest", cell: row => row.guest, sort: row => row.guest },
            { title: "Tested", cell: row => time(row.time), sort: row => row.time },
            { title: "Backup", kind: "optional", cell: row => row.backup },
            { title: "Scheduled", kind: "optional", cell: row => settings.test_vms.includes(row.guest) ? "yes" : "no" },
            { title: "Result", cell: row => row.error ? [label("red", "failed"), " ", row.error] : label("green", "passed") },
        ],
    }));
}

function describeRetention({ settings }) {
    const counts = PERIODS.filter(period => settings[`keep_${period}`]).map(period => `${settings[`keep_${period}`]} ${period}`);
    return settings.append_only ? "append-only" : counts.join(", ") || "all";
}

function describeVerification({ state }) {
    if (state.damage)
        return label("red", "damaged");
    return state.verified ? time(state.verified) : "never";
}

function describeFailure({ state, failure: reason, scheduled_tests: tests }) {
    const failedTests = Object.entries(tests).filter(([, test]) => test.error).map(([vm, test]) => `The restore test of ${vm} has failed: ${test.error}`);
    return state.damage ? failure(state.damage) : failure([reason && `The maintenance has failed: ${reason}`, ...failedTests].filter(Boolean).join("\n"), "warning");
}

function repositoriesCard(rows, shown) {
    const key = row => `repository-${row.name}`;
    const choices = row => ({
        members: nodeNames([row?.settings.maintenance_node].filter(Boolean)), others: rows.filter(other => other !== row).map(other => other.name),
    });
    const actions = adminButton("repositories-add", "Add repository", () => addRepositoryForm(choices()));
    return card({ title: "Backup repositories", actions }, table({
        id: "repositories", label: "Backup repositories", rows: shown, key,
        empty: "There are no repositories. A repository stores backups incrementally, deduplicated and encrypted.",
        below: describeFailure,
        columns: [
            { title: "Name", cell: row => link(row.name, ["backups", "repositories", row.name]) },
            { title: "Location", cell: row => row.settings.location },
            { title: "Retention", cell: describeRetention },
            { title: "Off-site copy", kind: "optional", cell: row => row.settings.copy_to },
            { title: "Last verified", cell: describeVerification },
            actionColumn(key, row => row.name, row => [
                formItem("verify", "Verify", () => verifyRepositoryForm(row)),
                formItem("maintain", "Run maintenance", () => maintainRepositoryForm(row)),
                row.state.damage && !row.settings.append_only && formItem("repair", "Repair", () => repairRepositoryForm(row)),
                formItem("edit", "Edit", () => editRepositoryForm(row, choices(row))),
                formItem("remove", "Remove", () => removeRepositoryForm(row), true),
            ]),
        ],
    }));
}

export function repositoriesTab(name) {
    return loaded(queryRepositories(), rows => {
        const chosen = rows.find(row => row.name === name);
        if (name && !chosen)
            return emptyState(`There is no repository ${name}`, "", link("Show all repositories", ["backups", "repositories"]));
        return stack(repositoriesCard(rows, chosen ? [chosen] : rows), chosen && backupsCard(chosen), chosen && testsCard(chosen));
    });
}
