/* A node's interfaces. Changes are collected, applied together, and reverted unless they are confirmed. */

import { actionColumn, adminButton, formItem, nameField, namedRows } from "../cluster/controls.js";
import { h } from "../core/dom.js";
import { count } from "../core/format.js";
import { query } from "../core/store.js";
import { alert, buttons, card, codeBlock, label, loaded, quiet } from "../widgets/basic.js";
import { table } from "../widgets/table.js";

const KINDS = { bridge: "Linux bridge", bond: "Bond", vlan: "VLAN", "ovs-bridge": "Open vSwitch bridge" };
const MODES = ["active-backup", "802.3ad", "balance-xor", "balance-rr", "balance-tlb", "balance-alb", "broadcast", "balance-slb"];
const HASHED_MODES = ["802.3ad", "balance-xor", "balance-tlb"];
const PORT_KINDS = { bridge: ["nic", "bond", "vlan"], "ovs-bridge": ["nic", "bond"], bond: ["nic"] };

function interfaceFields(interfaces, old, { kind = old.kind ?? "bridge", mode = old.mode, vlan_aware: isAware = old.vlan_aware }) {
    const field = (name, text, more) => ({ name, label: text, value: old[name] ?? undefined, ...more });
    const others = namedRows(interfaces).filter(one => one.name !== old.name);
    const describe = ({ name }) => ({ value: name, label: [name, ...others.filter(one => one.ports?.includes(name)).map(one => `(in ${one.name})`)].join(" ") });
    return [
        !old.name && field("kind", "Type", {
            type: "select", options: Object.entries(KINDS).map(([value, text]) => ({ value, label: text })), value: "bridge", required: true, half: true,
        }),
        !old.name && nameField(Object.keys(interfaces), { half: true }),
        PORT_KINDS[kind] && field("ports", "Ports", {
            type: "checkboxes", options: others.filter(one => PORT_KINDS[kind].includes(one.kind)).map(describe), required: kind === "bond",
        }),
        kind === "bond" && field("mode", "Mode", { type: "select", options: MODES, value: old.mode ?? MODES[0], required: true, half: true }),
        kind === "bond" && HASHED_MODES.includes(mode) &&
            field("xmit_hash_policy", "Hash policy", { type: "select", options: ["layer2", "layer2+3", "layer3+4"], placeholder: "Default", half: true }),
        kind === "vlan" && !old.name && field("parent", "On", { type: "select", options: others.map(one => one.name), required: true, half: true }),
        kind === "vlan" && !old.name && field("vlan", "VLAN ID", { type: "number", min: 1, max: 4094, required: true, half: true }),
        kind === "bridge" && field("vlan_aware", "VLAN-aware", { type: "checkbox" }),
        kind === "bridge" && isAware && field("vlans", "VLANs", { placeholder: "2-4094", advanced: true }),
        field("addresses", "Addresses", { type: "list", help: "For example: 192.0.2.11/24, 2001:db8::11/64" }),
        field("gateways", "Default gateways", { type: "list", half: true }),
        field("mtu", "MTU", { type: "number", min: 576, max: 65535, placeholder: "1500", half: true }),
        field("dhcp", "Configure IP versions without an address automatically", { type: "checkbox", advanced: true }),
        field("dns", "DNS servers", { type: "list", advanced: true, half: true }),
        field("search", "Search domains", { type: "list", advanced: true, half: true }),
        field("routes", "Routes", { type: "textarea", value: old.routes?.join("\n"), advanced: true, help: "One in each line: 203.0.113.0/24 via 192.0.2.1" }),
    ];
}

function toSettings({ routes, mtu, ...others }) {
    return { ...others, routes: routes?.split("\n").filter(line => line.trim()), mtu: mtu === "" ? 0 : mtu };
}

function dropEmpty(values) {
    return Object.fromEntries(Object.entries(values).filter(([, value]) => value && value.length !== 0));
}

/* `name` is undefined for a new interface. */
export const interfaceForm = (node, interfaces, name) => ({
    title: name ? `Edit interface ${name}` : "Add an interface", edit: Boolean(name), success: "The change is pending",
    operation: name ? "node.network.set" : "node.network.create", node,
    fields: values => interfaceFields(interfaces, { ...interfaces[name], name }, values),
    request: (values, changed) => toSettings(name ? { name, ...changed } : dropEmpty(values)),
});

export const deleteInterfaceForm = (node, name) => ({
    title: `Delete interface ${name}?`, danger: `${name} will be deleted when you apply the changes.`, submit: "Delete",
    success: "The change is pending", operation: "node.network.delete", node, request: { name },
});

export const applyNetworkForm = (node, { digest }, showDifference) => ({
    title: `Apply the changes to ${node}`, submit: "Apply", success: "Applied the changes; confirm them now",
    text: "The node reverts the changes unless you confirm them in time. If its address changes, sign in at the new one to do so.",
    operation: "node.network.apply", node,
    fields: () => [
        { content: showDifference?.() },
        { name: "timeout", label: "Seconds to confirm", type: "number", min: 5, max: 3600, value: 60, required: true },
    ],
    request: values => ({ ...values, digest }),
});

export const confirmNetworkForm = node => ({
    title: "Keep the network changes", submit: "Keep", success: "Kept the changes", operation: "node.network.confirm", node,
    fields: [{ name: "force", label: "Also if the gateway or a member no longer responds", type: "checkbox" }],
});

export const revertNetworkForm = node => ({
    title: "Discard the network changes?", danger: "The changes will be lost.", submit: "Discard", success: "Discarded the changes",
    operation: "node.network.revert", node, request: {},
});

function pendingAlert(node, network) {
    const left = network.confirm_within;
    const showDifference = () => codeBlock(network.difference.join("\n"));
    return network.changed.length > 0 && h("div", { id: "network-changes" }, alert(
        "warning", left ? `These changes will be reverted in ${count(left, "second")}` : "These changes are pending",
        showDifference(),
        buttons(
            left
                ? adminButton("network-confirm", "Keep the changes", () => confirmNetworkForm(node), "primary")
                : adminButton("network-apply", "Apply", () => applyNetworkForm(node, network, showDifference), "primary"),
            adminButton("network-revert", "Discard", () => revertNetworkForm(node)))));
}

/* The state of each interface, or its settings if they are pending or if the kernel does not show it. */
function listRows(state, { interfaces = {}, changed = [] }) {
    const rows = Object.fromEntries(state.map(one => [one.name, one]));
    for (const [name, settings] of Object.entries(interfaces))
        rows[name] = rows[name] && !changed.includes(name) ? { ...rows[name], kind: settings.kind, ports: settings.ports } : settings;
    return namedRows(rows).map(row => ({ ...row, change: changed.includes(row.name) && (interfaces[row.name] ? "changed" : "deleted") }));
}

function stateLabel({ change, up }) {
    if (change)
        return label("orange", change);
    return up === undefined ? "" : label(up ? "green" : "grey", up ? "up" : "down");
}

export function networkTab({ name: node }) {
    const { value: network, error } = query("node.network.list", {}, { node, seconds: 3 });
    const key = row => `interface-${row.name}`;
    const list = (title, name) => ({ title, cell: row => row[name]?.join(", ") ?? "" });
    const isEditable = network && !network.confirm_within;
    const actions = isEditable && adminButton("interfaces-add", "Add interface", () => interfaceForm(node, network.interfaces));
    return [
        network && pendingAlert(node, network),
        card({ title: "Network interfaces", actions }, loaded(query("inventory.network", {}, { node, seconds: 15 }), state => table({
            id: "interfaces", label: "Network interfaces", rows: listRows(state, network ?? {}), key,
            columns: [
                { title: "Name", cell: row => row.name },
                { title: "Type", cell: row => row.vlan ? `VLAN ${row.vlan} on ${row.parent}` : { ...KINDS, nic: "NIC" }[row.kind || "nic"] ?? row.kind },
                { title: "State", cell: stateLabel },
                list("Addresses", "addresses"), list("Gateway", "gateways"), list("Ports", "ports"),
                { title: "MTU", kind: "optional", cell: row => String(row.mtu ?? "") },
                isEditable && actionColumn(key, row => row.name, ({ name, kind }) => [
                    network.interfaces[name] && formItem("edit", "Edit", () => interfaceForm(node, network.interfaces, name)),
                    network.interfaces[name] && kind !== "nic" && formItem("delete", "Delete", () => deleteInterfaceForm(node, name), true),
                ]),
            ],
        })), error && quiet(`The interfaces cannot be changed here: ${error.message}`)),
    ];
}
