/* Replication jobs, and the age of each replica. */

import { clusterPart, guests, overview } from "../core/cluster.js";
import { bytes, compareText, duration } from "../core/format.js";
import { listStorages } from "../storage/list.js";
import { card, failure, label } from "../widgets/basic.js";
import { perform } from "../widgets/form.js";
import { table } from "../widgets/table.js";
import { actionColumn, adminButton, durationField, durationWord, formItem, parseDuration } from "./controls.js";

/* The nodes that have ZFS. */
export function listZfsNodes() {
    return [...new Set(listStorages().filter(storage => storage.kind === "zfs").map(storage => storage.node))];
}

/* `job` is { guest, nodes, every }, or undefined for a new one. Each of the `candidates` has its `name` and `node`. */
export const replicationForm = (candidates, members, job) => ({
    title: job ? `Edit the replication of ${job.guest}` : "Add a replication job", edit: Boolean(job), success: "Saved the replication job",
    text: "The guest's disks must be on ZFS. After a failover, the changes since the last replication are lost.", operation: "replicate.add",
    fields: ({ guest }) => [
        !job && { name: "guest", label: "Guest", type: "select", options: candidates.map(one => one.name).sort(compareText), required: true },
        {
            name: "nodes", label: "Target nodes", type: "checkboxes", value: job?.nodes, required: true,
            options: members.filter(node => node !== candidates.find(one => one.name === guest)?.node),
        },
        durationField("every", "Interval", durationWord(job?.every ?? 900)),
    ],
    request: ({ guest = job.guest, nodes, every }) => ({ guest, nodes, every: parseDuration(every) }),
    command: (_request, { every }) => ["replicate create", { every }],
});

export const replicateNowForm = guest => ({
    title: `Replicate ${guest}`, success: `Replicated ${guest}`, operation: "replicate.run", request: { guest },
});

export const removeReplicationForm = guest => ({
    title: `Stop replicating ${guest}?`, danger: `The job will be deleted for all target nodes, so ${guest} can no longer fail over to a replica.`,
    submit: "Delete job", success: "Deleted the replication job", operation: "replicate.remove", command: ["replicate delete"], request: { guest },
});

function age(job) {
    return job.age === null ? label("orange", "never") : label(job.age > 2 * job.every ? "orange" : "green", duration(job.age));
}

export function replicationTab() {
    const rows = clusterPart("replicas")?.jobs ?? [];
    const key = job => `replica-${job.guest}-${job.target}`;
    const targets = guest => rows.filter(job => job.guest === guest).map(job => job.target);
    const withZfs = listZfsNodes();
    const add = () => replicationForm(guests().filter(({ name, node }) => withZfs.includes(node) && !targets(name).length), withZfs);
    const edit = job => replicationForm([], [...new Set([...withZfs, ...targets(job.guest)])].filter(node => node !== job.source), { ...job, nodes: targets(job.guest) });
    return card({ title: "Replication", actions: withZfs.length > 1 && adminButton("replicas-add", "Add job", add) },
                failure(overview().value.cluster.parts.replicas?.error, "warning"), table({
                    id: "replicas", label: "Replication", rows, key, below: job => failure(job.error, "warning"),
                    empty: withZfs.length > 1 ? "There are no replication jobs." : "Replication needs ZFS on at least two nodes.",
                    columns: [
                        { title: "Guest", cell: job => job.guest, sort: job => job.guest },
                        { title: "Nodes", cell: job => `${job.source} → ${job.target}` },
                        { title: "Schedule", cell: job => `every ${duration(job.every)}` },
                        { title: "Age", cell: age, sort: job => job.age ?? Number.MAX_VALUE },
                        { title: "Last sent", cell: job => job.bytes === null ? "" : bytes(job.bytes) },
                        actionColumn(key, job => job.guest, job => [
                            { name: "run", title: "Replicate now", run: () => perform(replicateNowForm(job.guest)) },
                            formItem("edit", "Edit", () => edit(job)),
                            formItem("delete", "Delete", () => removeReplicationForm(job.guest), true),
                        ]),
                    ],
                }));
}
