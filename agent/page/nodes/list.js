/* The table of all nodes. */

import { guests, nodes } from "../core/cluster.js";
import { may } from "../core/rights.js";
import { card, failure, link } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { drainFailure, maintenanceButton } from "./maintenance.js";
import { agentStage, capacityBar, cpuBar, describeSilence, membership, readHost, reportPart } from "./state.js";

export function nodesCard() {
    const all = guests();
    const rows = nodes().map(node => ({ ...node, host: readHost(node), guests: all.filter(guest => guest.node === node.name) }));
    const running = row => row.guests.filter(guest => guest.state === "running").length;
    return card({}, table({
        id: "nodes", label: "Nodes", rows, key: row => `node-${row.name}`,
        below: row => failure(describeSilence(row), "warning") ?? drainFailure(row.name),
        columns: [
            { title: "Node", cell: row => [link(row.name, ["nodes", row.name]), row.isLocal && " (this node)"], sort: row => row.name },
            { title: "State", cell: membership },
            { title: "Agent", cell: agentStage },
            { title: "Guests", cell: row => row.online ? `${running(row)} of ${row.guests.length} running` : String(row.guests.length), sort: running },
            may("viewer") && { title: "CPU", cell: row => row.host && cpuBar(row.host, { hideName: true }) },
            may("viewer") && { title: "Memory", cell: row => row.host && capacityBar("Memory", row.host.memory, { hideName: true }) },
            { title: "Address", kind: "optional", cell: row => reportPart(row, "status")?.node?.address ?? row.member?.addresses[0] },
            may("administrator") && { title: "Actions", kind: "actions", cell: maintenanceButton },
        ],
    }));
}
