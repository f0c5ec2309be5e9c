import { drainForm, endMaintenanceForm } from "../../../../../agent/page/nodes/maintenance.js";
import { checkUpgradeForm, resumeUpgradeForm, rollBackForm, startUpgradeForm } from "../../../../../agent/page/nodes/upgrade.js";

export default [
    [drainForm, ["node2"], { stay: true }],
    [endMaintenanceForm, ["node2"], {}],
    [checkUpgradeForm, [], { source: "https://example.org/slipway" }],
    [startUpgradeForm, [], { release: "2027-01", pause: true, accept: ["memory", "space"] }],
    [resumeUpgradeForm, [], {}],
    [resumeUpgradeForm, ["node2"], {}],
    [rollBackForm, ["node2"], {}],
];
