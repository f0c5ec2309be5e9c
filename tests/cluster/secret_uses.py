"""The commands that put a marker in each secret field, as root on the first of two members.

Each is a script that `sh` reads from its standard input, and `echo` is built in. A marker is thus
in a process list only if Slipway puts it there. Fields are named as in tests.secret_fields.
"""

from __future__ import annotations

import hashlib
import json
from base64 import b64encode
from dataclasses import dataclass

from agent.api.routing import PREFIX


@dataclass(frozen=True)
class Marker:
    """A secret, and the fields through which it passes.

    Attributes:
        is_stored: A node keeps it in a file, where root must find it.
        is_argument: The user types it as a command's argument, which any process list shows.
    """

    fields: tuple[str, ...]
    text: str
    is_stored: bool = False
    is_argument: bool = False


@dataclass(frozen=True)
class Use:
    """A script, and what must come of it.

    Attributes:
        error: The script must fail with this text, which shows how far the marker got.
        generated: The fields of the secrets that it prints, one on each line.
    """

    script: str
    error: str = ""
    generated: tuple[str, ...] = ()


MARKERS: list[Marker] = []


def mark(*fields: str, is_stored: bool = False, is_argument: bool = False) -> str:
    """Return a new marker. It has only letters and digits, so no quoting or URL changes it."""
    # IPMI allows no longer password.
    text = "m" + hashlib.sha256(f"{len(MARKERS)}{fields}".encode()).hexdigest()[:19]
    MARKERS.append(Marker(fields, text, is_stored, is_argument))
    return text


def mark_url(path: str, *fields: str, is_argument: bool = False) -> str:
    """Return a URL of the node's own web server, with markers as its password and in its query."""
    password, query = (mark(*fields, is_argument=is_argument) for _ in range(2))
    return f"http://user:{password}@127.0.0.1:{PORT}/{path}?signature={query}"


def call(operation: str, **request: object) -> str:
    """Return a script that calls an operation, and waits for its task."""
    return f"python3 -I {ASK} call <<END\n{json.dumps([operation, request])}\nEND"


def encode(text: str) -> str:
    return b64encode(text.encode()).decode()


def send(method: str, path: str, values: dict[str, object]) -> str:
    """Return a script that sends a request to the REST API, and waits for its task."""
    return f"python3 -I {ASK} send <<END\n{json.dumps([method, PREFIX + path, values])}\nEND"


ASK = "/usr/local/lib/ask_as_account.py"
# The node serves /root/served on PORT, and nothing listens on CLOSED.
PORT, CLOSED = 8099, 9
VM, CONTAINER, VMID, CTID = "web", "mail", 100, 150
SMALL = "--memory 64M --no-kvm"
CLOUD_INIT = "guests.vm.model.CloudInitChange"
RECORD = "guest_model.cloud_init.CloudInit"
REPOSITORY = "backup.repository"
UPLOADS = "guests.images.uploads"
ADD_STORAGE = "storage.management.operations.AddStorageRequest.secret"
SET_STORAGE = "storage.management.operations.SetStorageRequest.secret"
STEPS = "api.steps.StepsRequest.steps"
# The requests that have a VM's whole definition.
DEFINITION = (
    "guests.operations.VmXmlRequest.xml",
    "guests.vm.disks.activation.VmVolumesRequest.xml",
    "guests.vm.model.LeftoversRequest.xml",
    "network.firewall.operations.FilterVmRequest.xml",
)
# Those through which a secret in a file for `slipway config apply` passes.
FILE = (
    "configuration.operations.ApplyRequest.text",
    "configuration.secrets.operations.SaveSecretsRequest.values",
)
PASSWORDS = {
    account: mark("api.authentication.ticket_routes.LoginParameters.password")
    for account in ("norole", "viewer", "tenant")
}


def mark_entry(field: str) -> str:
    return mark(field, *FILE, is_stored=True)


def as_ceph_key(marker: str) -> str:
    return f"AQAAAAAAAAAAABAA{marker}AA=="


def mark_alerts(key: str) -> str:
    fields = (f"section.AlertsTable.{key}", f"settings.AlertSettings.{key}")
    names = (f"monitoring.alerts.{x}" for x in (*fields, "operations.SettingRequest.secret"))
    return mark(*names, is_stored=True)


def mark_user_data(*fields: str) -> str:
    return f"#cloud-config\npassword: {mark(*fields, *DEFINITION, is_stored=True)}"


def type_image(field: str) -> str:
    """Return the arguments with which a user names the served image."""
    url = mark_url("disk.qcow2", field, is_argument=True)
    return f"'{url}' --checksum sha256:$(sha256sum <served/disk.qcow2 | cut -c-64)"


ACCOUNTS = (
    *(
        Use(f"useradd --create-home {account} && echo {account}:{password} | chpasswd")
        for account, password in PASSWORDS.items()
    ),
    Use("usermod --append --groups slipway-viewers viewer"),
)
ACCESS = (
    Use("slipway pool create shop && slipway pool create own"),
    Use("slipway acl grant operator --user tenant --pool shop"),
    Use("slipway acl grant administrator --user tenant --pool own"),
    Use(
        "slipway api token create tests --user root --role administrator >token &&"
        "cut -d= -f2 token",
        generated=("api.authentication.operations.NewToken.secret",),
    ),
    # The secret stands for the recovery codes beside it, whose few digits also occur by chance.
    Use(
        "useradd guarded && slipway sign-in enrol guarded >enrolled &&"
        r"grep -oP 'secret=\K\w+' enrolled",
        generated=("access.sign_in.operations.NewSecondFactor.codes",),
    ),
    Use(
        """grep -oP '"token": "\\K[^"]+' /var/lib/pcsd/known-hosts""",
        generated=(
            "cluster.enrolment_protocol.AddNodeCommand.pcsd_token",
            "cluster.enrolment_protocol.ReadyToJoinRequest.pcsd_token",
        ),
    ),
    Use(
        send(
            "POST",
            "/access/ticket",
            {
                "username": "guarded@pam",
                "password": mark("api.authentication.ticket_routes.LoginParameters.password"),
                "otp": mark("api.authentication.ticket_routes.LoginParameters.otp"),
                "tfa-challenge": mark("api.authentication.ticket_routes.LoginParameters.challenge"),
            },
        ),
        error="authentication failure",
    ),
)
CONFIGURATION = (
    Use(
        f"""cat >cluster.toml <<END
[template-sources.site]
kind = "simplestreams"
url = "https://127.0.0.1:{PORT}"
credentials = "user:{mark_entry("guests.templates.section.SourceEntry.credentials")}"
[bmc.node2]
url = "https://127.0.0.1:{CLOSED}"
username = "admin"
password = "{mark_entry("bmc.model.Bmc.password")}"
[sign-in.directory]
kind = "ldap"
uri = "ldaps://127.0.0.1:{CLOSED}"
base = "dc=example,dc=org"
bind-dn = "cn=node,dc=example,dc=org"
bind-password = "{mark_entry("access.sign_in.model.Directory.bind_password")}"
viewers = "watchers"
END
slipway config apply --dry-run cluster.toml && slipway config apply --yes cluster.toml"""
    ),
    Use("slipway template list --available", error="https://***@127.0.0.1"),
    Use("slipway node power status node2", error="127.0.0.1"),
    Use(
        f"echo {mark('bmc.operations.SetRequest.password')} | slipway node bmc set node2"
        f" --url ipmi://127.0.0.1:{CLOSED} --password-file -",
        error="127.0.0.1",
    ),
    Use(
        send(
            "POST",
            "/slipway/config/apply",
            {
                "name": "alerts.toml",
                "text": f'[alerts]\nsmarthost = "127.0.0.1:{CLOSED}"\nsmarthost-user = "alerts"\n'
                f'smarthost-password = "{mark("api.slipway_routes.ApplyRequest.text")}"',
            },
        )
    ),
    Use(f"echo {mark_alerts('smarthost_password')} | slipway alerts set smarthost-password"),
    Use(f"echo http://127.0.0.1:{PORT}/{mark_alerts('webhook')} | slipway alerts set webhook"),
    Use(
        send(
            "POST",
            "/slipway/alerts/set",
            {
                "key": "heartbeat",
                "secret": f"http://127.0.0.1:{PORT}/{mark_alerts('heartbeat')}"
                f"?key={mark('api.slipway_routes.SettingRequest.secret', is_stored=True)}",
            },
        )
    ),
    Use("slipway alerts test", error="501"),
)
KEYS = (
    # Its password is shown only while the cluster has no backup certificate.
    Use(
        "slipway backup repository create generated /srv/generated | grep -oP 'Password: \\K.+'",
        generated=(f"{REPOSITORY}.creation.AddedRepository.password",),
    ),
    Use(
        "openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=node1 -keyout key.pem -out chain.pem"
        " -addext subjectAltName=DNS:node1.example.org 2>/dev/null && sed -n 10p key.pem",
        generated=("node.web_certificate.operations.InstallRequest.key",),
    ),
    Use(
        f"echo {mark('node.web_certificate.operations.InstallRequest.chain')} |"
        "cat - chain.pem key.pem >both.pem && slipway certificate install both.pem --key key.pem"
    ),
    Use(
        f"echo {mark('backup.recovery_operations.CertificateRequest.certificate')} |"
        "cat - chain.pem key.pem >backup.pem && slipway backup key backup.pem"
    ),
    Use(
        f"echo {mark('cluster.operations.QdeviceRequest.certificates')} |"
        "slipway cluster qdevice add 127.0.0.1",
        error="certificate",
    ),
    Use(
        f"echo {mark('lifecycle.disk_encryption.RotateRequest.recovery_key')} |"
        "slipway encryption rotate --yes --recovery-key-file -",
        error="encrypted",
    ),
    Use(
        f"echo {mark('storage.ceph.operations.AddDiskRequest.recovery_key')} |"
        "slipway ceph add-disk /dev/missing --yes --recovery-key-file -",
        error="no such disk",
    ),
    Use(
        call("ceph.server.next-key", keyring=mark("storage.ceph.rolling.KeyringRequest.keyring")),
        error="Ceph",
    ),
)
FILES = (
    Use(
        "qemu-img create -q -f qcow2 served/disk.qcow2 4M && slipway image download"
        f" {type_image('guests.images.operations.DownloadRequest.source')}"
    ),
    Use(
        call(
            "storage.download",
            destination={"storage": "local", "kind": "image", "name": "copy.qcow2"},
            url=mark_url("disk.qcow2", f"{UPLOADS}.DownloadRequest.url"),
        )
    ),
    Use(call("storage.inspect-url", url=mark_url("disk.qcow2", f"{UPLOADS}.UrlRequest.url"))),
    Use(
        call(
            "template.upload",
            source=mark_url("missing.tar.zst", f"{UPLOADS}.TemplateRequest.source"),
            checksum=f"sha256:{'0' * 64}",
        ),
        error="404",
    ),
    Use(
        "slipway snippet upload local:vendor.yaml /dev/stdin <<END\n"
        f"{mark_user_data('guests.images.operations.WriteSnippetRequest.text')}\nEND"
    ),
    Use(
        "partial=$("
        + call(
            "storage.upload.begin",
            destination={"storage": "local", "kind": "snippet", "name": "unfinished.yaml"},
            start=encode(mark(f"{UPLOADS}.BeginRequest.start")),
        )
        + "\n) && "
        + call(
            "storage.upload.write",
            partial="$partial",
            offset=0,
            data=encode(mark(f"{UPLOADS}.WriteRequest.data", is_stored=True)),
        )
    ),
)
QEMU, EXEC = "/nodes/node1/qemu", "api.qemu.interaction_routes.ExecParameters"
HASH = mark(f"{CLOUD_INIT}.password_hash", f"{RECORD}.password_hash", is_stored=True)
VMS = (
    Use(
        f"echo {mark(f'{CLOUD_INIT}.password')} | slipway vm create {VM} --node node1 {SMALL}"
        f" --number {VMID} --pool shop --password-file - --snippet vendor=local:vendor.yaml"
        f" --no-start --image {type_image('guests.vm.model.CreateRequest.image')}"
    ),
    Use(
        send(
            "PUT",
            f"{QEMU}/{VMID}/config",
            {"cipassword": mark("api.qemu.options.VmOptions.cipassword", STEPS)},
        )
    ),
    Use(f"echo '$6$salt${HASH}' | slipway vm set {VM} --password-hash-file -"),
    Use(
        f"cat >user-data <<END\n{mark_user_data(f'{CLOUD_INIT}.user_data', f'{RECORD}.user_data')}"
        f"\nEND\nslipway vm set {VM} --user-data user-data --dry-run &&"
        f"slipway vm set {VM} --user-data user-data"
    ),
    Use(f"slipway vm snapshot {VM} first"),
    Use(f"slipway vm clone {VM} moved && slipway vm start moved && slipway migrate moved node2"),
    Use(f"slipway vm clone {VM} deleted && slipway vm delete deleted --yes"),
    Use(f"slipway vm start {VM}"),
    Use(
        f"slipway vm exec {VM} -- echo"
        f" {mark('guests.vm.model.ExecRequest.words', is_argument=True)}",
        error="agent",
    ),
    Use(
        send(
            "POST",
            f"{QEMU}/{VMID}/agent/exec",
            {
                "command": ["echo", mark(f"{EXEC}.command", "guests.vm.model.ExecRequest.words")],
                "input-data": mark(f"{EXEC}.input_data", "guests.vm.model.ExecRequest.input"),
            },
        ),
        error="agent",
    ),
    Use(
        send(
            "PUT",
            f"{QEMU}/{VMID}/sendkey",
            {
                "key": mark(
                    "api.qemu.interaction_routes.KeyParameters.key",
                    "guests.vm.model.KeysRequest.keys",
                )
            },
        ),
        error="key",
    ),
)
CONTAINERS = (
    Use(
        f"echo {mark('guests.container.model.CreateRequest.password')} |"
        f"slipway container create {CONTAINER} --node node1 --template debian/13 --number {CTID}"
        " --pool shop --password-file - --start"
    ),
    Use(
        f"slipway container exec {CONTAINER} -- true"
        f" {mark('guests.container.sessions.ExecRequest.command', is_argument=True)}"
    ),
    Use(
        send(
            "POST",
            "/nodes/node1/lxc",
            {
                "vmid": 200,
                "ostemplate": "local:vztmpl/missing.tar.zst",
                "password": mark("api.lxc.routes.CreateParameters.password", STEPS),
            },
        ),
        error="missing",
    ),
    Use(
        call(
            "container.migrate.check",
            name="arriving",
            configuration="lxc.environment = KEY="
            + mark("guests.container.migration.target.DefinitionRequest.configuration"),
            record={
                "storage": {"kind": "directory", "path": "/guests"},
                "disk_bytes": 1,
                "template": "",
            },
        )
    ),
)
BACKUPS = (
    Use(
        f"echo {mark(f'{REPOSITORY}.operations.AddRequest.password', is_stored=True)} |"
        "slipway backup repository create vault storage:local/vault --password-file -"
    ),
    Use(f"slipway backup run {VM} --to vault"),
    Use(f"mkdir /srv/backups && slipway backup run {VM} --to /srv/backups"),
    Use(
        f"echo {mark(f'{REPOSITORY}.operations.SetRequest.secret')} >secret &&"
        "slipway backup repository set vault --username node --secret-file secret"
        f" --location rest:http://127.0.0.1:{PORT}/vault",
        error="no repository",
    ),
    Use(
        f"echo {mark(f'{REPOSITORY}.operations.AddRequest.key')} >wrong.pem &&"
        "slipway backup repository create again storage:local/vault --key wrong.pem",
        error="not a private key",
    ),
    Use(
        f"echo {mark('backup.recovery_operations.ExtractionRequest.key')} >wrong.pem &&"
        "slipway backup recover /root/settings --from vault --key wrong.pem",
        error="not a private key",
    ),
    Use(
        f"""slipway config export >all.toml && cat >>all.toml <<END
[backup-repositories.offsite]
location = "rest:http://127.0.0.1:{PORT}/offsite"
password = "{mark_entry(f"{REPOSITORY}.model.Repository.password")}"
username = "node"
secret = "{mark_entry(f"{REPOSITORY}.model.Repository.secret")}"
END
slipway config apply --yes all.toml"""
    ),
    Use(f"slipway backup run {VM} --to offsite", error="offsite"),
)
ENTRIES, API_STORAGE = "storage.entries", "api.storages.routes.CommonParameters"
HOST_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43
TARGET = "iqn.2026-01.org.example:san"
# A namespace cannot attach these, so the nodes store them and keep trying.
STORAGES = (
    Use(
        f"echo {mark(ADD_STORAGE)} | slipway storage create smb typed --server 127.0.0.1"
        " --share guests --username node --secret-file -",
        error="127.0.0.1",
    ),
    *(
        Use(send("POST", "/storage", {"storage": "sent", **values}), error="127.0.0.1")
        for values in (
            {"type": "cifs", "server": "127.0.0.1", "share": "guests", "username": "node"}
            | {"password": mark(f"{API_STORAGE}.password", ADD_STORAGE)},
            {"type": "rbd", "monhost": "127.0.0.1", "pool": "guests", "username": "node"}
            | {"keyring": as_ceph_key(mark(f"{API_STORAGE}.keyring", ADD_STORAGE))},
        )
    ),
    Use(
        f"""cat >storages.toml <<END
[storages.smb]
type = "smb"
server = "127.0.0.1"
share = "guests"
username = "node"
password = "{mark_entry(f"{ENTRIES}.SmbEntry.password")}"
[storages.cephfs]
type = "cephfs"
monitors = ["127.0.0.1"]
key = "{as_ceph_key(mark_entry(f"{ENTRIES}.CephFsEntry.key"))}"
[storages.rbd]
type = "rbd"
monitors = ["127.0.0.1"]
pool = "guests"
key = "{as_ceph_key(mark_entry(f"{ENTRIES}.RbdEntry.key"))}"
[storages.iscsi]
type = "iscsi"
portal = "127.0.0.1"
port = {CLOSED}
target = "{TARGET}"
username = "node"
password = "{mark_entry(f"{ENTRIES}.IscsiEntry.password")}"
[storages.san]
type = "shared-lvm"
volume-group = "san"
wwids = ["36001405a1b2c3d4e5f60718293a4b5c6"]
portals = ["127.0.0.1"]
port = {CLOSED}
target = "{TARGET}2"
username = "node"
password = "{mark_entry(f"{ENTRIES}.SharedLvmEntry.password")}"
[storages.tank]
type = "zfs-iscsi"
server = "127.0.0.1"
ssh-port = {CLOSED}
host-key = "{HOST_KEY}"
dataset = "tank/guests"
target = "{TARGET}3"
password = "{mark_entry(f"{ENTRIES}.ZfsIscsiEntry.password")}"
END
slipway config apply --yes storages.toml"""
    ),
    Use(f"echo {mark(SET_STORAGE, is_stored=True)} | slipway storage set smb --secret-file -"),
)
USES = (*ACCESS, *CONFIGURATION, *KEYS, *FILES, *VMS, *CONTAINERS, *BACKUPS, *STORAGES)
# The test's second member joins with a token.
JOIN_TOKEN = (
    "lifecycle.membership.operations.JoinClusterRequest.token",
    "cluster.trust.token.JoinToken.secret",
    "cluster.enrolment_protocol.EnrolCommand.secret",
    "cluster.enrolment_protocol.EnrolRequest.secret",
    "cluster.enrolment_protocol.GuestNameCheckRequest.secret",
)
