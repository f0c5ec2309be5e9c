/* The firewall rules of the cluster, a node, a security group or a guest. A `place` is { level, name }, and
 * `settings` are those of the operation firewall.show. */

import { h } from "../core/dom.js";
import { count } from "../core/format.js";
import { may } from "../core/rights.js";
import { subscribe } from "../core/store.js";
import { alert, button, buttons, label } from "../widgets/basic.js";
import { perform } from "../widgets/form.js";
import { table } from "../widgets/table.js";
import { actionColumn, adminButton, formItem } from "./controls.js";

const COLORS = { accept: "green", drop: "red", reject: "orange" };
const PORT_PROTOCOLS = ["tcp", "udp", "sctp"];
const PROTOCOLS = [...PORT_PROTOCOLS, "icmp", "gre", "esp", "ah", "vrrp", "ospf"];
const GROUP = "group:";
const NEW_RULE = { action: "accept", direction: "in", enabled: true };
export const ADDRESSES_HELP = "IP addresses, networks, and address sets as @NAME.";

function listGiven(rule) {
    return Object.entries(rule).filter(([name, value]) => name !== "spellings" && value !== NEW_RULE[name] && value?.length);
}

function ruleOptions({ level, name, rule: { group, action, enabled, log, ...rule } }) {
    return { ...Object.fromEntries(listGiven(rule)), action, enabled, log, use_group: group, [level]: name };
}

function describeRule({ action, ...rule }) {
    return [action ?? "use", ...listGiven(rule).flat()].join(" ");
}

function ruleFields(place, settings, rule, position) {
    const groups = place.level === "group" ? [] : Object.keys(settings.group);
    const actions = [...Object.keys(COLORS), ...groups.map(name => ({ value: GROUP + name, label: `use the group ${name}` }))];
    const list = (name, text, more) => ({ name, label: text, type: "list", value: rule[name], half: true, placeholder: "Any", ...more });
    const validate = words => {
        const unknown = words.find(word => word.startsWith("@") && !Object.hasOwn(settings.address_set, word.slice(1)));
        return unknown && `There is no address set ${unknown.slice(1)}.`;
    };
    return ({ action, protocol }) => {
        const hasConditions = !action?.startsWith(GROUP);
        const hasPorts = hasConditions && PORT_PROTOCOLS.includes(protocol);
        return [
            { name: "action", label: "Action", type: "select", options: actions, value: rule.action ?? GROUP + rule.group, required: true, half: true },
            hasConditions && ["guest", "group"].includes(place.level) &&
                { name: "direction", label: "Direction", type: "select", options: ["in", "out"], value: rule.direction, required: true, half: true },
            hasConditions && { name: "protocol", label: "Protocol", type: "select", options: PROTOCOLS, value: rule.protocol, placeholder: "Any", half: true },
            hasPorts && list("ports", "Destination ports", { help: "For example: 80, 443, 8000-8080" }),
            hasConditions && list("source", "Source", { help: ADDRESSES_HELP, half: false, validate }),
            hasConditions && list("destination", "Destination", { half: false, validate }),
            { name: "comment", label: "Comment", value: rule.comment },
            { name: "enabled", label: "Enabled", type: "checkbox", value: rule.enabled },
            hasPorts && list("source_ports", "Source ports", { advanced: true }),
            place.level !== "group" && {
                name: "interface", label: "Interface", value: rule.interface, placeholder: "Any", advanced: true, half: true,
                help: `For example: ${place.level === "guest" ? "net0" : "vmbr0"}`,
            },
            { name: "position", label: "Position", type: "number", min: 1, value: position, placeholder: "Last", advanced: true, half: true },
            hasConditions && { name: "log", label: "Log matches to the kernel's log", type: "checkbox", value: rule.log, advanced: true },
        ];
    };
}

function toRule({ action, position: _position, ...conditions }) {
    return { ...conditions, ...action.startsWith(GROUP) ? { group: action.slice(GROUP.length) } : { action } };
}

export const addRuleForm = (place, settings) => ({
    title: "Add a firewall rule", submit: "Add", success: "Added the rule", operation: "firewall.rule.add",
    fields: ruleFields(place, settings, NEW_RULE),
    request: values => ({ ...place, rule: toRule(values), position: values.position }),
    command: request => ["firewall rule add", ruleOptions(request)],
});

/* `expected` makes the change fail if another administrator has changed or renumbered the rule. */
export const editRuleForm = (place, settings, rule, number) => ({
    title: `Edit rule ${number}`, edit: true, success: "Saved the rule", operation: "firewall.rule.replace",
    fields: ruleFields(place, settings, rule, number),
    request: (values, changed) => ({ ...place, number, expected: rule, rule: toRule(values), position: changed.position || undefined }),
    command: request => ["firewall rule replace", ruleOptions(request)],
});

export const moveRuleForm = (place, rule, number, position) => ({
    title: `Move rule ${number}`, success: "Moved the rule", operation: "firewall.rule.replace",
    request: { ...place, number, expected: rule, rule, position },
    command: request => ["firewall rule replace", ruleOptions(request)],
});

export const removeRuleForm = (place, rule, number) => ({
    title: `Delete rule ${number}?`, submit: "Delete", success: "Deleted the rule", operation: "firewall.rule.remove",
    danger: `This rule will be deleted: ${describeRule(rule)}`,
    request: { ...place, number, expected: rule },
    command: ["firewall rule remove", { [place.level]: place.name }],
});

export const confirmFirewallForm = () => ({
    title: "Keep the firewall change", success: "Confirmed the firewall change", operation: "firewall.confirm",
    request: {},
});

function ruleId({ level, name }) {
    return name ? `rules-${level}-${name}` : `rules-${level}`;
}

export function addRuleButton(place, settings) {
    return adminButton(`${ruleId(place)}-add`, "Add rule", () => addRuleForm(place, settings));
}

export function ruleTable(place, settings) {
    const rules = (place.level === "cluster" ? settings : settings[place.level][place.name])?.rule ?? [];
    const id = ruleId(place);
    const key = ({ number }) => `${id}-${number}`;
    const endpoint = (addresses, ports) => `${addresses.join(", ") || "any"}${ports.length ? `, port ${ports.join(", ")}` : ""}`;
    const condition = (title, text) => ({ title, cell: ({ rule }) => rule.group ? "" : text(rule) });
    const move = (name, title, { rule, number }, step) => rules[number - 1 + step] &&
        { name, title, run: () => perform(moveRuleForm(place, rule, number, number + step)) };
    return table({
        id, label: "Firewall rules", key, empty: "There are no rules.", rows: rules.map((rule, index) => ({ rule, number: index + 1 })),
        columns: [
            { title: "Rule", cell: ({ number }) => String(number) },
            {
                title: "Action",
                cell: ({ rule }) => buttons(
                    rule.group ? label("blue", `group ${rule.group}`) : label(rule.enabled ? COLORS[rule.action] : "grey", `${rule.action} ${rule.direction}`),
                    rule.interface && `on ${rule.interface}`, rule.log && label("grey", "logged"), !rule.enabled && label("grey", "disabled")),
            },
            condition("Protocol", rule => rule.protocol ?? "any"),
            condition("Source", rule => endpoint(rule.source, rule.source_ports)),
            condition("Destination", rule => endpoint(rule.destination, rule.ports)),
            { title: "Comment", cell: ({ rule }) => rule.comment },
            actionColumn(key, ({ number }) => `rule ${number}`, row => [
                formItem("edit", "Edit", () => editRuleForm(place, settings, row.rule, row.number)),
                move("up", "Move up", row, -1), move("down", "Move down", row, 1),
                formItem("delete", "Delete", () => removeRuleForm(place, row.rule, row.number), true),
            ]),
        ],
    });
}

/* When each result of firewall.show was first displayed. */
const received = new WeakMap();

/* The countdown of a change that awaits confirmation, or null. `status` is the result of firewall.show. */
export function confirmationAlert(status) {
    if (!status.confirm_within)
        return null;
    if (!received.has(status))
        received.set(status, Date.now());
    subscribe("seconds", publish => publish(Date.now()), 1);
    const left = Math.max(0, status.confirm_within - Math.floor((Date.now() - received.get(status)) / 1000));
    return h("div", { id: "firewall-confirmation" }, alert(
        "warning", `The last firewall change will be reverted in ${count(left, "second")}`,
        h("p", {}, "Open connections are not cut, so this page proves nothing. Before you keep the change, verify that " +
            "you can still log in with a new connection: over SSH, or in a private window."),
        may("administrator") && button("Keep the change", () => perform(confirmFirewallForm()), { id: "firewall-confirm", kind: "primary" })));
}
