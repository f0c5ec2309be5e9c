/* The settings and actions that the search finds, and that stand in for the commands in the service's hints. */

import { may, mayOnAnyPool, rights } from "./rights.js";

/** `button` is the ID of the one that opens its form. `commands` are the beginnings of those that it replaces.
 * @typedef {{ title: string, path: string[], button?: string, words: string, commands: string[], isOffered(): boolean }} Place */

const anyone = () => true;
const viewer = () => may("viewer");
const creator = () => mayOnAnyPool("administrator");
const administrator = () => may("administrator");
const unlimited = () => !rights().is_limited;

/** The title, the path with the button after a space, further words for the search, the commands, and who has it.
 * @type {[string, string, string, string, () => boolean][]} */
const ROWS = [
    ["Dashboard", "", "alerts problems health overview summary", "problems, status, overview", anyone],
    ["Guests", "guests", "vms containers templates", "guest, vm, container, migrate", anyone],
    ["Create a VM from a cloud image", "create/vm", "new cloud-init", "vm create", creator],
    ["Create a VM from an ISO", "create/iso", "new install windows", "", creator],
    ["Create a container", "create/container", "new ct lxc", "container create", creator],
    ["Create a guest from a template", "create/template", "new clone", "", creator],
    ["Import a guest", "create/import", "upload ova ovf vmx vzdump proxmox esxi vmware", "guest import", administrator],
    ["Nodes", "nodes", "servers hosts drain maintenance reboot network bond bridge disks bmc", "maintenance, node", anyone],
    ["Upgrade all nodes", "nodes upgrade-start", "updates release", "upgrade start", administrator],
    ["Add a node", "cluster/status join-create", "join token", "token create", administrator],
    ["Storage", "storage", "datastores upload iso images snippets volumes", "storage, image, snippet, volume", anyone],
    ["Add a storage", "storage/storages storages-add", "nfs smb cifs iscsi lvm zfs directory", "storage create", administrator],
    ["Upload an ISO or a cloud image", "storage/storages storages-upload", "image", "image upload", administrator],
    ["Mirrors", "storage/mirrors", "drbd two nodes", "drbd status", viewer],
    ["Ceph", "storage/ceph", "osd monitors", "ceph", viewer],
    ["Container templates", "storage/templates", "appliances lxc ct", "template", anyone],
    ["Download a container template", "storage/templates templates-fetch", "", "template download", administrator],
    ["Backup jobs", "backups/jobs", "schedules retention", "backup job", viewer],
    ["Add a backup job", "backups/jobs backup-jobs-add", "schedule vzdump", "backup job create", administrator],
    ["Guests without a backup", "backups/guests", "unprotected last", "backup status, backup run", viewer],
    ["Restore a backup", "backups/restore", "single files", "backup restore, backup list, backup files, backup extract, backup replace, backup test, backup delete, backup set", viewer],
    ["Backup repositories", "backups/repositories", "restic pbs verify", "backup repository, backup verify", viewer],
    ["Add a backup repository", "backups/repositories repositories-add", "restic s3 sftp", "backup repository create", administrator],
    ["Cluster status", "cluster/status", "quorum fencing virtual ip", "cluster status, cluster address", unlimited],
    ["Removed nodes", "cluster/status", "forget erased", "cluster forget", administrator],
    ["High availability", "cluster/ha", "ha groups failover", "ha", unlimited],
    ["Enable HA", "cluster/ha ha-enable", "fencing", "ha enable", administrator],
    ["Placement", "cluster/placement", "affinity rules apart together balance load capacity", "ha rule, cluster balance, cluster placement", viewer],
    ["Replication", "cluster/replication", "zfs replicas", "replicate", unlimited],
    ["Firewall", "cluster/firewall", "rules security groups address sets ipset", "firewall", viewer],
    ["Guest networks", "cluster/networks", "vlan nat sdn port forwards dhcp", "network", viewer],
    ["Mappings", "cluster/mappings", "pci usb gpu directories passthrough", "mapping", viewer],
    ["Notifications", "cluster/alerts", "alerts email smtp webhook silences", "alerts", viewer],
    ["Edit the notification settings", "cluster/alerts alerts-edit", "email smtp webhook", "alerts set", administrator],
    ["Users and their roles", "cluster/users", "permissions acl groups", "acl", viewer],
    ["Grant a role", "cluster/users grants-add", "permissions acl users", "acl grant", administrator],
    ["Pools", "cluster/pools", "", "pool", viewer],
    ["API tokens", "cluster/tokens", "rest terraform ansible", "api", administrator],
    ["Tasks", "tasks/list", "history log", "task", anyone],
    ["Audit log", "tasks/audit", "events history", "events", anyone],
];

/** @type {Place[]} */
export const PLACES = ROWS.map(([title, target, words, commands, isOffered]) => {
    const [path, button] = target.split(" ");
    return { title, path: path.split("/"), button, words, commands: commands.split(", ").filter(Boolean), isOffered };
});

/** The place that replaces the most words of a command.
 * @param {string} command The words after `slipway`. */
export function findPlace(command) {
    const matches = PLACES.flatMap(place => place.commands.filter(start => `${command} `.startsWith(`${start} `)).map(start => ({ place, start })));
    return matches.sort((one, other) => other.start.length - one.start.length)[0]?.place;
}
