/* What Slipway configures inside a guest: cloud-init for a VM, and DNS for a container. */

import { adminButton } from "../cluster/controls.js";
import { count } from "../core/format.js";
import { query } from "../core/store.js";
import { card, facts, quiet } from "../widgets/basic.js";
import { formButton } from "./controls.js";
import { dnsFields, splitLines, sshKeysField } from "./fields.js";

/* `current` is null if the VM does not use cloud-init. */
export const cloudInitForm = ({ name }, current) => ({
    title: `Edit cloud-init of ${name}`, edit: true, success: `Saved ${name}`, operation: "vm.set",
    text: "The guest applies changes at its next start. Its IP addresses are settings of its network interfaces.",
    fields: ({ enabled }) => [
        { name: "enabled", label: "Use cloud-init", type: "checkbox", value: Boolean(current) },
        ...enabled
            ? [
                { name: "user", label: "User", value: current?.user, placeholder: "The image's default", half: true },
                { name: "password", label: "Password", type: "password", placeholder: current?.password_hash ? "Unchanged" : "None", half: true },
                sshKeysField(current?.ssh_keys), ...dnsFields(current ?? {}),
            ]
            : [],
    ],
    danger: ({ enabled }) => current && !enabled && "The VM's cloud-init settings will be deleted.",
    request: (_values, changed) => ({ name, cloud_init: { ...changed, ssh_keys: splitLines(changed.ssh_keys) } }),
});

const PARTS = { user: "User data", vendor: "Vendor data", network: "Network configuration", meta: "Metadata" };

/* `current` has the VM's snippets by part. Saving copies all of them again. */
export const snippetsForm = ({ name }, current, listSnippets) => ({
    title: `Choose the snippets of ${name}`, success: `Saved ${name}`, operation: "vm.set",
    text: "The VM gets a copy of each snippet, which replaces that part of its settings at the next start. Add snippets under Storage.",
    fields: () => Object.entries(PARTS).map(([part, label]) => ({
        name: part, label, type: "select", value: current[part], placeholder: "None", half: true,
        options: [...new Set([current[part], ...listSnippets()].filter(Boolean))],
    })),
    request: values => ({ name, cloud_init: { snippets: Object.fromEntries(Object.entries(values).filter(([, snippet]) => snippet)) } }),
});

export const dnsForm = ({ name }, dns, writesFiles = true) => ({
    title: `Edit the DNS settings of ${name}`, edit: true, success: `Saved ${name}`, operation: "container.set",
    fields: [...dnsFields(dns), { name: "network_files", type: "checkbox", label: "Write DNS and NIC settings into the container's files", value: writesFiles }],
    request: (_values, changed) => ({ name, ...changed }),
});

function dnsFacts({ nameservers, search_domains: domains }) {
    return [["DNS servers", nameservers.join(", ") || "automatic"], ["Search domains", domains.join(", ") || "none"]];
}

export function cloudInitCard(guest, { cloud_init: current }) {
    const snippets = current?.snippets ?? {};
    const listSnippets = () => query("snippet.list", {}, { node: guest.node }).value?.map(one => `${one.storage}:${one.name}`) ?? [];
    const actions = [
        formButton(guest, "cloud-init-edit", "Edit", () => cloudInitForm(guest, current), "Edit cloud-init"),
        current && adminButton("snippets-edit", "Snippets", () => snippetsForm(guest, snippets, listSnippets)),
    ];
    return card({ id: "cloud-init", title: "Cloud-init", actions }, current
        ? facts([
            ["User", current.user || "the image's default"], ["Password", current.password_hash ? "set" : "none"],
            ["SSH keys", count(current.ssh_keys.length, "key")], ...dnsFacts(current),
            ...Object.entries(snippets).map(([part, snippet]) => [PARTS[part], `a copy of ${snippet}`]),
            current.user_data && !snippets.user && ["User data", "a custom file, which has priority over these settings"],
        ])
        : quiet("This VM does not use cloud-init."));
}

export function dnsCard(guest, { dns, network_files: writesFiles = true }) {
    return card({ id: "dns", title: "DNS", actions: formButton(guest, "dns-edit", "Edit", () => dnsForm(guest, dns, writesFiles), "Edit DNS settings") }, facts([
        ...dnsFacts(dns), !writesFiles && ["Network files", "not managed by Slipway"],
    ]));
}
