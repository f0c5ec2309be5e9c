/* The storage types with the fields of their settings. They follow agent/storage/model.py. */

const text = (name, label, placeholder, more) => ({ name, label, placeholder, required: true, ...more });
const optional = (name, label, more) => ({ name, label, half: true, ...more });
const port = (name, label, placeholder) => ({ name, label, placeholder, type: "number", min: 1, max: 65535, advanced: true });
const IQN = "iqn.2026-01.org.example:guests";
const SERVER = text("server", "Server", "nas.example.org");
const GROUP = text("volume_group", "Volume group");

/* shared: all nodes see the same data; secret: the label of its password or key, which is needed if there is a
 * username; account: the default username; probed: it is refused unless it can hold disks. */
export const KINDS = {
    directory: { title: "Directory", fields: [text("path", "Path", "/srv/guests")] },
    lvm: { title: "LVM", ownDisks: true, fields: [GROUP] },
    "lvm-thin": { title: "LVM thin pool", ownDisks: true, fields: [GROUP, text("thin_pool", "Thin pool")] },
    zfs: { title: "ZFS", fields: [text("dataset", "Dataset", "tank/guests")] },
    nfs: {
        title: "NFS", shared: true, probed: true,
        fields: [
            SERVER, text("export", "Export", "/srv/guests"),
            { name: "version", label: "NFS version", type: "select", options: ["3", "4", "4.1", "4.2"], placeholder: "The newest", advanced: true },
        ],
    },
    smb: {
        title: "SMB", shared: true, probed: true, secret: "Password",
        fields: [SERVER, text("share", "Share"), optional("username", "User", { placeholder: "Guest access" }), optional("domain", "Domain")],
    },
    iscsi: {
        title: "iSCSI", shared: true, secret: "CHAP secret",
        fields: [text("portal", "Portal", "192.0.2.5"), port("port", "Port", "3260"), text("target", "Target", IQN), optional("username", "CHAP user")],
    },
    rbd: {
        title: "Ceph RBD (external)", shared: true, secret: "Key", account: "admin",
        fields: [text("monitors", "Monitors", "192.0.2.5, 192.0.2.6", { type: "list" }), text("pool", "Pool"), optional("username", "Client", { placeholder: "admin" })],
    },
    cephfs: {
        title: "CephFS", shared: true, probed: true, secret: "Key", account: "admin",
        fields: [
            text("monitors", "Monitors", "192.0.2.5, 192.0.2.6", { type: "list" }), optional("file_system", "File system", { placeholder: "cephfs" }),
            optional("username", "Client", { placeholder: "admin" }),
        ],
    },
    gluster: { title: "GlusterFS", shared: true, fields: [text("servers", "Servers", "192.0.2.5, 192.0.2.6", { type: "list" }), text("volume", "Volume")] },
    "shared-lvm": {
        title: "Shared LVM on a SAN", shared: true, secret: "CHAP secret",
        fields: [
            GROUP, text("wwids", "WWIDs of the LUNs", "", { type: "list" }),
            { name: "portals", label: "iSCSI portals", type: "list", help: "Leave it empty for Fibre Channel." },
            port("port", "Port", "3260"), { name: "target", label: "iSCSI target", placeholder: IQN }, optional("username", "CHAP user"),
        ],
    },
    // Without fields, it is not offered as a new storage.
    drbd: { title: "Mirror (DRBD)", shared: true },
    "zfs-iscsi": {
        title: "ZFS over iSCSI", shared: true, secret: "CHAP secret", account: "slipway",
        fields: [
            SERVER, text("host_key", "SSH host key of the server", "ssh-ed25519 AAAA…"), text("dataset", "Dataset", "tank/guests"),
            text("target", "Prefix of the targets", IQN), port("ssh_port", "SSH port", "22"), optional("username", "CHAP user", { placeholder: "slipway" }),
        ],
    },
};

/* A storage that was not added, such as `local`, has libvirt's pool type. */
export function kindTitle(kind) {
    return KINDS[kind]?.title ?? { dir: "Directory", logical: "LVM" }[kind] ?? kind;
}

export function holdsFiles(kind) {
    return ["dir", "directory", "netfs", "nfs", "smb", "cephfs"].includes(kind);
}

export function isShared(kind) {
    return Boolean(KINDS[kind]?.shared);
}
