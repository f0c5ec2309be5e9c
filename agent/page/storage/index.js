/* The Storage view: #/storage/TAB, and #/storage/contents/NODE/NAME. */

import { overview } from "../core/cluster.js";
import { may } from "../core/rights.js";
import { header, loaded, tabs } from "../widgets/basic.js";
import { cephTab } from "./ceph.js";
import { contentsView } from "./contents.js";
import { storagesTab } from "./list.js";
import { mirrorsTab } from "./mirrors.js";
import { templatesTab } from "./templates.js";

/* render receives the remaining segments of the URL. isOffered is optional. */
const TABS = [
    { id: "storages", title: "Storages", render: storagesTab },
    { id: "ceph", title: "Ceph", render: cephTab, isOffered: () => may("viewer") },
    { id: "mirrors", title: "Mirrors", render: mirrorsTab, isOffered: () => may("viewer") },
    { id: "templates", title: "Container templates", render: templatesTab },
];

export function view([tab, ...rest], options) {
    return loaded({ ...overview(), error: null }, () => {
        if (tab === "contents" && rest.length === 2)
            return contentsView(...rest, options);
        const offered = TABS.filter(one => one.isOffered?.() ?? true);
        return [header({ title: "Storage" }), tabs(["storage"], tab, offered.map(one => ({ ...one, render: () => one.render(rest) })))];
    });
}
