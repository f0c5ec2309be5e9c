/* The firewall of the cluster and its nodes, with security groups and address sets. */

import { h } from "../core/dom.js";
import { query } from "../core/store.js";
import { card, facts, label, loaded, quiet } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { actionColumn, adminButton, formItem, nameField, namedRows } from "./controls.js";
import { ADDRESSES_HELP, addRuleButton, addRuleForm, confirmationAlert, ruleTable } from "./firewall-rules.js";

const CLUSTER = { level: "cluster", name: "" };
const POLICIES = ["drop", "accept"];
const TIMER = "A change that could lock you out is reverted after a minute unless you confirm it.";

export const switchFirewallForm = enabled => ({
    title: `${enabled ? "Enable" : "Disable"} the firewall?`, submit: enabled ? "Enable" : "Disable",
    text: enabled && `All nodes will enforce the rules of nodes and guests. ${TIMER}`,
    danger: !enabled && "The traffic of all nodes and guests will no longer be filtered. The rules are kept.",
    success: `${enabled ? "Enabled" : "Disabled"} the firewall`, operation: "firewall.set", request: { enabled },
    command: [`firewall ${enabled ? "enable" : "disable"}`],
});

export const firewallSettingsForm = settings => ({
    title: "Edit the firewall's settings", text: TIMER, edit: true, success: "Saved the firewall's settings", operation: "firewall.set",
    fields: [
        { name: "policy", label: "Policy if no rule matches", type: "select", options: POLICIES, value: settings.policy, required: true },
        {
            name: "management", label: "Management addresses", type: "list", value: settings.management,
            help: `They may use SSH, the web UI and the API. ${ADDRESSES_HELP}`,
        },
    ],
    request: (_values, changed) => changed,
});

export const nodePolicyForm = (name, policy) => ({
    title: `Edit the firewall policy of ${name}`, text: TIMER, edit: true, success: "Saved the policy", operation: "firewall.node",
    fields: [{ name: "policy", label: "Policy if no rule matches", type: "select", options: POLICIES, value: policy, placeholder: "As in the cluster" }],
    request: values => ({ name, policy: values.policy ?? null }),
    command: request => ["firewall node", { policy: request.policy ?? "cluster" }],
});

/* A group is created with its first rule. */
export function addSecurityGroupForm(settings) {
    const form = name => addRuleForm({ level: "group", name }, settings);
    return {
        ...form(""), title: "Add a security group", text: "Enter the group's name and its first rule.", success: "Added the group",
        fields: values => [nameField(Object.keys(settings.group)), ...form("").fields(values)],
        request: ({ name, ...values }) => form(name).request(values),
        command: request => form(request.name).command(request),
    };
}

/* `set` is undefined for a new one. */
export const addressSetForm = (taken, set) => ({
    title: set ? `Edit address set ${set.name}` : "Add an address set", edit: Boolean(set), success: "Saved the address set",
    operation: "firewall.address-set",
    fields: [
        !set && nameField(taken, { help: "Rules use the set as @NAME." }),
        { name: "addresses", label: "Addresses", type: "list", value: set?.addresses, placeholder: "192.0.2.7, 198.51.100.0/24" },
        { name: "comment", label: "Comment", value: set?.comment },
    ],
    request: (values, changed) => ({ name: set?.name ?? values.name, addresses: values.addresses, comment: changed.comment }),
    command: ({ addresses }) => ["firewall address-set", { addresses: addresses.join(",") }],
});

export const removeEntryForm = place => ({
    title: `Delete ${place.name}?`, submit: "Delete", success: `Deleted ${place.name}`, operation: "firewall.remove", request: place,
    danger: place.level === "group" ? `The security group ${place.name} and its rules will be deleted.` : `The address set ${place.name} will be deleted.`,
    command: ["firewall delete", { [place.level]: place.name }],
});

function stateLabel({ enabled }) {
    return enabled ? label("green", "enabled") : label("grey", "disabled");
}

function settingsCard(settings) {
    const actions = [
        adminButton("firewall-edit", "Edit", () => firewallSettingsForm(settings)),
        adminButton("firewall-switch", settings.enabled ? "Disable" : "Enable", () => switchFirewallForm(!settings.enabled)),
    ];
    return card({ id: "firewall", title: "Firewall", actions }, facts([
        ["State", stateLabel(settings)], ["Policy", settings.policy],
        ["Management addresses", settings.management.join(", ") || "none"],
        ["Nodes with own settings", namedRows(settings.node).filter(node => node.policy || node.rule.length).map(node => node.name).join(", ") || "none"],
        ["Filtered guests", namedRows(settings.guest).filter(guest => guest.enabled).map(guest => guest.name).join(", ") || "none"],
    ]));
}

function groupsCard(settings) {
    const groups = namedRows(settings.group).map(({ name, comment }) => {
        const place = { level: "group", name };
        return h("div", { id: `group-${name}`, class: "slipway-stack" },
                 h("div", { class: "slipway-header" }, h("h3", { class: "pf-v6-c-title pf-m-md" }, name),
                   h("div", { class: "slipway-row" }, addRuleButton(place, settings),
                     adminButton(`group-${name}-delete`, "Delete group", () => removeEntryForm(place), "link"))),
                 comment ? quiet(comment) : null, ruleTable(place, settings));
    });
    return card({ id: "security-groups", title: "Security groups", actions: adminButton("group-add", "Add group", () => addSecurityGroupForm(settings)) },
                groups.length ? groups : quiet("A security group is a list of rules that nodes and guests can share. There are none."));
}

function addressSetsCard({ address_set: sets }) {
    const key = set => `address-set-${set.name}`;
    const actions = adminButton("address-sets-add", "Add address set", () => addressSetForm(Object.keys(sets)));
    return card({ title: "Address sets", actions }, table({
        id: "address-sets", label: "Address sets", rows: namedRows(sets), key, empty: "There are no address sets.",
        columns: [
            { title: "Name", cell: set => `@${set.name}` },
            { title: "Addresses", cell: set => set.addresses.join(", ") },
            { title: "Comment", cell: set => set.comment },
            actionColumn(key, set => set.name, set => [
                formItem("edit", "Edit", () => addressSetForm([], set)),
                formItem("delete", "Delete", () => removeEntryForm({ level: "address_set", name: set.name }), true),
            ]),
        ],
    }));
}

export function firewallTab() {
    return loaded(query("firewall.show"), status => [
        confirmationAlert(status), settingsCard(status.settings),
        card({ id: "cluster-rules", title: "Rules of all nodes", actions: addRuleButton(CLUSTER, status.settings) }, ruleTable(CLUSTER, status.settings)),
        groupsCard(status.settings), addressSetsCard(status.settings),
    ]);
}

export function nodeFirewallTab(name) {
    return loaded(query("firewall.show"), status => {
        const { settings } = status;
        const place = { level: "node", name };
        const policy = settings.node[name]?.policy;
        const actions = [adminButton("firewall-policy", "Edit policy", () => nodePolicyForm(name, policy)), addRuleButton(place, settings)];
        return [confirmationAlert(status), card(
            { id: "firewall", title: "Firewall", actions },
            facts([["State", stateLabel(settings)], ["Policy", policy ?? `${settings.policy}, as in the cluster`]]),
            quiet("These rules precede those of all nodes."), ruleTable(place, settings))];
    });
}
