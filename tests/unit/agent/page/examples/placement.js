import { automaticBalanceForm, balanceForm, deletePlacementRuleForm, placementRuleForm } from "../../../../../agent/page/cluster/placement.js";

const GUESTS = ["db1", "db2", "db3"];
const RULE = { name: "replicas", keep: "apart", guests: ["db1", "db2"], strict: true, enabled: true, description: "" };

export default [
    [placementRuleForm, [GUESTS], { name: "replicas", guests: RULE.guests, strict: false }],
    [placementRuleForm, [GUESTS, RULE], { keep: "together", guests: GUESTS, enabled: false }],
    [deletePlacementRuleForm, [RULE], {}],
    [balanceForm, [], {}],
    [automaticBalanceForm, [true], {}],
    [automaticBalanceForm, [false], {}],
];
