import { deleteBackupForm } from "../../../../../agent/page/storage/contents.js";
import { deleteImageForm, downloadImageForm, uploadImageForm } from "../../../../../agent/page/storage/images.js";
import { markOptionalForm } from "../../../../../agent/page/backups/coverage.js";
import { editBackupForm, restoreBackupForm, testBackupForm } from "../../../../../agent/page/backups/repositories.js";
import * as repository from "../../../../../agent/page/backups/repository-forms.js";
import { addStorageForm, editStorageForm, removeStorageForm } from "../../../../../agent/page/storage/settings.js";
import { fetchTemplateForm, removeTemplateForm } from "../../../../../agent/page/storage/templates.js";

const NODES = ["node1", "node2"];
const PLACE = { node: "node2", storage: "nas" };
const TARGET = "iqn.2026-01.org.example:guests";
const STORAGES = [
    { kind: "directory", path: "/srv/bulk" },
    { kind: "lvm", volume_group: "data", nodes: ["node2"] },
    { kind: "lvm-thin", volume_group: "data", thin_pool: "guests", nodes: ["node2", "node1"] },
    { kind: "zfs", dataset: "tank/guests" },
    { kind: "nfs", server: "192.0.2.5", export: "/srv/guests", version: "4.2" },
    { kind: "smb", server: "192.0.2.5", share: "guests", domain: "example", no_disks: true },
    { kind: "iscsi", portal: "192.0.2.5", port: "3261", target: TARGET },
    { kind: "rbd", monitors: "192.0.2.5, 192.0.2.6", pool: "guests", secret: "s3cret" },
    { kind: "cephfs", monitors: "192.0.2.5", file_system: "files", secret: "s3cret" },
    { kind: "gluster", servers: "192.0.2.5, 192.0.2.6", volume: "guests" },
    { kind: "shared-lvm", volume_group: "san", wwids: "36001405a1b2c3d4e5f60718293a4b5c6", portals: "192.0.2.5", target: TARGET },
    { kind: "zfs-iscsi", server: "192.0.2.5", host_key: "ssh-ed25519 AAAAC3Nz", dataset: "tank/guests", target: TARGET, ssh_port: "2222", secret: "s3cret" },
];
const CHOICES = { members: NODES, others: ["offsite"] };
const REPOSITORIES = [
    { location: "storage:nas/vault", keep_daily: "7", copy_to: "offsite", verify_days: "0", test_vms: "web, db", test_days: "1", test_storage: "nas" },
    { kind: "directory", location: "/srv/vault", password: "s3cret", again: "s3cret", maintenance_node: "node2" },
    { kind: "sftp", location: "sftp://backup@192.0.2.5//srv/vault", host_key: "ssh-ed25519 AAAAC3Nz", secret: "s3cret" },
    { kind: "s3", location: "s3:https://192.0.2.5/vault", username: "key", secret: "s3cret", region: "eu", bandwidth_mib: "5" },
    { kind: "rest", location: "rest:https://192.0.2.5/vault", append_only: true },
];
const VAULT = { name: "vault", kind: "rest", settings: { location: "rest:https://192.0.2.5/vault", append_only: true, copy_to: "offsite" } };
const BACKUP = { ...PLACE, guest: "vm-web", name: "20270101T000000Z", created: 1798761600, label: { notes: "old" }, protected: true };

export default [
    ...REPOSITORIES.map(input => [repository.addRepositoryForm, [CHOICES], { name: "vault", ...input }]),
    [repository.setUpBackupsForm, ["nas"], { password: "s3cret", again: "s3cret" }],
    [repository.setUpBackupsForm, [undefined], { location: "/srv/vault", password: "s3cret", again: "s3cret", calendar: "Sat 03:00" }],
    [repository.editRepositoryForm, [VAULT, CHOICES], { append_only: false, keep_last: "3", copy_to: "", secret: "s3cret" }],
    [repository.verifyRepositoryForm, [VAULT], {}],
    [repository.maintainRepositoryForm, [VAULT], {}],
    [repository.repairRepositoryForm, [VAULT], { delete_damaged: true }],
    [repository.removeRepositoryForm, [VAULT], {}],
    [markOptionalForm, [{ kind: "vm", name: "web" }, true], {}],
    [markOptionalForm, [{ kind: "container", name: "mail" }, false], {}],
    [testBackupForm, [BACKUP], {}],
    [editBackupForm, [BACKUP], { notes: "", protected: false }],
    [restoreBackupForm, [BACKUP, NODES, () => undefined, () => ({ names: ["shop"] }), true], { node: "node1", pool: "shop" }],
    ...STORAGES.map(input => [addStorageForm, [NODES, []], { name: "bulk", ...input }]),
    [editStorageForm, [{ name: "nas", kind: "nfs", storage: {}, nodes: ["node1"] }, NODES], { nodes: [] }],
    [removeStorageForm, ["nas"], {}],
    [uploadImageForm, [PLACE, []], { file: { name: "debian 13.iso" }, checksum: "ab".repeat(32) }],
    [downloadImageForm, [PLACE], { source: "debian/13", name: "debian.qcow2" }],
    [deleteImageForm, [PLACE, "debian.iso"], {}],
    [deleteBackupForm, [PLACE, { guest: "vm-web_5F1", name: "2027-01-01T00:00:00Z" }], {}],
    [fetchTemplateForm, [NODES], { name: "debian/13/amd64" }],
    [removeTemplateForm, ["debian-13", NODES], {}],
];
