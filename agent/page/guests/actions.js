/* Power and migration actions, for one guest and for several. */

import { nodes } from "../core/cluster.js";
import { listSteps } from "../core/form.js";
import { count } from "../core/format.js";
import { explain } from "../core/hints.js";
import { mayOnGuest } from "../core/rights.js";
import { ServiceError, call } from "../core/service.js";
import { query, redraw, refresh } from "../core/store.js";
import { isActive } from "../guest/controls.js";
import { queryOffer, storageField } from "../guest/fields.js";
import { button, spinner } from "../widgets/basic.js";
import { openForm, perform } from "../widgets/form.js";
import { menu } from "../widgets/menu.js";

const PARALLEL_ACTIONS = 3;
/* What this page is doing to a guest, by the guest's ID. */
const busy = new Map();

function powerForm(guest, verb, title, extra) {
    return {
        title: `${title} ${guest.name}`, submit: title, operation: `${guest.kind}.${verb}`,
        request: values => ({ name: guest.name, ...values }),
        ...extra,
    };
}

const FORCE = { name: "force", type: "checkbox", label: "Power off immediately, without a shutdown" };
export const FORCE_LATER = { name: "force_after_timeout", type: "checkbox", label: "Power off if the shutdown takes too long" };

/* Pacemaker decides how long an HA-managed guest has. */
const shutdownFields = guest => guest.ha ? [] : [
    { name: "timeout", type: "number", label: "Seconds to shut down", min: 1, max: 86400, placeholder: guest.kind === "vm" ? "180" : "60", advanced: true },
    FORCE_LATER,
];

export const startForm = guest => powerForm(guest, "start", "Start", { success: `Started ${guest.name}` });
export const suspendForm = guest => powerForm(guest, "suspend", "Pause", { success: `Paused ${guest.name}` });
export const hibernateForm = guest => powerForm(guest, "hibernate", "Hibernate", {
    text: `The VM saves its RAM on ${guest.node}, and stops. Its next start continues from there.`, success: `Hibernated ${guest.name}`,
});
export const resumeForm = guest => powerForm(guest, "resume", "Resume", { success: `Resumed ${guest.name}` });

export const stopForm = guest => powerForm(guest, "stop", "Stop", {
    text: `The guest will be shut down on ${guest.node}.${guest.ha ? " HA powers it off if that takes more than 5 minutes, and will not restart it until you start it." : ""}`,
    fields: [FORCE, ...shutdownFields(guest)],
    danger: ({ force }) => force && `Unsaved data in ${guest.name} is lost.`,
    success: `Stopped ${guest.name}`,
});

export const rebootForm = guest => powerForm(guest, "reboot", "Reboot", {
    text: "The guest will be rebooted. This applies its pending changes.",
    fields: guest.kind === "vm" ? [{ ...FORCE, label: "Reset immediately, without a shutdown" }] : shutdownFields(guest),
    danger: ({ force }) => force && `Unsaved data in ${guest.name} is lost.`,
    success: `Rebooted ${guest.name}`,
});

/* findObstacle(node) returns why that node cannot be the target, if that is known. */
export function targetField(source, findObstacle = () => "") {
    const options = nodes().filter(node => node.online && node.name !== source).map(({ name }) => {
        const obstacle = findObstacle(name);
        return { value: name, label: obstacle ? `${name} (not possible)` : name, disabled: Boolean(obstacle), obstacle };
    });
    const possible = options.filter(one => !one.disabled);
    const reasons = options.filter(one => one.disabled).map(one => [one.value, ": ", explain(one.obstacle.message, one.obstacle.hint), "\n"]);
    return {
        name: "node", type: "select", label: "Target node", required: true, options, follow: true,
        value: possible.length === 1 ? possible[0].value : undefined, help: reasons.length > 0 && reasons,
    };
}

export function migrateForm(guest, offerOn = node => queryOffer(node).value) {
    const isVm = guest.kind === "vm";
    const how = guest.state === "stopped" ? "" : isVm ? " It keeps running." : " It is restarted there.";
    const operation = isVm ? "migrate" : "container.migrate";
    const request = values => ({ [isVm ? "guest" : "name"]: guest.name, ...values });
    const tryTarget = (values, node) => query(operation, request({ ...values, node, dry_run: true }), { seconds: 0 }).error;
    return {
        title: `Migrate ${guest.name}`, submit: "Migrate", operation,
        text: `The guest will be moved from ${guest.node}. Disks that are not on shared storage are copied.${how}`,
        fields: values => [
            targetField(guest.node, node => tryTarget(values, node)),
            !isVm && storageField(values.node && offerOn(values.node), "container", {
                label: "Storage for local disks", required: false, placeholder: "The same as now", advanced: true,
            }),
            !isVm && {
                name: "delete_snapshots", type: "checkbox", label: "Delete the snapshots of copied disks",
            },
            ...(isVm || guest.state === "stopped" ? [] : shutdownFields(guest)),
        ],
        danger: values => values.delete_snapshots && `The snapshots of the local disks of ${guest.name} are deleted.`,
        request,
        command: ({ node }) => [`${guest.kind} migrate`, { name: [guest.name, node] }],
        success: ({ node }) => `Migrated ${guest.name} to ${node}`,
    };
}

/* `asks`: the action opens a dialog. */
const ACTIONS = {
    start: {
        title: "Start", form: startForm,
        applies: guest => !guest.template &&
            (guest.ha ? (guest.ha.wanted === "stopped" || guest.ha.state === "failed") && !isActive(guest) : guest.state === "stopped"),
    },
    resume: { title: "Resume", form: resumeForm, applies: guest => guest.state === "paused" },
    stop: {
        title: "Stop", form: stopForm, asks: true,
        applies: guest => isActive(guest) || (guest.ha ? guest.ha.wanted !== "stopped" : guest.state === "other"),
    },
    reboot: { title: "Reboot", form: rebootForm, asks: true, applies: guest => guest.state === "running" },
    suspend: { title: "Pause", form: suspendForm, applies: guest => guest.state === "running" },
    hibernate: { title: "Hibernate", form: hibernateForm, asks: true, applies: guest => guest.kind === "vm" && !guest.ha && isActive(guest) },
    migrate: {
        title: "Migrate", form: migrateForm, asks: true, applies: guest => guest.state !== "unknown" && nodes().length > 1,
    },
};
const BULK_ACTIONS = ["start", "stop", "reboot", "migrate"];

function isOffered(verb, guest) {
    return mayOnGuest("operator", guest) && ACTIONS[verb].applies(guest);
}

async function act(verb, guest) {
    const { form, asks, title } = ACTIONS[verb];
    if (asks) {
        openForm(form(guest));
    } else if (!busy.has(guest.id)) {
        busy.set(guest.id, title);
        await perform(form(guest));
        busy.delete(guest.id);
        redraw();
    }
}

/** The actions that the user has for a guest in its present state.
 * @returns {MenuItem[]} */
export function listActions(guest) {
    return Object.keys(ACTIONS).filter(verb => isOffered(verb, guest)).map(
        verb => ({ id: `${guest.id}-${verb}`, title: ACTIONS[verb].title, run: () => act(verb, guest) }));
}

/* A button for the usual action, and a menu with the others and with `more` items. */
export function guestActions(guest, more = []) {
    const [first, ...rest] = listActions(guest);
    return [
        busy.has(guest.id) && spinner(""),
        first && button(first.title, first.run, { id: first.id, title: `${first.title} ${guest.name}` }),
        menu({ id: `${guest.id}-menu`, title: `More actions for ${guest.name}`, items: [...rest, ...more] }),
    ];
}

/* One action on several guests. A failure does not stop the others, and a second attempt repeats only the failed ones. */
export function bulkForm(verb, guests) {
    const { title, form } = ACTIONS[verb];
    const finished = new Set();
    const isConcerned = (guest, values) => !finished.has(guest) && guest.node !== values.node;
    const stepOf = (guest, values) => listSteps(form(guest), { values })[0];
    const names = guests.slice(0, 20).map(guest => guest.name).join(", ");
    return {
        title: `${title} ${count(guests.length, "guest")}`, submit: title,
        text: guests.length > 20 ? `${names} and ${guests.length - 20} more` : names,
        fields: () => [
            verb === "migrate" && { ...targetField(), help: "Running containers are restarted there." },
            verb === "stop" && FORCE,
        ],
        danger: ({ force }) => force && "Unsaved data in these guests is lost.",
        steps: values => guests.filter(guest => isConcerned(guest, values)).map(guest => stepOf(guest, values)),
        run: async (values, { onMessage, signal }) => {
            const waiting = guests.filter(guest => isConcerned(guest, values));
            const failures = [];
            const report = () => onMessage({ kind: "progress", text: `${finished.size} of ${guests.length} done` });
            const work = async () => {
                for (let guest; !signal.aborted && (guest = waiting.shift());) {
                    const { operation, request } = stepOf(guest, values);
                    await call(operation, request).then(
                        () => finished.add(guest), error => failures.push(`${guest.name}: ${error.message}`));
                    report();
                    refresh();
                }
            };
            report();
            await Promise.all(Array.from({ length: verb === "migrate" ? 1 : PARALLEL_ACTIONS }, work));
            if (failures.length || waiting.length) {
                const message = `${count(failures.length + waiting.length, "guest was", "guests were")} not changed`;
                throw new ServiceError({ message, hint: failures.join("\n") });
            }
        },
    };
}

/* The buttons for the selected guests. Each concerns only those to which its action applies. */
export function bulkActions(selected) {
    return BULK_ACTIONS.map(verb => {
        const concerned = () => selected.filter(guest => isOffered(verb, guest));
        return button(ACTIONS[verb].title, () => openForm(bulkForm(verb, concerned())),
                      { id: `bulk-${verb}`, disabled: !selected.some(guest => isOffered(verb, guest)) });
    });
}
