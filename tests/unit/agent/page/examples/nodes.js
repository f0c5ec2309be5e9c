import { nodeActionForm } from "../../../../../agent/page/nodes/actions.js";
import { drainForm, endMaintenanceForm } from "../../../../../agent/page/nodes/maintenance.js";
import { applyNetworkForm, confirmNetworkForm, deleteInterfaceForm, interfaceForm, revertNetworkForm } from "../../../../../agent/page/nodes/network.js";
import { bmcForm, cutPowerForm, deleteBmcForm, locatorForm, powerOnForm } from "../../../../../agent/page/nodes/power.js";
import { checkUpgradeForm, resumeUpgradeForm, rollBackForm, startUpgradeForm } from "../../../../../agent/page/nodes/upgrade.js";

const INTERFACES = { eno1: { kind: "nic" }, eno2: { kind: "nic" }, vmbr0: { kind: "bridge", ports: ["eno1"], mtu: 9000, dns: ["192.0.2.53"] } };

export default [
    [interfaceForm, ["node2", INTERFACES], { kind: "bond", name: "bond0", ports: ["eno1", "eno2"], mode: "802.3ad", xmit_hash_policy: "layer3+4" }],
    [interfaceForm, ["node2", INTERFACES], { kind: "vlan", name: "storage", parent: "vmbr0", vlan: "30", addresses: "198.51.100.2/24" }],
    [interfaceForm, ["node2", INTERFACES, "vmbr0"], { vlan_aware: true, mtu: "", dns: "", routes: "203.0.113.0/24 via 192.0.2.1\n" }],
    [deleteInterfaceForm, ["node2", "vmbr0"], {}],
    [applyNetworkForm, ["node2", { digest: "9f" }], { timeout: "120" }],
    [confirmNetworkForm, ["node2"], { force: true }],
    [revertNetworkForm, ["node2"], {}],
    [bmcForm, ["node2"], { url: "ipmi://192.0.2.102", username: "slipway", password: "s3cret", compare: "serial" }],
    [deleteBmcForm, ["node2"], {}],
    [powerOnForm, ["node2"], {}],
    [cutPowerForm, ["node2", "off"], {}],
    [cutPowerForm, ["node2", "reset"], {}],
    [locatorForm, ["node2", true], {}],
    ...["start-guests", "stop-guests", "hibernate-guests", "reboot", "shutdown"].map(verb => [nodeActionForm, ["node2", verb], {}]),
    [drainForm, ["node2"], { stay: true }],
    [endMaintenanceForm, ["node2"], {}],
    [checkUpgradeForm, [], { source: "https://example.org/slipway" }],
    [startUpgradeForm, [], { release: "2027-01", pause: true, accept: ["memory", "space"] }],
    [resumeUpgradeForm, [], {}],
    [resumeUpgradeForm, ["node2"], {}],
    [rollBackForm, ["node2"], {}],
];
