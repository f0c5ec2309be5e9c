import { addCephFsForm, cephSettingsForm, osdForm, rebuildMonitorForm } from "../../../../../agent/page/storage/ceph-changes.js";
import { addCephDiskForm, initCephForm, removeCephDiskForm, replaceCephDiskForm } from "../../../../../agent/page/storage/ceph-forms.js";

const NODES = ["node1", "node2"];
const DISK = { name: "osd.3", node: "node2" };
const WIPE = { wipe: true, consent: "erase" };

export default [
    ...["start", "stop", "out", "in"].map(verb => [osdForm, ["osd.3", verb], {}]),
    [cephSettingsForm, [{ profile: "standard", monitors: [], network: "" }, [..."abcd"]], { profile: "fast", monitors: [..."acd"], network: "198.51.100.0/24" }],
    [addCephFsForm, [], {}],
    [rebuildMonitorForm, ["node2"], {}],
    [addCephDiskForm, [NODES], { node: "node2", disk: "/dev/sdc", database: "/dev/nvme1n1" }],
    [initCephForm, [NODES], { "disks-node1": "/dev/sdb, sdc", "disks-node2": "/dev/disk/by-path/pci-0000:00:17.0-ata-2" }],
    [initCephForm, [NODES], { "disks-node2": "sdb", network: "198.51.100.0/24", monitor: "198.51.100.9", ...WIPE }],
    [addCephDiskForm, [NODES], { node: "node2", disk: "/dev/sdc" }],
    [addCephDiskForm, [NODES], { node: "node1", disk: "sdc", ...WIPE }],
    [removeCephDiskForm, [DISK], {}],
    [replaceCephDiskForm, [DISK], { new: "/dev/sdc" }],
    [replaceCephDiskForm, [DISK], { new: "/dev/sdc", ...WIPE }],
];
