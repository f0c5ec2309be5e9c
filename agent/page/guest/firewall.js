/* A guest's firewall. It needs a role on the whole cluster. */

import { adminButton } from "../cluster/controls.js";
import { ADDRESSES_HELP, addRuleButton, confirmationAlert, ruleTable } from "../cluster/firewall-rules.js";
import { query } from "../core/store.js";
import { alert, card, facts, label, link, loaded, quiet } from "../widgets/basic.js";
import { yesNo } from "./controls.js";

const POLICIES = ["drop", "accept"];
const DEFAULTS = { enabled: true, policy_out: "accept", mac_filter: true, addresses: [], router: false, dhcp: true, unfiltered_nics: [] };
const AUTOMATIC = "drop once a rule accepts traffic";
const isAutomatic = entry => entry.policy_in === "accept" && Boolean(entry.spellings?.["policy-in"]);

/* `current` is undefined if the guest has no firewall yet. */
export function guestFirewallForm({ name }, current) {
    const start = current ?? DEFAULTS;
    const policy = (key, text) => ({ name: key, label: text, type: "select", options: POLICIES, value: start[key], required: true, half: true });
    const automatic = (!current || isAutomatic(current)) && { value: undefined, required: false, placeholder: AUTOMATIC };
    return {
        title: `${current ? "Edit" : "Set up"} the firewall of ${name}`, edit: Boolean(current), success: "Saved the firewall", operation: "firewall.guest",
        text: "A policy decides about the traffic that no rule matches.",
        fields: [
            { name: "enabled", label: "Filter the guest's traffic", type: "checkbox", value: start.enabled },
            { ...policy("policy_in", "Incoming policy"), ...automatic }, policy("policy_out", "Outgoing policy"),
            { name: "addresses", label: "Permitted source addresses", type: "list", value: start.addresses, placeholder: "Any", help: ADDRESSES_HELP, advanced: true },
            { name: "mac_filter", label: "Drop frames from other MAC addresses than its own", type: "checkbox", value: start.mac_filter, advanced: true },
            { name: "router", label: "Permit DHCP replies and router advertisements", type: "checkbox", value: start.router, advanced: true },
            { name: "dhcp", label: "Let its DHCP client pass without rules", type: "checkbox", value: start.dhcp, advanced: true },
            { name: "unfiltered_nics", label: "NICs that are not filtered", type: "list", value: start.unfiltered_nics, placeholder: "None", help: "For example net1", advanced: true },
        ],
        request: (_values, changed) => ({ name, ...changed }),
    };
}

export function firewallTab(guest) {
    return loaded(query("firewall.show"), status => {
        const { settings } = status;
        const own = Object.hasOwn(settings.guest, guest.name) ? settings.guest[guest.name] : undefined;
        const place = { level: "guest", name: guest.name };
        const actions = adminButton("firewall-edit", own ? "Edit" : "Set up", () => guestFirewallForm(guest, own));
        return [
            confirmationAlert(status),
            own?.enabled && !settings.enabled && alert("warning", "The cluster's firewall is disabled, so the guest is not filtered", link("Show the cluster's firewall", ["cluster", "firewall"])),
            card({ id: "firewall", title: "Firewall", actions }, own
                ? facts([
                    ["State", own.enabled ? label("green", "enabled") : label("grey", "disabled")], ["Incoming policy", isAutomatic(own) ? AUTOMATIC : own.policy_in], ["Outgoing policy", own.policy_out],
                    ["MAC filter", yesNo(own.mac_filter)], ["Source addresses", own.addresses.join(", ") || "any"],
                    ["DHCP needs no rules", yesNo(own.dhcp ?? true)], ["Unfiltered NICs", own.unfiltered_nics?.join(", ") || "none"],
                ])
                : quiet("The guest has no firewall, so its traffic is not filtered.")),
            own && card({ id: "guest-rules", title: "Rules", actions: addRuleButton(place, settings) }, ruleTable(place, settings)),
        ];
    });
}
