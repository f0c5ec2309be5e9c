/* HA groups, and the guests that are HA-managed. */

import { clusterPart, overview } from "../core/cluster.js";
import { withoutCommand } from "../core/hints.js";
import { alert, card, failure, link, quiet, stateLabel } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { actionColumn, adminButton, formItem, nameField, nodeNames } from "./controls.js";

export const enableHaForm = () => ({
    title: "Enable HA?", submit: "Enable HA", success: "Enabled HA", operation: "ha.enable", request: {},
    text: "This enables fencing on all nodes, so that HA-managed guests can fail over.",
    danger: "From now on, its watchdog resets a node that loses quorum, with all guests that run on it.",
});

/* `group` is undefined for a new one. */
export function haGroupForm(members, taken, group) {
    const priorities = values => Object.fromEntries(members.map(node => [node, values[`node-${node}`]]).filter(([, priority]) => priority));
    return {
        title: group ? `Edit HA group ${group.name}` : "Add an HA group", edit: Boolean(group), success: "Saved the HA group",
        text: "The group's guests prefer the node with the highest priority, from 1 to 999. Leave a node empty to leave it out.",
        operation: "ha.group.add",
        fields: values => [
            !group && nameField(taken),
            ...members.map((node, index) => ({
                name: `node-${node}`, label: `Priority of ${node}`, type: "number", min: 1, max: 999, value: group?.nodes[node], half: true,
                required: index === 0 && !Object.keys(priorities(values)).length,
            })),
            { name: "restricted", label: "Never run its guests on other nodes", type: "checkbox", value: group?.restricted },
        ],
        request: values => ({ name: group?.name ?? values.name, nodes: priorities(values), restricted: values.restricted }),
        command: ({ nodes }) => ["ha group create", { nodes: Object.entries(nodes).map(pair => pair.join("=")) }],
    };
}

export const removeHaGroupForm = ({ name }) => ({
    title: `Delete HA group ${name}?`, danger: `The group ${name} and its priorities will be deleted.`, submit: "Delete",
    success: `Deleted HA group ${name}`, operation: "ha.group.remove", command: ["ha group delete"], request: { name },
});

function groupsCard({ groups }) {
    const key = group => `ha-group-${group.name}`;
    const actions = adminButton("ha-groups-add", "Add group", () => haGroupForm(nodeNames(), groups.map(group => group.name)));
    const byPriority = nodes => Object.entries(nodes).sort(([, one], [, other]) => other - one);
    return card({ title: "HA groups", actions }, table({
        id: "ha-groups", label: "HA groups", rows: groups, key, empty: "There are no HA groups.",
        columns: [
            { title: "Name", cell: group => group.name },
            { title: "Priorities", cell: group => byPriority(group.nodes).map(([node, priority]) => `${node} (${priority})`).join(", ") },
            { title: "Other nodes", cell: group => group.restricted ? "never" : "allowed" },
            actionColumn(key, group => group.name, group => [
                formItem("edit", "Edit", () => haGroupForm(nodeNames(Object.keys(group.nodes)), [], group)),
                formItem("delete", "Delete", () => removeHaGroupForm(group), true),
            ]),
        ],
    }));
}

function guestsCard({ guests }) {
    const kindOf = guest => guest.kind === "machine" ? "vm" : guest.kind;
    return card({ title: "HA-managed guests" }, table({
        id: "ha-guests", label: "HA-managed guests", rows: guests, key: guest => `ha-${kindOf(guest)}-${guest.name}`, sort: "Guest",
        empty: "No guest is HA-managed. Enable HA for a guest on its own page.",
        columns: [
            { title: "Guest", cell: guest => link(guest.name, ["guests", kindOf(guest), guest.name]), sort: guest => guest.name },
            { title: "State", cell: guest => stateLabel(guest.state === "started" ? "running" : guest.state) },
            { title: "Node", cell: guest => guest.node ?? "", sort: guest => guest.node ?? "" },
            { title: "Group", cell: guest => guest.group ?? "", sort: guest => guest.group ?? "" },
            { title: "Failback", cell: guest => guest.failback ? "yes" : "no" },
        ],
    }));
}

export function haTab() {
    const ha = clusterPart("ha");
    if (!ha)
        return failure(overview().value.cluster.parts.ha?.error, "warning") ?? quiet("No data yet.");
    return [
        !ha.enabled && alert("warning", "HA is disabled", quiet(withoutCommand(ha.why_off)), adminButton("ha-enable", "Enable HA", enableHaForm, "primary")),
        groupsCard(ha), guestsCard(ha),
    ];
}
