import { deleteMappingForm, mappingForm } from "../../../../../agent/page/cluster/mappings.js";
import { snippetsForm } from "../../../../../agent/page/guest/cloud-init.js";
import { addContainerDeviceForm, addDirectoryForm, addVmDeviceForm, removeDeviceForm } from "../../../../../agent/page/guest/devices.js";
import { attachVolumeForm } from "../../../../../agent/page/guest/disks.js";
import { copyVolumeForm, createVolumeForm, deleteSnippetForm, deleteVolumeForm, snippetForm } from "../../../../../agent/page/storage/item-forms.js";

const VM = { kind: "vm", name: "web", node: "node1" };
const CONTAINER = { ...VM, kind: "container" };
const LISTS = { binds: ["/srv/a:/a"], devices: [], shares: [], pci: ["gpu"], usb: [] };
const NODES = ["node1", "node2"];
const PLACE = { node: "node2", storage: "nas" };
const mappings = () => [{ value: "films", label: "films" }];
const devices = () => [{ kind: "pci", name: "0000:3b:00.0", ids: "8086:1520", description: "", obstacle: "in use", mediated_types: { small: 2 } }];

export default [
    [addDirectoryForm, [VM, LISTS, mappings], { source: "/srv/my films", tag: "films", ro: true }],
    [addDirectoryForm, [CONTAINER, LISTS, mappings], { source: "films", path: "/media", user: "0", group: "100" }],
    [addContainerDeviceForm, [CONTAINER, LISTS, mappings, devices], { source: "/dev/ttyUSB0", path: "/dev/zigbee", group: "20" }],
    [addVmDeviceForm, [VM, LISTS, mappings, devices], { kind: "pci", device: "0000:3b:00.0/small" }],
    [removeDeviceForm, [VM, LISTS, { list: "pci", index: 0 }], {}],
    [removeDeviceForm, [CONTAINER, LISTS, { list: "binds", index: 0 }], {}],
    [attachVolumeForm, [VM], { volume: "/dev/disk/by-id/ata-DISK_1", bus: "scsi" }],
    [mappingForm, [NODES, devices], { name: "gpu", "on-node1": "3b:00.0, 3b:00.1", description: "For video" }],
    [mappingForm, [NODES, devices, { name: "gpu", kind: "pci", nodes: { node1: ["0000:3b:00.0"] } }], { "on-node1": "", "on-node2": "5e:00" }],
    [deleteMappingForm, [{ name: "gpu" }], {}],
    [snippetsForm, [VM, { user: "local:a.yaml" }, () => ["nas:b.yaml"]], { vendor: "nas:b.yaml" }],
    [snippetsForm, [VM, { user: "local:a.yaml" }, () => []], { user: "" }],
    [snippetForm, [PLACE, []], { name: "web.yaml", text: "s3cret\n" }],
    [deleteSnippetForm, [PLACE, "web.yaml"], {}],
    [createVolumeForm, [PLACE], { name: "data", size_bytes: "50" }],
    [copyVolumeForm, [PLACE, "vm-9999-volume-data"], { new: "old" }],
    [deleteVolumeForm, [PLACE, "vm-9999-volume-data"], {}],
];
