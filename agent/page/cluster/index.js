/* The Cluster view: #/cluster/TAB. */

import { clusterPart, overview } from "../core/cluster.js";
import { may } from "../core/rights.js";
import { header, loaded, tabs } from "../widgets/basic.js";
import { accessTab } from "./access.js";
import { alertsTab } from "./alerts.js";
import { firewallTab } from "./firewall.js";
import { haTab } from "./ha.js";
import { mappingsTab } from "./mappings.js";
import { networksTab } from "./networks.js";
import { placementTab } from "./placement.js";
import { poolsTab } from "./pools.js";
import { replicationTab } from "./replication.js";
import { statusTab } from "./status.js";
import { tokensTab } from "./tokens.js";

/* role: the role that a tab needs, if any; clustered: a standalone node does not have it. render receives the
 * remaining segments of the URL. */
const TABS = [
    { id: "status", title: "Status", render: statusTab },
    { id: "ha", title: "HA", render: haTab, clustered: true },
    { id: "placement", title: "Placement", render: placementTab, clustered: true, role: "viewer" },
    { id: "replication", title: "Replication", render: replicationTab, clustered: true },
    { id: "firewall", title: "Firewall", render: firewallTab, role: "viewer" },
    { id: "networks", title: "Networks", render: networksTab, role: "viewer" },
    { id: "mappings", title: "Mappings", render: mappingsTab, role: "viewer" },
    { id: "alerts", title: "Notifications", render: alertsTab, role: "viewer" },
    { id: "users", title: "Users and roles", render: accessTab, role: "viewer" },
    { id: "pools", title: "Pools", render: poolsTab, role: "viewer" },
    { id: "tokens", title: "API tokens", render: tokensTab, role: "administrator" },
];

export function view([tab, ...rest]) {
    const name = clusterPart("cluster")?.name;
    return [
        header({ title: name ? `Cluster ${name}` : "Cluster" }),
        loaded({ ...overview(), error: null }, ({ alone }) => tabs(["cluster"], tab, TABS
                .filter(({ role, clustered }) => (!role || may(role)) && !(clustered && alone))
                .map(one => ({ ...one, render: () => one.render(rest) })))),
    ];
}
