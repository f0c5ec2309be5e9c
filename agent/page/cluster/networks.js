/* Guest networks, with the port forwards and DHCP reservations of those that use NAT. */

import { query } from "../core/store.js";
import { card, loaded } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { actionColumn, adminButton, formItem, nameField, namedRows, nodeNames } from "./controls.js";

const KINDS = [{ value: "vlan", label: "VLAN on a bridge of the nodes" }, { value: "nat", label: "Private subnet with NAT" }];

/* `network` is undefined for a new one. */
export const networkForm = (members, network) => ({
    title: network ? `Edit network ${network.name}` : "Add a network", edit: Boolean(network), success: "Saved the network",
    operation: network ? "network.set" : "network.add", command: [network ? "network set" : "network create"],
    fields: ({ kind = network?.nat ? "nat" : "vlan" }) => [
        !network && nameField([], { errors: /name|already exists/ }),
        !network && { name: "kind", label: "Type", type: "select", options: KINDS, value: "vlan", required: true },
        ...kind === "vlan"
            ? [
                { name: "vlan", label: "VLAN ID", type: "number", min: 2, max: 4094, value: network?.vlan, required: true, half: true },
                { name: "bridge", label: "Bridge", value: network?.bridge ?? "vmbr0", required: true, half: true },
            ]
            : [
                { name: "nat", label: "Gateway and subnet", value: network?.nat, placeholder: "10.10.0.1/24", required: true },
                { name: "dhcp", label: "Lease the upper half of the subnet by DHCP", type: "checkbox", value: network?.dhcp ?? true },
            ],
        members.length > 1 &&
            { name: "nodes", label: "Nodes", type: "checkboxes", options: members, value: network?.nodes, help: "If none is selected, all nodes have the network." },
    ],
    request: ({ kind: _kind, nodes, ...values }, changed) =>
        network ? { name: network.name, ...changed } : { ...values, nodes: nodes?.length ? nodes : undefined },
});

export const removeNetworkForm = ({ name }) => ({
    title: `Delete network ${name}?`, danger: `The network ${name} will be deleted on all nodes, with its port forwards and reservations.`,
    submit: "Delete", success: `Deleted network ${name}`, operation: "network.remove", command: ["network delete"], request: { name },
});

export const addForwardForm = ({ name }) => ({
    title: `Forward a port to ${name}`, submit: "Add", success: "Added the port forward", operation: "network.forward.add",
    fields: [
        { name: "port", label: "Port of the nodes", type: "number", min: 1, max: 65535, required: true, half: true, sets: ["forwards"] },
        { name: "protocol", label: "Protocol", type: "select", options: ["tcp", "udp"], value: "tcp", required: true, half: true },
        { name: "to", label: "Address and port of the guest", placeholder: "10.10.0.10:80", required: true },
    ],
    request: values => ({ name, ...values }),
});

export const removeForwardForm = ({ name }, { port, protocol, to }) => ({
    title: "Delete the port forward?", danger: `Port ${port}/${protocol} of the nodes will no longer lead to ${to}.`, submit: "Delete",
    success: "Deleted the port forward", operation: "network.forward.remove", request: { name, port, protocol },
});

export const addReservationForm = ({ name }) => ({
    title: `Reserve an address in ${name}`, submit: "Add", success: "Added the reservation", operation: "network.reservation.add",
    fields: [
        { name: "mac", label: "MAC address", placeholder: "52:54:00:12:34:56", required: true, half: true },
        { name: "address", label: "IPv4 address", required: true, half: true },
    ],
    request: values => ({ name, ...values }),
});

export const removeReservationForm = ({ name }, mac) => ({
    title: "Delete the reservation?", danger: `The NIC ${mac} will lose its reserved address.`, submit: "Delete",
    success: "Deleted the reservation", operation: "network.reservation.remove", request: { name, mac },
});

function natCard(network) {
    const id = `nat-${network.name}`;
    const key = row => `${id}-${row.id}`;
    const rows = [
        ...network.forwards.map(one => ({
            id: `${one.protocol}-${one.port}`, kind: "Port forward", from: `${one.port}/${one.protocol}`, to: one.to, remove: () => removeForwardForm(network, one),
        })),
        ...Object.entries(network.reservations).map(([mac, to]) => ({
            id: mac, kind: "DHCP reservation", from: mac, to, remove: () => removeReservationForm(network, mac),
        })),
    ];
    return rows.length > 0 && card({ id, title: `Forwards and reservations of ${network.name}` }, table({
        id: `${id}-table`, label: `Forwards and reservations of ${network.name}`, rows, key,
        columns: [
            { title: "Type", cell: row => row.kind }, { title: "Port or MAC", cell: row => row.from }, { title: "Guest", cell: row => row.to },
            actionColumn(key, row => row.from, row => [formItem("delete", "Delete", row.remove, true)]),
        ],
    }));
}

export function networksTab() {
    const key = network => `network-${network.name}`;
    return loaded(query("network.list"), ({ networks }) => [
        card({ id: "guest-networks", title: "Guest networks", actions: adminButton("networks-add", "Add network", () => networkForm(nodeNames())) }, table({
            id: "networks", label: "Guest networks", rows: namedRows(networks), key, empty: "There are no guest networks. Guests can use the nodes' bridges.",
            columns: [
                { title: "Name", cell: one => one.name },
                { title: "Type", cell: one => one.nat ? `NAT ${one.nat}${one.dhcp ? " with DHCP" : ""}` : `VLAN ${one.vlan} on ${one.bridge ?? "vmbr0"}` },
                { title: "Nodes", cell: one => one.nodes.join(", ") || "all" },
                actionColumn(key, one => one.name, one => [
                    formItem("edit", "Edit", () => networkForm(nodeNames(one.nodes), one)),
                    one.nat && formItem("forward", "Forward a port", () => addForwardForm(one)),
                    one.nat && formItem("reserve", "Reserve an address", () => addReservationForm(one)),
                    formItem("delete", "Delete", () => removeNetworkForm(one), true),
                ]),
            ],
        })),
        namedRows(networks).map(natCard),
    ]);
}
