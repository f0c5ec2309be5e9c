/* The nodes' load, balancing, and the rules that keep guests apart or together. */

import { clusterPart } from "../core/cluster.js";
import { query } from "../core/store.js";
import { card, facts, failure, label, loaded } from "../widgets/basic.js";
import { table } from "../widgets/table.js";
import { actionColumn, adminButton, formItem, guestNames, nameField } from "./controls.js";

/** @typedef {Result<"ha.rule.list">[number]} PlacementRule */

const AFFINITIES = { apart: "On different nodes", together: "On one node" };

/* A row of `facts`, or nothing if no HA-managed guest runs. */
export function capacityFact() {
    /** @type {Result<"ha.placement">["shortages"]} */
    const shortages = clusterPart("placement")?.shortages;
    return shortages && ["Spare capacity", shortages.length
        ? [label("orange", "too little"), ` if ${shortages.map(one => one.node).join(" or ")} fails`]
        : [label("green", "enough"), " for the loss of any one node"]];
}

/** @type {(guests: string[], rule?: PlacementRule) => Form} */
export const placementRuleForm = (guests, rule) => ({
    title: rule ? `Edit rule ${rule.name}` : "Create a placement rule", edit: Boolean(rule), submit: rule ? "Save" : "Create",
    success: "Saved the rule", operation: rule ? "ha.rule.set" : "ha.rule.create",
    fields: [
        !rule && nameField([], { half: true }),
        {
            name: "keep", label: "Keep the guests", type: "select", value: rule?.keep ?? "apart", required: true, half: true,
            options: Object.entries(AFFINITIES).map(([value, text]) => ({ value, label: text })),
        },
        { name: "guests", label: "Guests", type: "checkboxes", options: guests, value: rule?.guests, required: true },
        { name: "strict", label: "Strict", type: "checkbox", value: rule?.strict ?? true, help: "A guest stays stopped rather than break a strict rule." },
        rule !== undefined && { name: "enabled", label: "Enabled", type: "checkbox", value: rule.enabled },
        { name: "description", label: "Notes", value: rule?.description },
    ],
    request: (values, changed) => rule ? { ...changed, name: rule.name } : { ...changed, keep: values.keep },
});

/** @param {PlacementRule} rule */
export const deletePlacementRuleForm = ({ name }) => ({
    title: `Delete rule ${name}?`, text: "Its guests stay where they are.", submit: "Delete", success: `Deleted rule ${name}`,
    operation: "ha.rule.delete", request: { name },
});

export const balanceForm = () => ({
    title: "Balance the cluster?", submit: "Balance", success: "Balanced the cluster", operation: "cluster.balance", request: {},
    text: "Running VMs on shared storage migrate live, one after another, until the rules hold and the load is even.",
});

/** @param {boolean} automatic */
export const automaticBalanceForm = automatic => ({
    title: `Turn automatic balancing ${automatic ? "on" : "off"}?`, submit: automatic ? "Turn on" : "Turn off",
    text: "The automatic mode migrates one VM at a time, once a node has been out of balance for 15 minutes.",
    success: `Automatic balancing is ${automatic ? "on" : "off"}`, operation: "cluster.balance.set", request: { automatic },
    command: () => ["cluster balance", { automatic }],
});

function loadCard() {
    const report = query("cluster.placement", {}, { seconds: 30 });
    /** @param {number} share */
    const percent = share => `${Math.round(100 * share)}%`;
    const automatic = report.value?.automatic;
    const actions = report.value && [
        adminButton("balance-now", "Balance now", balanceForm),
        adminButton("balance-automatic", `Turn automatic mode ${automatic ? "off" : "on"}`, () => automaticBalanceForm(!automatic)),
    ];
    return card({ title: "Load", actions }, loaded(report, ({ nodes }) => [
        facts([["Automatic balancing", automatic ? "on" : "off"], capacityFact()]),
        table({
            id: "loads", label: "Load", rows: nodes, key: row => `load-${row.node}`,
            columns: [
                { title: "Node", cell: row => row.node }, { title: "Active guests", cell: row => String(row.guests) },
                { title: "RAM", cell: row => percent(row.memory) }, { title: "CPU", cell: row => percent(row.cpu) },
                { title: "Accepts guests", cell: row => row.note ? `no, ${row.note}` : "yes" },
            ],
        }),
    ]));
}

function rulesCard() {
    /** @param {PlacementRule} row */
    const key = row => `placement-rule-${row.name}`;
    /** @param {PlacementRule} [row] */
    const form = row => placementRuleForm(guestNames(row?.guests), row);
    /** @param {PlacementRule} row */
    const state = row => row.violation ? label("orange", "violated") : row.enabled ? label("green", "holds") : "disabled";
    return card({ title: "Rules", actions: adminButton("placement-rules-add", "Create rule", form) }, loaded(query("ha.rule.list"), rows => table({
        id: "placement-rules", label: "Rules", rows, key, empty: "There are no rules. A rule keeps guests apart or together.",
        below: row => failure(row.violation, "warning"),
        columns: [
            { title: "Name", cell: row => row.name }, { title: "Guests", cell: row => row.guests.join(", ") },
            { title: "Kept", cell: row => `${AFFINITIES[row.keep]}${row.strict ? "" : ", if possible"}` },
            { title: "State", cell: state }, { title: "Notes", kind: "optional", cell: row => row.description },
            actionColumn(key, row => row.name, row => [
                formItem("edit", "Edit", () => form(row)), formItem("delete", "Delete", () => deletePlacementRuleForm(row), true),
            ]),
        ],
    })));
}

export const placementTab = () => [loadCard(), rulesCard()];
