/* The Nodes view: #/nodes, and #/nodes/NAME/TAB. */

import { nodes, overview } from "../core/cluster.js";
import { emptyState, header, link, loaded } from "../widgets/basic.js";
import { nodesCard } from "./list.js";
import { nodeView } from "./node.js";
import { upgradeCard } from "./upgrade.js";

export function view([name, tab]) {
    return loaded({ ...overview(), error: null }, () => {
        if (!name)
            return [header({ title: "Nodes" }), nodesCard(), upgradeCard()];
        const node = nodes().find(one => one.name === name);
        return node ? nodeView(node, tab) : emptyState(`There is no node ${name}`, "", link("Show all nodes", ["nodes"]));
    });
}
