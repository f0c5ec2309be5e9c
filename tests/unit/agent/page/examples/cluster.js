import { addToJobForm } from "../../../../../agent/page/backups/coverage.js";
import * as backup from "../../../../../agent/page/backups/jobs.js";
import * as access from "../../../../../agent/page/cluster/access.js";
import * as alerts from "../../../../../agent/page/cluster/alerts.js";
import * as rules from "../../../../../agent/page/cluster/firewall-rules.js";
import * as firewall from "../../../../../agent/page/cluster/firewall.js";
import * as ha from "../../../../../agent/page/cluster/ha.js";
import * as networks from "../../../../../agent/page/cluster/networks.js";
import * as pools from "../../../../../agent/page/cluster/pools.js";
import * as replication from "../../../../../agent/page/cluster/replication.js";
import * as status from "../../../../../agent/page/cluster/status.js";
import * as tokens from "../../../../../agent/page/cluster/tokens.js";

const NODES = ["node1", "node2"];
const CLUSTER = { level: "cluster", name: "" };
const GUEST = { level: "guest", name: "web" };
const FIREWALL = { policy: "drop", management: ["0.0.0.0/0"], group: { web: {} }, address_set: { admins: {} } };
const RULE = {
    action: "accept", group: null, direction: "in", protocol: "tcp", ports: ["80", "443"], source_ports: ["1024-2048"], source: ["@admins"],
    destination: [], interface: "net0", log: true, enabled: false, comment: "The shop's site",
};
const CHOICES = () => ({ repositories: ["vault"], guests: ["db", "web"], targets: ["nas"], taken: [] });
const JOB = { name: "old", job: { on: "Sat 03:00", to: "/srv/backups", keep: 3, guests: ["web"], nodes: [] } };
const NAT = { name: "lab", nat: "10.10.0.1/24", dhcp: true, nodes: ["node1"] };
const ALERTS = { mail: ["root"], sender: "a@example.org", webhook_format: "auto", heartbeat: "********" };

export default [
    [status.virtualIpForm, [null], { address: "192.0.2.9/24" }],
    [status.virtualIpForm, ["192.0.2.9/24"], { address: "" }],
    [status.joinTokenForm, [], { node: "node4", replace: true, lifetime: "1d" }],
    [status.revokeJoinTokenForm, [{ id: "0123456789abcdef" }], {}],
    [status.forgetNodeForm, ["node4"], {}],
    [ha.enableHaForm, [], {}],
    [ha.haGroupForm, [NODES, []], { name: "left", "node-node2": "5", restricted: true }],
    [ha.haGroupForm, [NODES, [], { name: "left", nodes: { node1: 2 }, restricted: true }], { "node-node2": "1" }],
    [ha.removeHaGroupForm, [{ name: "left" }], {}],
    [replication.replicationForm, [[{ name: "web", node: "node1" }], NODES], { guest: "web", nodes: ["node2"] }],
    [replication.replicationForm, [[], NODES, { guest: "web", nodes: ["node2"], every: 3600 }], { nodes: NODES }],
    [replication.replicateNowForm, ["web"], {}],
    [replication.removeReplicationForm, ["web"], {}],
    [backup.backupJobForm, [CHOICES], { name: "nightly" }],
    [backup.backupJobForm, [CHOICES], { name: "nightly", target: "nas", keep: "3" }],
    [backup.backupJobForm, [CHOICES, JOB], { calendar: "daily" }],
    [backup.backupJobForm, [CHOICES, { ...JOB, job: { ...JOB.job, to: "vault", keep: 999999999 } }], { calendar: "daily" }],
    [backup.runBackupJobForm, [JOB], {}],
    [backup.runBackupJobForm, [{ ...JOB, job: { ...JOB.job, guests: [] } }], {}],
    [backup.removeBackupJobForm, [JOB], {}],
    [addToJobForm, ["db", [JOB]], {}],
    [rules.addRuleForm, [CLUSTER, FIREWALL], { protocol: "tcp", ports: "22, 80", position: "1" }],
    [rules.addRuleForm, [GUEST, FIREWALL], { action: "group:web" }],
    [rules.editRuleForm, [GUEST, FIREWALL, RULE, 2], { direction: "out" }],
    [rules.moveRuleForm, [GUEST, RULE, 2, 1], {}],
    [rules.removeRuleForm, [GUEST, RULE, 2], {}],
    [rules.confirmFirewallForm, [], {}],
    [firewall.switchFirewallForm, [true], {}],
    [firewall.switchFirewallForm, [false], {}],
    [firewall.firewallSettingsForm, [FIREWALL], { management: "192.0.2.0/24 @admins" }],
    [firewall.nodePolicyForm, ["node1", "accept"], { policy: "" }],
    [firewall.addSecurityGroupForm, [FIREWALL], { name: "mail", protocol: "tcp", ports: "25" }],
    [firewall.addressSetForm, [[]], { name: "admins", addresses: "192.0.2.7, 192.0.2.8", comment: "Office" }],
    [firewall.removeEntryForm, [{ level: "address_set", name: "admins" }], {}],
    [networks.networkForm, [NODES], { name: "dmz", vlan: "20", nodes: ["node1"] }],
    [networks.networkForm, [NODES], { name: "lab", kind: "nat", nat: "10.10.0.1/24" }],
    [networks.networkForm, [NODES, NAT], { dhcp: false, nodes: [] }],
    [networks.removeNetworkForm, [NAT], {}],
    [networks.addForwardForm, [NAT], { port: "8080", to: "10.10.0.10:80" }],
    [networks.removeForwardForm, [NAT, { port: 53, protocol: "udp", to: "10.10.0.10:53" }], {}],
    [networks.addReservationForm, [NAT], { mac: "52:54:00:12:34:56", address: "10.10.0.10" }],
    [networks.removeReservationForm, [NAT, "52:54:00:12:34:56"], {}],
    [alerts.alertSettingsForm, [ALERTS], { mail: "a@example.org b@example.org", sender: "", smarthost_user: "relay" }],
    [alerts.testAlertsForm, [], {}],
    [alerts.silenceForm, [NODES], { name: "node1/disk" }],
    [alerts.endSilenceForm, ["node1/disk"], {}],
    [access.grantForm, [{ pools: ["lab"], guests: [], pool: "lab" }], { account: "anna", role: "operator" }],
    [access.grantForm, [{ pools: [], guests: [] }], { kind: "groups", account: "staff", scope: "cluster" }],
    [access.revokeForm, [{ user: "anna", group: null, role: "viewer", pool: null, guest: "vm/web" }], {}],
    [access.showRightsForm, [], { user: "anna" }],
    [pools.createPoolForm, [], { name: "lab", comment: "Tests" }],
    [pools.editPoolForm, [{ name: "lab", comment: "Tests", guests: ["vm/web"] }, ["vm/db"]], { comment: "", guests: ["vm/db"] }],
    [pools.deletePoolForm, [{ name: "lab" }], {}],
    [tokens.switchApiForm, [true], {}],
    [tokens.createTokenForm, ["root"], { name: "ansible", lifetime: "never", comment: "Deployments" }],
    [tokens.enableTokenForm, [{ user: "root", name: "ansible", disabled: "it was restored from a backup" }], {}],
    [tokens.revokeTokenForm, [{ user: "root", name: "ansible" }], {}],
];
