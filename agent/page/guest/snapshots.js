/* A guest's snapshots. */

import { formItem, nameField } from "../cluster/controls.js";
import { time } from "../core/format.js";
import { query } from "../core/store.js";
import { buttons, card, label, loaded } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { formButton, guestStep, isActive, menuColumn, onOwnNode } from "./controls.js";

export const snapshotForm = (guest, taken) => ({
    title: `Take a snapshot of ${guest.name}`, submit: "Take snapshot", success: "Took the snapshot", operation: `${guest.kind}.snapshot.create`,
    fields: [
        nameField(taken, {
            name: "snapshot", value: `snapshot-${new Date().toISOString().slice(0, 16).replace(/\D/g, "")}`, help: "Letters, digits, hyphens and underscores.",
        }),
        { name: "description", label: "Description" },
        guest.kind === "vm" && isActive(guest) && { name: "memory", label: "Include the RAM", type: "checkbox", help: "After a rollback, the VM then continues instead of booting." },
    ],
    request: values => ({ name: guest.name, ...values }),
    command: [`${guest.kind} snapshot`],
});

/* Pacemaker would restart a container that is only killed. */
function listContainerSteps(guest, snapshot, start) {
    const force = isActive(guest) && !guest.ha;
    return [
        guest.ha && guestStep(guest, "stop"),
        onOwnNode(guest, guestStep(guest, "rollback", { snapshot, force })),
        start && guestStep(guest, "start"),
    ];
}

export const rollbackForm = (guest, { name: snapshot, memory }) => ({
    title: `Roll ${guest.name} back to ${snapshot}?`, submit: "Roll back", success: `Rolled ${guest.name} back to ${snapshot}`,
    danger: `${isActive(guest) ? `${guest.name} will be powered off. ` : ""}All changes to its disks${guest.kind === "vm" ? " and settings" : ""} since the snapshot will be lost.`,
    fields: ({ disks_only: isDisksOnly }) => [
        (!memory || isDisksOnly) && !guest.template && { name: "start", label: "Start the guest afterwards", type: "checkbox", value: isActive(guest) },
        guest.kind === "vm" && { name: "disks_only", label: "Restore only the disks", type: "checkbox", advanced: true },
    ],
    steps: ({ start, ...more }) => guest.kind === "vm"
        ? [guestStep(guest, "rollback", { snapshot, start, ...more })]
        : listContainerSteps(guest, snapshot, start),
});

export const deleteSnapshotForm = ({ kind, name, node }, { name: snapshot }) => onOwnNode({ kind, node }, {
    title: `Delete snapshot ${snapshot}?`, submit: "Delete", success: `Deleted snapshot ${snapshot}`, operation: `${kind}.snapshot.remove`,
    danger: `You can then no longer roll ${name} back to ${snapshot}. Its current data is not affected.`,
    request: { name, snapshot }, command: [`${kind} snapshot`, { remove: true }],
});

export function snapshotsTab(guest) {
    const state = query(`${guest.kind}.snapshot.list`, { name: guest.name }, { seconds: 15 });
    const key = snapshot => `snapshot-${snapshot.name}`;
    const actions = formButton(guest, "snapshots-add", "Take snapshot", () => snapshotForm(guest, state.value?.map(one => one.name)));
    return card({ title: "Snapshots", actions }, loaded(state, rows => table({
        id: "snapshots", label: "Snapshots", rows: rows.toReversed(), key, empty: "There are no snapshots.",
        columns: [
            { title: "Name", cell: one => buttons(one.name, one.memory && label("blue", "with RAM"), one.complete === false && label("red", "incomplete")) },
            { title: "Taken", cell: one => one.created ? time(one.created) : "unknown" },
            { title: "Description", cell: one => one.description },
            menuColumn(guest, key, one => one.name, one => [
                one.complete !== false && formItem("rollback", "Roll back", () => rollbackForm(guest, one)),
                formItem("delete", "Delete", () => deleteSnapshotForm(guest, one), true),
            ]),
        ],
    })));
}
