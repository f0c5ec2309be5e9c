/* The backups in all targets, also those of deleted guests. */

import { h } from "../core/dom.js";
import { setOptions } from "../core/router.js";
import { query } from "../core/store.js";
import { holdsFiles, isShared } from "../storage/kinds.js";
import { listStorages } from "../storage/list.js";
import { card, failure, spinner } from "../widgets/basic.js";
import { select, textInput } from "../widgets/fields.js";
import { backupsTable, queryRepositories } from "./repositories.js";

/** A shared storage is read on one node. */
function listTargets() {
    /** @type {{ name: string, node: string, kind: string, in_use: boolean, stale: boolean }[]} */
    const storages = listStorages();
    const targets = [
        ...(queryRepositories().value ?? []).map(({ name, node }) => ({ storage: name, node, title: name, isRepository: true })),
        ...storages.filter(one => holdsFiles(one.kind) && one.in_use && !one.stale).map(
            ({ name, node, kind }) => ({ storage: name, node, title: isShared(kind) ? name : `${name} on ${node}`, isRepository: false })),
    ];
    return targets.filter((target, index) => targets.findIndex(one => one.title === target.title) === index);
}

/** @param {Record<string, string>} options */
export function restoreTab({ target = "", search = "" }) {
    const targets = listTargets();
    const answers = targets.filter(one => !target || one.title === target).map(
        place => ({ place, ...query("storage.contents", { storage: place.storage, kinds: ["backup"] }, { node: place.node, seconds: 60 }) }));
    const rows = answers.flatMap(({ place, value = [] }) => value.map(item => ({ ...item, ...place })));
    const filters = h(
        "div", { id: "restore-filters", class: "slipway-row slipway-toolbar", role: "search" },
        textInput(search, (/** @type {string} */ text) => setOptions({ search: text }), { id: "filter-search", type: "search", placeholder: "Guest", "aria-label": "Search backups" }),
        select({ options: targets.map(one => one.title), placeholder: "All targets" }, target,
               (/** @type {string} */ chosen) => setOptions({ target: chosen }), { id: "filter-target", "aria-label": "Filter by target" }));
    return card({ id: "restore" }, filters,
                answers.map(({ place, error }) => error && failure(`The backups in ${place.title} are unknown: ${error.message}`, "warning")),
                backupsTable(rows.filter(row => `${row.guest} ${row.guest_now}`.toLowerCase().includes(search.toLowerCase())),
                             answers.some(answer => answer.loading) ? spinner() : "There are no such backups."));
}
