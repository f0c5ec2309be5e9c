/* The Backups view: #/backups/TAB. */

import { overview } from "../core/cluster.js";
import { header, loaded, tabs } from "../widgets/basic.js";
import { coverageTab } from "./coverage.js";
import { jobsTab } from "./jobs.js";
import { repositoriesTab } from "./repositories.js";
import { restoreTab } from "./restore.js";

/** @param {string[]} path
 * @param {Record<string, string>} options */
export function view([tab, name], options) {
    return [
        header({ title: "Backups" }),
        loaded({ ...overview(), error: null }, () => tabs(["backups"], tab, [
            { id: "jobs", title: "Jobs", render: jobsTab }, { id: "guests", title: "Guests", render: coverageTab },
            { id: "restore", title: "Restore", render: () => restoreTab(options) },
            { id: "repositories", title: "Repositories", render: () => repositoriesTab(name) },
        ])),
    ];
}
