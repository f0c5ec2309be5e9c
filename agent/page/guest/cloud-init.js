/* What Slipway configures inside a guest: cloud-init for a VM, and DNS for a container. */

import { count } from "../core/format.js";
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

export const dnsForm = ({ name }, dns) => ({
    title: `Edit the DNS settings of ${name}`, edit: true, success: `Saved ${name}`, operation: "container.set", fields: dnsFields(dns),
    request: (_values, changed) => ({ name, ...changed }),
});

function dnsFacts({ nameservers, search_domains: domains }) {
    return [["DNS servers", nameservers.join(", ") || "automatic"], ["Search domains", domains.join(", ") || "none"]];
}

export function cloudInitCard(guest, { cloud_init: current }) {
    const actions = formButton(guest, "cloud-init-edit", "Edit", () => cloudInitForm(guest, current), "Edit cloud-init");
    return card({ id: "cloud-init", title: "Cloud-init", actions }, current
        ? facts([
            ["User", current.user || "the image's default"], ["Password", current.password_hash ? "set" : "none"],
            ["SSH keys", count(current.ssh_keys.length, "key")], ...dnsFacts(current),
            current.user_data && ["User data", "a custom file, which has priority over these settings"],
        ])
        : quiet("This VM does not use cloud-init."));
}

export function dnsCard(guest, { dns }) {
    return card({ id: "dns", title: "DNS", actions: formButton(guest, "dns-edit", "Edit", () => dnsForm(guest, dns), "Edit DNS settings") }, facts(dnsFacts(dns)));
}
