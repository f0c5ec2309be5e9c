/* The page of one VM or container. Each tab gets the guest, and `settings`: the state of vm.show or container.show. */

import { findGuest } from "../core/cluster.js";
import { may, mayOnGuest } from "../core/rights.js";
import { query } from "../core/store.js";
import { guestActions } from "../guests/actions.js";
import { emptyState, failure, header, label, link, spinner, stateLabel, tabs } from "../widgets/basic.js";
import { backupsTab } from "./backups.js";
import { consoleTab } from "./console.js";
import { firewallTab } from "./firewall.js";
import { haTab } from "./ha.js";
import { hardwareTab } from "./hardware.js";
import { lifecycleItems } from "./lifecycle.js";
import { permissionsTab } from "./permissions.js";
import { snapshotsTab } from "./snapshots.js";
import { summaryTab } from "./summary.js";
import { tasksTab, workCard, workLabel } from "./work.js";

const KINDS = { vm: "VM", container: "container" };

function missing(title) {
    return emptyState(title, "It may have been deleted or renamed, or you may not see it.", link("Show all guests", ["guests"]));
}

export function view([kind, name, tab]) {
    if (!Object.hasOwn(KINDS, kind) || !name)
        return missing("There is no such guest");
    const guest = findGuest(kind, name);
    const settings = query(`${kind}.show`, { name }, { seconds: 15 });
    // A new guest has settings before its node has listed it.
    if (!guest && !settings.error)
        return spinner();
    if (!guest)
        return ["not-found", "forbidden", "invalid"].includes(settings.error.code) ? missing(`There is no ${KINDS[kind]} ${name}`) : failure(settings.error);
    const item = (id, title, draw) => ({ id, title, render: () => draw(guest, settings) });
    return [
        header({
            title: name, parent: ["Guests", ["guests"]],
            status: [guest.template ? label("blue", "template") : stateLabel(guest.state), guest.ha && label("blue", "HA"), workLabel(guest)],
            actions: guestActions(guest, settings.value ? lifecycleItems(guest, settings.value) : []),
        }),
        workCard(guest),
        tabs(["guests", kind, name], tab, [
            item("summary", "Summary", summaryTab),
            !guest.template && mayOnGuest("administrator", guest) && item("console", "Console", () => consoleTab(guest)),
            item("hardware", "Hardware", hardwareTab),
            item("snapshots", "Snapshots", snapshotsTab),
            item("backups", "Backups", backupsTab),
            !guest.template && item("ha", "HA and replication", haTab),
            may("viewer") && item("firewall", "Firewall", firewallTab),
            item("permissions", "Permissions", permissionsTab),
            item("tasks", "Tasks", tasksTab),
        ]),
    ];
}
