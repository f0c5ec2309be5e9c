/* The forms that set Ceph up, and that add, remove and replace its disks. */

import { nodes } from "../core/cluster.js";
import { call } from "../core/service.js";

const WIPE_WORD = "erase";
const DISK_HELP = "A whole disk that the node does not use, such as /dev/sdb.";

/* The disks of a node's last health check. Those without SMART data are missing, so any name is accepted. */
function suggestDisks(name) {
    const disks = nodes().find(node => node.name === name)?.report.parts.health?.value?.disks ?? [];
    return disks.map(({ path, model, serial }) => ({ value: path, label: `${model} ${serial}` }));
}

function wipeFields(values, label) {
    return [
        { name: "wipe", label, type: "checkbox" },
        values.wipe && {
            name: "consent", label: `To confirm, type ${WIPE_WORD}`, required: true,
            validate: text => text !== WIPE_WORD && "The text does not match.",
        },
    ];
}

export function initCephForm(members) {
    const listDisks = values => members.flatMap(node => (values[`disks-${node}`] ?? []).map(disk => ({ node, disk })));
    const nameDisks = disks => disks.map(({ node, disk }) => `${node}:${disk}`);
    return {
        title: "Set up Ceph", submit: "Set up", success: "Ceph has accepted the disks", operation: "ceph.init",
        text: "Enter whole, unused disks of at least three nodes, or of two nodes that have a quorum device. " +
            "Separate a node's disks with commas. All disks are checked before the first is erased.",
        danger: values => values.wipe && `All data on these disks will be erased: ${nameDisks(listDisks(values)).join(", ")}`,
        fields: values => [
            ...members.map(node => ({ name: `disks-${node}`, label: `Disks of ${node}`, type: "list", options: suggestDisks(node) })),
            ...wipeFields(values, "Erase disks that contain data"),
            {
                name: "network", label: "Network for Ceph's traffic", advanced: true,
                help: "A CIDR, such as 198.51.100.0/24, in which every node has an address. The default is Corosync's link 0.",
            },
            {
                name: "monitor", label: "Address of the third monitor", advanced: true,
                help: "Only two nodes need it. The default is the quorum device's address.",
            },
        ],
        request: values => ({ disks: listDisks(values), wipe: values.wipe, network: values.network, monitor: values.monitor }),
        command: ({ disks }) => ["ceph init", { disks: nameDisks(disks) }],
    };
}

export const addCephDiskForm = members => ({
    title: "Add a disk to Ceph", submit: "Add", success: ({ node, disk }) => `${disk} of ${node} was added to Ceph`,
    operation: "ceph.add-disk", node: ({ node }) => node,
    text: "Ceph will move a part of the data to the disk. A disk that already belongs to this cluster's Ceph keeps its data.",
    danger: ({ node, disk, wipe }) => wipe && `All data on ${disk ?? "the disk"} of ${node ?? "the node"} will be erased.`,
    fields: values => [
        { name: "node", label: "Node", type: "select", options: members, required: true },
        { name: "disk", label: "Disk", options: suggestDisks(values.node), required: true, help: DISK_HELP },
        ...wipeFields(values, "Erase the disk if it contains data"),
        { name: "database", label: "Faster disk for its database", options: suggestDisks(values.node), placeholder: "None", advanced: true },
    ],
    request: ({ disk, wipe, database }) => ({ disk, wipe, database }),
});

export const removeCephDiskForm = ({ name }) => ({
    title: `Remove ${name} from Ceph?`, submit: "Remove", success: `${name} was removed`,
    text: "Its data will first be copied to the other disks, which can take hours. The disk is not erased.",
    danger: "Ceph will lose the disk's capacity. The removal continues even if you cancel the task.",
    operation: "ceph.remove-disk", request: { disk: name },
});

export function replaceCephDiskForm({ name, node }) {
    const form = {
        title: `Replace ${name} on ${node}`, submit: "Replace", success: `${name} was replaced`,
        text: `The new disk will be added, and then ${name} will be drained and removed, which can take hours.`,
        danger: values => values.wipe && `All data on ${values.new ?? "the new disk"} of ${node} will be erased.`,
        fields: values => [
            { name: "new", label: "New disk", options: suggestDisks(node), required: true, help: DISK_HELP },
            ...wipeFields(values, "Erase the new disk if it contains data"),
        ],
        operation: "disk.replace.plan", node,
        request: values => ({ old: name, new: values.new, wipe: values.wipe }),
        command: ["disk replace"],
        // The plan identifies the new disk, so that no other disk that gets its name is erased.
        async run(values, options) {
            const plan = await call(form.operation, form.request(values), { ...options, node });
            return call("disk.replace", plan.request, { ...options, node });
        },
    };
    return form;
}
