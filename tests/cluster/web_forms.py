"""Uses of the web UI's forms, in an order in which each finds what it needs.

The browser is connected to node1. The guests and the checks are on node2.
"""

from __future__ import annotations

from hashlib import sha256
from pathlib import Path

from tests.cluster.forms import click, has, lacks, on, use
from tests.cluster.members import NAS
from tests.unit.agent.guests.images.samples import ISO

# It serves the files that the forms upload.
SERVER = ("10.99.0.254", 8099)
VM, CT, NODE = "guests/vm/web", "guests/container/db", "nodes/node2"
CONTENTS = "storage/contents/node2/nas"
MAC = "52:54:00:12:34:56"
XML, CONFIG = "virsh dumpxml --inactive web", "cat /var/lib/lxc/db/config"
RULES, CIB = "slipway firewall show --json", "cibadmin --query --scope configuration"
BACKUPS, JOBS = "slipway backup list --from vault", "slipway backup job list"


def vm_is(state, name="web"):
    return has(f"virsh domstate {name}", state)


def has_succeeded(task):
    return f"slipway task list | grep 'succeeded.*{task}'"


def container_is(state):
    return has("lxc-info --state db", state)


def list_storage_forms():
    url, digest = f"http://{SERVER[0]}:{SERVER[1]}/cd.iso", sha256(ISO).hexdigest()
    storages, volumes = "virsh pool-list --name", f"ls {NAS}"
    return [
        *on(
            "storage/storages",
            use(
                "storages-add", has(storages, "bulk"), name="bulk", kind="directory", path="/srv/b"
            ),
            use("storage-node1-bulk edit", lacks(storages, "bulk"), nodes__node1=True),
            use("storage-node1-bulk remove", lacks("slipway config export", "/srv/b")),
            use("storages-upload", f"test -s {NAS}/cd.iso", place="nas", file=Path("cd.iso")),
        ),
        *on(
            CONTENTS,
            use("image-upload", f"test -s {NAS}/cloud-images/c.qcow2", file=Path("c.qcow2")),
            use(
                "image-download", f"test -s {NAS}/d.iso", source=url, name="d.iso", checksum=digest
            ),
            use("item-iso-d.iso delete", f"! test -e {NAS}/d.iso"),
            use(
                "snippet-add",
                f"grep -r marker {NAS}/snippets",
                name="a.yaml",
                text="#cloud-config\n# marker\n",
            ),
            use("volume-add", has(volumes, "data"), name="data", size_bytes="8M"),
            use("item-volume-* copy", has(volumes, "second"), new="second"),
        ),
        *on(
            "storage/templates",
            use(
                "templates-upload",
                has("slipway template list", "tiny"),
                file=Path("tiny.tar"),
                node="node2",
            ),
            use("templates-fetch", has("slipway template list --node node3", "tiny"), name="tiny"),
            use("template-tiny delete", lacks("slipway template list", "tiny")),
        ),
        *on(
            "backups/repositories",
            use(
                "repositories-add",
                f"test -s {NAS}/backup/vault/config",
                name="vault",
                location="storage:nas/vault",
                password="s3cret",
                again="s3cret",
            ),
            use(
                "repository-vault edit",
                has("slipway backup repository list --json", 'weekly": 4'),
                keep_weekly="4",
            ),
        ),
    ]


def list_cluster_forms():
    networks, alerts = "slipway network list --json", "slipway alerts show --json"
    tokens, listening = "slipway api token list", "ss -Hlnt"
    return [
        *on(
            "cluster/status",
            use("ha-enable", has("slipway ha list --json", '"enabled": true')),
            use("join-create", has("slipway token list", "node4"), node="node4"),
            use("join-* revoke", lacks("slipway token list", "node4.*(valid|unused|open)")),
            use("address-edit", has(CIB, "10.99.0.200"), address="10.99.0.200/24"),
        ),
        *on(
            "cluster/ha",
            use(
                "ha-groups-add", has("slipway ha group list", "left"), name="left", node__node2="5"
            ),
            use("ha-group-left edit", has("slipway ha group list", "node3"), node__node3="2"),
        ),
        *on(
            "cluster/firewall",
            use("address-sets-add", has(RULES, "192.0.2.7"), name="admins", addresses="192.0.2.7"),
            use("address-set-admins edit", has(RULES, "192.0.2.8"), addresses="192.0.2.8"),
            use("address-set-admins delete", lacks(RULES, "admins")),
            use("group-add", has(RULES, "mail"), name="mail", protocol="tcp", ports="25"),
            use("group-mail-delete", lacks(RULES, "mail")),
            use("rules-cluster-add", has(RULES, "8081"), protocol="tcp", ports="8081"),
            use("rules-cluster-add", has(RULES, "8081.*8082"), protocol="tcp", ports="8082"),
            click("rules-cluster-2 up", has(RULES, "8082.*8081")),
            use("rules-cluster-1 edit", has(RULES, "8083"), ports="8083"),
            use("rules-cluster-2 delete", lacks(RULES, "8081")),
            use("firewall-edit", has(RULES, "10.99.0.0/16"), management="10.99.0.0/16"),
            use("firewall-switch", has("nft list ruleset", "8083")),
            click("firewall-confirm", has(RULES, 'confirm_within": (0|null)')),
            use("firewall-switch", lacks("nft list ruleset", "8083")),
        ),
        *on(f"{NODE}/firewall", use("firewall-policy", has(RULES, "node2"), policy="accept")),
        *on(
            "cluster/networks",
            use(
                "networks-add",
                has("ip address", "10.10.0.1"),
                name="lab",
                kind="nat",
                nat="10.10.0.1/24",
            ),
            use(
                "network-lab forward",
                has("nft list ruleset", "10.10.0.10"),
                port="8080",
                to="10.10.0.10:80",
            ),
            use("network-lab reserve", has(networks, MAC), mac=MAC, address="10.10.0.10"),
            use(f"nat-lab-{MAC} delete", lacks(networks, MAC)),
            use("nat-lab-tcp-8080 delete", lacks("nft list ruleset", "10.10.0.10")),
            use("network-lab edit", has(networks, 'dhcp": false'), dhcp=False),
            use("network-lab delete", lacks("ip address", "10.10.0.1")),
        ),
        *on(
            "cluster/mappings",
            use(
                "mappings-add",
                has("slipway mapping list", "/srv/films"),
                name="films",
                kind="directory",
                on__node2="/srv/films",
            ),
            use("mapping-films edit", has("slipway mapping list", "node3"), on__node3="/srv/films"),
            use(
                "mappings-add",
                has("slipway mapping list", "stick"),
                name="stick",
                kind="usb",
                on__node2="1234:5678",
            ),
        ),
        *on(
            "cluster/alerts",
            use(
                "alerts-edit",
                has(alerts, "a@example.org"),
                mail="a@example.org",
                smarthost="10.99.0.253:25",
            ),
            use("alerts-test", f"grep -rqi test {NAS}/mail"),
            use("silences-add", has(alerts, '"silences": . *"node3'), name="node3"),
            use("silence-node3 end", lacks(alerts, '"silences": . *"node3')),
        ),
        *on(
            "cluster/pools",
            use("pools-add", has("slipway pool list", "shop"), name="shop"),
            use("pool-shop edit", has("slipway pool list", "Sales"), comment="Sales"),
            use("pool-shop grant", has("slipway acl list", "tenant"), account="tenant"),
        ),
        *on(
            "cluster/users",
            use("grant-tenant-pool-shop revoke", lacks("slipway acl list", "tenant")),
            use(
                "grants-add",
                has("slipway acl list", "users"),
                kind="groups",
                account="users",
                scope="cluster",
            ),
        ),
        *on(
            "cluster/tokens",
            use("api-switch", has(listening, ":8006")),
            use("tokens-add", has(tokens, "ansible"), name="ansible"),
            use("token-admin1-ansible revoke", lacks(tokens, "ansible")),
            use("api-switch", lacks(listening, ":8006")),
        ),
    ]


def list_vm_forms():
    small = {"node": "node2", "storage": "nas", "memory": "64M", "disk": "32M", "start": False}
    sizes, show = "slipway vm disk list web --json", "slipway vm show web --json"
    snapshots = "slipway vm snapshot web"
    return [
        *on("create/vm", use("", has(XML, "65536"), name="web", image="nas:c.qcow2", **small)),
        *on(
            "create/iso",
            use("", has("virsh dumpxml new", "cd.iso"), name="new", os="linux2022", **small),
        ),
        *on(
            "create/import",
            use(
                "",
                f"virsh domstate old && ! ls {NAS}/imports/*",
                node="node2",
                upload=Path("old.ova"),
            ),
            use("", "virsh domstate dump", node="node2", upload=Path("vzdump-qemu-123.vma")),
        ),
        *on(VM, use("notes-edit", has(XML, "The shop"), tags="shop", description="The shop")),
        *on(
            f"{VM}/hardware",
            use("size-edit", has(XML, "98304"), memory_bytes="96M"),
            use("options-edit", has(show, 'start_order": 3'), start_order="3"),
            use("media-edit", has(XML, "cd.iso"), cd1="nas:cd.iso"),
            use("disks-add", has(sizes, "8388608"), size="8M", bus="virtio"),
            use("disk-vdb resize", has(sizes, "16777216"), size="16M"),
            use("disk-vdb move", has(XML, "/var/lib/libvirt/images/web"), storage="local"),
            use("disk-vdb backup", has(sizes, 'backup": false')),
            use("disk-vdb detach", has(sizes, "detached")),
            use("disk-local/* attach", lacks(sizes, "detached"), bus="virtio"),
            use("disk-vdb detach", has(sizes, "detached")),
            use(
                "disk-local/* delete",
                lacks("ls /var/lib/libvirt/images", "web"),
                confirmation="web",
            ),
            use("nics-add", has(XML, MAC), mac=MAC),
            use("nic-net1 edit", has(XML, "link state=.down"), connected=False),
            use("nic-net1 remove", lacks(XML, MAC)),
            use("directories-add", has(XML, "films"), source="films"),
            use("shares-0 remove", lacks(XML, "films")),
            use("devices-add", has(XML, "stick"), device="stick"),
            use("usb-0 remove", lacks(XML, "stick")),
            use("cloud-init-edit", has(show, "operator1"), user="operator1"),
            use("snippets-edit", has(show, "nas:a.yaml"), vendor="nas:a.yaml"),
        ),
        *on(
            "guests/vm/new/hardware",
            use(
                "disks-attach",
                has("virsh dumpxml new", "volume-data"),
                volume="nas/vm-9999-volume-data",
            ),
        ),
        *on(f"{VM}/firewall", use("firewall-edit", has(RULES, '"web"'))),
        *on(
            f"{VM}/permissions",
            use("pool-edit", has("slipway pool list", "web"), pool="shop"),
            use("grants-add", has("slipway acl list", "web"), account="tenant"),
            use("pool-edit", lacks("slipway pool list", "web"), pool=""),
        ),
        *on(
            f"{VM}/snapshots",
            use("snapshots-add", has(snapshots, "before"), snapshot="before"),
            use("snapshot-before rollback", vm_is("running"), start=True),
            use("snapshot-before delete", lacks(snapshots, "before")),
        ),
        *on(
            f"{VM}/hardware",
            use("size-edit", has(show, '"next": "134217728'), memory_bytes="128M"),
            click("revert-memory_bytes", has(show, '"pending": \\[\\]')),
            click("vm-web suspend", vm_is("paused")),
            click("vm-web resume", vm_is("running")),
            use("vm-web reboot", has("slipway events", "vm reboot"), force=True),
            use("vm-web hibernate", has("virsh dominfo web", "Managed save: *yes")),
            click("vm-web start", vm_is("running")),
            use("vm-web migrate", "! virsh domstate web", node="node3"),
            use("vm-web migrate", vm_is("running"), node="node2"),
        ),
        *on(
            f"{VM}/ha",
            use("ha-add", has("slipway ha list", "web"), group="left"),
            use("ha-edit", has("slipway ha list --json", 'failback": true'), failback=True),
            use("vm-web stop", lacks("virsh list --name", "web"), force=True),
            use("ha-remove", lacks("slipway ha list", "web")),
        ),
        *on(
            "guests/vm/old",
            use(
                "vm-old clone",
                has("slipway vm list", "copy[^a-z]*(stopped[^a-z]*)?node3"),
                name="copy",
                node="node3",
            ),
        ),
        *on("guests/vm/old", use("vm-old rename", "virsh domstate base", name="base")),
        *on(
            "guests/vm/base",
            use("vm-base template", has("slipway vm show base --json", 'template": true')),
        ),
        *on(
            "create/template",
            use("", "virsh domstate child", name="child", linked=True, start=False),
        ),
        *on(
            "guests/vm/child",
            use("vm-child delete", "! virsh domstate child", confirmation="child"),
        ),
    ]


def list_container_forms():
    show, snapshots = "slipway container show db --json", "slipway container snapshot db"
    return [
        *on(
            "create/container",
            use(
                "",
                CONFIG,
                name="db",
                template="debian/13/amd64",
                node="node2",
                storage="nas",
                disk="1G",
                start=False,
            ),
        ),
        *on(CT, use("notes-edit", has(show, "The data"), description="The data")),
        *on(
            f"{CT}/hardware",
            use("size-edit", has(show, "268435456"), memory="256M"),
            use("options-edit", has(show, 'start_order": 3'), start_order="3"),
            use("disks-add", has(show, '"/srv"'), path="/srv", size="64M"),
            use("disk-/srv resize", has(show, "134217728"), size="128M"),
            use("disk-/srv move", has(show, 'storage_name": "local'), storage="local"),
            use("disk-/srv backup", has(show, 'backup": false')),
            use("disk-/srv detach", lacks(show, '"/srv"')),
            use("disk-disk2 attach", has(show, '"/opt"'), path="/opt"),
            use("disk-/opt detach", lacks(show, '"/opt"')),
            use("disk-disk2 delete", lacks(show, "disk2"), confirmation="db"),
            use("nics-add", has(CONFIG, MAC), mac=MAC),
            use("nic-net1 remove", lacks(CONFIG, MAC)),
            use("nic-net0 edit", has(show, "10.0.2.9"), addresses="10.0.2.9/24"),
            use("dns-edit", has(show, "192.0.2.53"), nameservers="192.0.2.53"),
            use("directories-add", has(CONFIG, "films"), source="films", path="/media"),
            use("binds-0 remove", lacks(CONFIG, "films")),
            use("devices-add", has(CONFIG, "slipway-device"), source="/dev/net/tun"),
            use("devices-0 remove", lacks(CONFIG, "slipway-device")),
        ),
        *on(
            f"{CT}/snapshots",
            use("snapshots-add", has(snapshots, "before"), snapshot="before"),
            use("snapshot-before rollback", container_is("RUNNING"), start=True),
            use("snapshot-before delete", lacks(snapshots, "before")),
            click("container-db suspend", container_is("FROZEN")),
            click("container-db resume", container_is("RUNNING")),
            use("container-db reboot", has("slipway events", "container reboot")),
            use("container-db stop", container_is("STOPPED")),
            use("container-db clone", "test -d /var/lib/lxc/twin", name="twin"),
        ),
        *on(
            "guests/container/twin",
            use("container-twin rename", "test -d /var/lib/lxc/pair", name="pair"),
        ),
        *on(
            "guests/container/pair",
            use("container-pair migrate", "! test -e /var/lib/lxc/pair/config", node="node3"),
            use(
                "container-pair template",
                has("slipway container show pair --json", 'template": true'),
            ),
            use(
                "container-pair delete",
                lacks("slipway container list --cluster", "pair"),
                confirmation="pair",
            ),
        ),
    ]


def list_backup_forms():
    return [
        *on(
            "backups/jobs",
            use(
                "backup-jobs-add", has(JOBS, "nightly"), name="nightly", all=False, guests__web=True
            ),
            use("backup-job-nightly edit", has(JOBS, "Sat"), calendar="Sat 03:00"),
            use("backup-job-nightly run", has(BACKUPS, "web")),
        ),
        *on(
            "backups/guests",
            use("coverage-vm-dump add", has(JOBS, "dump")),
            use("coverage-container-db run", has(BACKUPS, "db")),
        ),
        *on(
            f"{CT}/backups",
            use("backup-vault-* edit", has(BACKUPS, "Release 2"), notes="Release 2"),
            use(
                "backup-vault-* copy",
                has("slipway container show db-restored --json", '"bridge": ""'),
            ),
        ),
        *on(
            f"{VM}/backups",
            use(
                "backup-vault-* restore",
                has_succeeded("backup replace"),
                confirmation="web",
            ),
        ),
        *on(
            "backups/restore",
            use(
                "backup-vault-vm-web-* restore",
                has("virsh dumpxml web-restored", "link state=.down"),
                node="node2",
            ),
            use("backup-vault-container-db-* test", has_succeeded("backup test")),
            use("backup-vault-vm-web-* delete", lacks(BACKUPS, "web")),
        ),
        *on(
            "backups/repositories",
            use("repository-vault verify", has_succeeded("backup verify")),
            use("repository-vault maintain", has_succeeded("repository maintain")),
        ),
    ]


def list_last_forms():
    maintenance = "slipway maintenance status"
    return [
        *on(
            "guests/vm/web/hardware",
            use(
                "options-edit",
                has("virsh list --all --autostart", "web")
                + " || "
                + has("slipway vm show web --json", 'boot": true'),
                start_at_boot=True,
            ),
        ),
        *on(
            NODE,
            use("node-node2 start-guests", vm_is("running")),
            use("node-node2 hibernate-guests", vm_is("shut off")),
        ),
        *on(CT, click("container-db start", container_is("RUNNING"))),
        *on(
            NODE,
            use("node-node2 stop-guests", container_is("STOPPED")),
            use("node-node2-empty", has(maintenance, "node2")),
            click("node-node2-fill", lacks(maintenance, "node2")),
        ),
        *on("backups/jobs", use("backup-job-nightly delete", lacks(JOBS, "nightly"))),
        *on(
            "backups/repositories",
            use(
                "repository-vault remove",
                lacks("slipway backup repository list", "vault"),
                confirmation="vault",
            ),
        ),
        *on("cluster/status", use("address-edit", lacks(CIB, "10.99.0.200"), address="")),
        *on("cluster/ha", use("ha-group-left delete", lacks("slipway ha group list", "left"))),
        *on("cluster/pools", use("pool-shop delete", lacks("slipway pool list", "shop"))),
        *on(
            "cluster/mappings", use("mapping-stick delete", lacks("slipway mapping list", "stick"))
        ),
        *on(
            CONTENTS,
            use("item-snippet-a.yaml delete", f"! test -e {NAS}/snippets/a.yaml"),
            use(
                "item-volume-vm-9999-volume-second* delete",
                lacks(f"ls {NAS}", "second"),
                confirmation="vm-9999-volume-second",
            ),
        ),
    ]


SUBMISSIONS = [
    *list_storage_forms(),
    *list_cluster_forms(),
    *list_vm_forms(),
    *list_container_forms(),
    *list_backup_forms(),
    *list_last_forms(),
]
