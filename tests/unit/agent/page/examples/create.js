import { containerForm } from "../../../../../agent/page/create/container.js";
import { importForm } from "../../../../../agent/page/create/import.js";
import { fromTemplateForm } from "../../../../../agent/page/create/template.js";
import { cloudVmForm, isoVmForm } from "../../../../../agent/page/create/vm.js";

export const GIB = 2 ** 30;
export const KEY = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${"A".repeat(43)} admin@example.org`;
export const POOLS = { names: ["shop"], required: false };
export const OFFER = {
    node: "node1", available: true, kvm: true, free_memory_bytes: 8 * GIB, bridges: ["vmbr0", "vmbr1"],
    storages: ["local", "nas"].map(name => ({ name, shared: name === "nas", free_bytes: 100 * GIB, vm: true, container: true, files: true })),
    cloud_images: ["nas:debian.qcow2"], isos: ["nas:debian.iso", "nas:drivers.iso"], templates: ["debian-13"],
};
const CHOICES = {
    offers: () => [OFFER, { ...OFFER, node: "node2", kvm: false, free_memory_bytes: GIB }], offer: () => OFFER, pools: () => POOLS,
    downloads: () => ["debian/13"], hasClusterRole: () => true,
    templates: () => ["vm", "container"].map(kind => ({ id: `${kind}-base`, kind, name: "base", node: "node1", template: true })),
};
const FULL = {
    name: "web", storage: "local", cores: "4", memory: "1.5G", disk: "30", bridge: "vmbr1", pool: "shop", vlan: "20", tags: "shop, new",
    start_at_boot: true, start: false,
};
const LOGIN = { password: "s3cret", ssh_keys: KEY, addresses: "192.0.2.7/24", gateways: "192.0.2.1" };

export default [
    [cloudVmForm, [CHOICES], { name: "web" }],
    [cloudVmForm, [CHOICES], { ...FULL, ...LOGIN, node: "node2", image: "debian/13", user: "admin", firmware: "uefi" }],
    [cloudVmForm, [CHOICES], { name: "web", image: "/", location: "https://example.org/debian.qcow2", checksum: "ab".repeat(32) }],
    [isoVmForm, [CHOICES], { ...FULL, iso: "nas:debian.iso", os: "win11", drivers: "nas:drivers.iso" }],
    [containerForm, [CHOICES], { name: "web" }],
    [containerForm, [CHOICES], { ...FULL, ...LOGIN }],
    [fromTemplateForm, [CHOICES], { template: "vm-base", name: "web", linked: true, pool: "shop" }],
    [fromTemplateForm, [CHOICES], { template: "container-base", name: "web", storage: "nas" }],
    [importForm, [CHOICES], { source: "other", file: "/srv/web.ova" }],
    [importForm, [CHOICES], { source: "other", file: "/srv/web.ova", name: "web2", new_identity: true, bridge: "vmbr1", disk_bus: "sata", firmware: "uefi", system: "web" }],
];
