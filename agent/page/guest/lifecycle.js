/* Cloning, renaming and deleting a guest, and making it a template. */

import { formItem } from "../cluster/controls.js";
import { nodes } from "../core/cluster.js";
import { listSteps } from "../core/form.js";
import { mayOnAnyPool, mayOnGuest } from "../core/rights.js";
import { currentLocation, go } from "../core/router.js";
import { migrateForm, targetField } from "../guests/actions.js";
import { guestStep, isActive, onOwnNode } from "./controls.js";
import { listPools, newNameField, offerOf, poolField, storageField } from "./fields.js";

/* A form's `done` that opens another view, unless the user has left the form's view meanwhile. */
export function thenGo(makePath) {
    const here = () => globalThis.window && String(currentLocation().path);
    const origin = here();
    return (_result, values) => here() === origin && go(makePath(values));
}

export function cloneFields(guest, offer, pools, { linked }) {
    return [
        newNameField(),
        guest.template && { name: "linked", type: "checkbox", label: "Linked clone", help: "It is created at once, stores only its own changes, and depends on the template." },
        !linked && storageField(offer, guest.kind, { required: false, placeholder: "The same as the original" }),
        poolField(pools),
    ];
}

export function cloneStep(guest, { name, linked, storage, pool }) {
    return guestStep(guest, "clone", { [guest.kind === "vm" ? "new_name" : "new"]: name, linked, storage, pool });
}

export const cloneForm = (guest, offer, pools) => ({
    title: `Clone ${guest.name}`, submit: "Clone", success: ({ name }) => `Created ${name}`,
    text: `The clone gets new MAC addresses, and is not started.${guest.kind === "vm" ? " Change its static IP addresses before you start it." : ""}`,
    fields: values => [
        ...cloneFields(guest, offer(), pools(), values),
        nodes().length > 1 && !values.linked && { ...targetField(guest.node), label: "Node", required: false, value: undefined, placeholder: guest.node },
    ],
    steps: values => [cloneStep(guest, values), values.node && listSteps(migrateForm({ ...guest, name: values.name }), { values: { node: values.node } })[0]],
    done: thenGo(({ name }) => ["guests", guest.kind, name]),
});

export const renameForm = guest => ({
    title: `Rename ${guest.name}`, submit: "Rename", edit: true, success: ({ name }) => `Renamed ${guest.name} to ${name}`,
    text: "It keeps its firewall, backup schedules, permissions and backups.",
    fields: [{ ...newNameField(), value: guest.name }],
    steps: ({ name }) => [guestStep(guest, "rename", { new: name })],
    done: thenGo(({ name }) => ["guests", guest.kind, name]),
});

export function templateForm(guest) {
    const undo = Boolean(guest.template);
    return {
        title: `Convert ${guest.name} to ${undo ? "an ordinary guest" : "a template"}?`, submit: "Convert", success: `Converted ${guest.name}`,
        text: undo ? "It can then be started again." : "A template cannot start. It is the source of clones, until you convert it back.",
        steps: () => [guestStep(guest, "template", guest.kind === "vm" ? { template: !undo } : { undo }, { undo })],
    };
}

/* A protected guest is not stopped, because the service will refuse to delete it. */
export function deleteForm(guest, { protected: isProtected }) {
    const { kind, name } = guest;
    return {
        title: `Delete ${name}?`, submit: "Delete", confirm: name, success: `Deleted ${name}`,
        text: isProtected && "The guest is protected against deletion. First remove the protection under Hardware, Options.",
        danger: `${name} will be ${isActive(guest) ? "powered off and " : ""}deleted with all its disks, snapshots and replicas. Its backups are kept.`,
        steps: () => [
            // Pacemaker would restart a container that is only killed.
            !isProtected && guest.ha && kind === "container" && { operation: "ha.remove", request: { guest: name } },
            !isProtected && isActive(guest) && guestStep(guest, "stop", { force: true }),
            onOwnNode(guest, { ...guestStep(guest, "delete"), operation: kind === "vm" ? "vm.delete" : "container.remove" }),
        ],
        done: thenGo(() => ["guests"]),
    };
}

/* The items for the guest's menu. */
export function lifecycleItems(guest, { metadata }) {
    const isOwn = mayOnGuest("administrator", guest);
    const isIdle = isOwn && guest.state === "stopped";
    return [
        mayOnGuest("operator", guest) && mayOnAnyPool("administrator") && formItem("clone", "Clone", () => cloneForm(guest, offerOf(guest), listPools)),
        isIdle && formItem("rename", "Rename", () => renameForm(guest)),
        isIdle && !guest.ha && formItem("template", guest.template ? "Convert to a guest" : "Convert to a template", () => templateForm(guest)),
        isOwn && formItem("delete", "Delete", () => deleteForm(guest, metadata), true),
    ].filter(Boolean).map(item => ({ ...item, id: `${guest.id}-${item.name}` }));
}
