import { backupForm, replaceForm, restoreCopyForm } from "../../../../../agent/page/guest/backups.js";
import { cloudInitForm, dnsForm } from "../../../../../agent/page/guest/cloud-init.js";
import {
    addDiskForm, attachDiskForm, deleteDiskForm, detachDiskForm, diskBackupForm, moveDiskForm, resizeDiskForm,
} from "../../../../../agent/page/guest/disks.js";
import { guestFirewallForm } from "../../../../../agent/page/guest/firewall.js";
import { addHaForm, editHaForm, removeHaForm } from "../../../../../agent/page/guest/ha.js";
import { containerSizeForm, mediaForm, optionsForm, vmSizeForm } from "../../../../../agent/page/guest/hardware.js";
import { cloneForm, deleteForm, renameForm, templateForm } from "../../../../../agent/page/guest/lifecycle.js";
import { nicForm, removeNicForm } from "../../../../../agent/page/guest/nics.js";
import { guestGrantForm, guestPoolForm } from "../../../../../agent/page/guest/permissions.js";
import { deleteSnapshotForm, rollbackForm, snapshotForm } from "../../../../../agent/page/guest/snapshots.js";
import { notesForm } from "../../../../../agent/page/guest/summary.js";
import { GIB, KEY, OFFER, POOLS } from "./create.js";

const VM = { kind: "vm", name: "web", node: "node1", state: "running", ha: null };
const CONTAINER = { ...VM, kind: "container" };
const HA = { group: "east", failback: true, max_restarts: 2 };
const METADATA = { tags: ["shop"], description: "Old", start_order: 0, start_delay: 0, protected: false };
const HARDWARE = { cores: 2, max_cores: 2, sockets: 1, memory_bytes: 2 * GIB, cpu: "Nehalem", nested: false, boot: ["disk"], display: "vnc" };
const CLOUD_INIT = { user: "debian", ssh_keys: [KEY], nameservers: ["192.0.2.53"], search_domains: [] };
const NIC = { id: "net0", bridge: "vmbr0", mac: "52:54:00:12:34:56", model: "virtio", vlan: 20, connected: true, addresses: ["192.0.2.7/24"], gateways: ["192.0.2.1"] };
const BACKUP = { node: "node1", storage: "nas", name: "2027-01-01T00:00:00Z", created: 1798761600 };
const offer = () => OFFER;
const pools = () => POOLS;

function listCommon(guest) {
    const isVm = guest.kind === "vm";
    const disk = { id: isVm ? "vdb" : "/srv", title: "data", storage: "local", volume: "web-1", size_bytes: GIB };
    const path = isVm ? {} : { path: "/srv" };
    return [
        [notesForm, [guest, METADATA], { tags: "shop, new", description: "-- <b>New</b>" }],
        [notesForm, [guest, METADATA], { tags: "", description: "" }],
        [cloneForm, [guest, offer, pools], { name: "web2", storage: "nas", pool: "shop" }],
        [renameForm, [guest], { name: "shop" }],
        [templateForm, [guest], {}],
        [templateForm, [{ ...guest, template: true }], {}],
        [deleteForm, [{ ...guest, ha: HA }, METADATA], {}],
        [addDiskForm, [guest, offer, "local"], { size: "10", ...path }],
        [resizeDiskForm, [guest, disk], { size: "1.5G" }],
        [moveDiskForm, [guest, disk, offer], { storage: "nas", [isVm ? "keep_source" : "delete_snapshots"]: true }],
        ...[true, false].map(backup => [diskBackupForm, [guest, { ...disk, backup }], {}]),
        [detachDiskForm, [guest, disk], {}],
        [attachDiskForm, [guest, disk], path],
        [deleteDiskForm, [guest, disk], {}],
        [nicForm, [guest, undefined, offer, true], { vlan: "30", addresses: "192.0.2.8/24", gateways: "192.0.2.1", rate: "100" }],
        [nicForm, [guest, NIC, offer, true], { vlan: "", addresses: "", gateways: "" }],
        [removeNicForm, [guest, NIC], {}],
        [snapshotForm, [guest, []], { snapshot: "before", description: "Before the upgrade", ...isVm && { memory: true } }],
        [rollbackForm, [guest, { name: "before" }], {}],
        [rollbackForm, [{ ...guest, ha: HA }, { name: "before" }], { start: false }],
        [deleteSnapshotForm, [guest, { name: "before" }], {}],
        [replaceForm, [guest, BACKUP, offer], isVm ? {} : { storage: "nas" }],
    ];
}

export default [
    ...listCommon(VM), ...listCommon(CONTAINER),
    [vmSizeForm, [VM, HARDWARE], { cores: "4", memory_bytes: "3G", cpu: "cluster", sockets: "2", max_cores: "8", nested: true }],
    [containerSizeForm, [CONTAINER, { cores: 1, memory_bytes: GIB, swap_bytes: 0 }], { cores: "", memory: "2G", swap: "512M" }],
    [optionsForm, [VM, { metadata: METADATA, hardware: HARDWARE, devices: { agent: true } }, true], { boot: "cdrom, disk", display: "none", agent: false }],
    [optionsForm, [CONTAINER, { metadata: METADATA, nesting: true }, true], { nesting: false, start_at_boot: true, start_order: "2", start_delay: "30", protected: true, backup_optional: true }],
    [mediaForm, [VM, ["/srv/a.iso"], offer], { cd2: "nas:debian.iso" }],
    [mediaForm, [VM, ["/srv/a.iso"], offer], { cd1: "" }],
    [cloudInitForm, [VM, null], { enabled: true, user: "admin", password: "s3cret", ssh_keys: KEY }],
    [cloudInitForm, [VM, CLOUD_INIT], { user: "", ssh_keys: "", nameservers: "", search_domains: "example.org" }],
    [cloudInitForm, [VM, CLOUD_INIT], { enabled: false }],
    [dnsForm, [CONTAINER, CLOUD_INIT], { nameservers: "", search_domains: "example.org" }],
    [backupForm, [VM, offer], {}],
    [backupForm, [VM, offer], { target: "local", keep: "3" }],
    [restoreCopyForm, [VM, BACKUP, offer, pools], { pool: "shop", connect: true }],
    [addHaForm, [VM, ["east"]], { group: "east", failback: true, max_restarts: "0" }],
    [editHaForm, [{ ...VM, ha: HA }, ["east"]], { group: "", failback: false, max_restarts: "" }],
    [removeHaForm, [VM], {}],
    [guestFirewallForm, [VM, undefined], { policy_in: "accept", addresses: "192.0.2.7", mac_filter: false, router: true }],
    [guestPoolForm, [VM, ["shop", "lab"], "shop"], { pool: "lab" }],
    [guestPoolForm, [VM, ["shop", "lab"], "shop"], { pool: "" }],
    [guestGrantForm, [VM], { account: "operator1", role: "operator" }],
];
