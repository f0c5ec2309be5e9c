"""Constants, type aliases and loggers that current code no longer has, as they were released."""

import logging
import random
import re
from pathlib import Path
from typing import Annotated, Literal

from pydantic import AfterValidator, Field

from agent.commands.parsers import Subcommands
from agent.core import entry_point
from agent.core.ports import RESERVED
from agent.core.sizes import SIZE_UNITS
from agent.storage.ceph.model import POOL
from agent.storage.ceph.pools import format_guest_caps
from agent.storage.model import Gluster, Iscsi, Nfs, Rbd, Smb

# Until 0.1.0.
MODEL_GUEST = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.+-]*")
WORK_VM_CONFIGURATION = "vmconfig.copy.xml"
ADDRESS_SECONDS = 120
MEMBER_LOCK = Path("/run/slipway/add.lock")
FIREWALL_COROSYNC = "5405-5412"
LOCAL_COROSYNC_CONF = Path("/etc/corosync/corosync.conf")
MONITOR_SECONDS = 120
NAMES_ENROLMENT_PORT = 2226
PCS_PORT = 2224
QDEVICE_HOST = re.compile(r"[A-Za-z0-9][A-Za-z0-9.:-]{0,252}")
QDEVICE_PORT = 5403
SBD_SECONDS = 120
TUNNEL_TEMPLATES = 2227
TUNNEL_OVERVIEW = 2228
STATUS_POLL_SECONDS = 0.5
MODEL_NAME = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")
LOOK_SECONDS = 120
NODE_WEB_PORT = 9090
NODE_KVM = Path("/dev/kvm")
NODE_REACHABLE = ("global", "site")
PROBLEMS_FULL = 0.85
PROBLEMS_VERY_FULL = 0.95
PROBLEMS_LATE = 2
NETWORK_POLL_SECONDS = 1.0
TEMPLATES_POLL_SECONDS = 0.5
TIME_POLL_SECONDS = 0.5
CLI_SEVERAL = ("monitors", "servers")
MODEL_VERSION = Literal["3", "4", "4.1", "4.2"]
MODEL_ABSOLUTEPATH = Annotated[str, Field(pattern=r"^/[^\x00-\x1f]*$")]
STORAGES_MODEL_NAME = r"[a-z][a-z0-9_-]{0,30}"
MODEL_REMOTE = (Nfs, Smb, Iscsi, Rbd, Gluster)
MODEL_MOUNTS = Path("/var/lib/slipway/storages")
PLAN_SMB_OPTIONS = (
    "uid=libvirt-qemu,gid=libvirt-qemu,forceuid,forcegid,file_mode=0660,dir_mode=0771,"
    "nosuid,nodev,noexec,hard,nobrl"
)
POOL_LUNS = "/dev/disk/by-path"
REACH_NFS_PORT = 2049
REACH_SMB_PORT = 445
REACH_MONITOR_PORTS = (3300, 6789)
REACH_GLUSTER_PORT = 24007
SYSTEMD_POLL_SECONDS = 0.25
CATALOGUE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._+~:-]*(/[A-Za-z0-9][A-Za-z0-9._+~:-]*)*")
DEBIAN_TEMPLATE_LAYER_IMAGE = "debian-template.squashfs"
NODE_IMAGE = "node.squashfs"
LOAD_SITE_CLUSTER = "cluster"
OVERVIEW_LABELS = {"approve": "Approve", "retry": "Retry", "hold": "Hold"}
OVERVIEW_INSTALLED = ("installed", "ready")
ZFS_HEADERS = "linux-headers-amd64"
ZFS_DKMS = "var/lib/dkms"
ZFS_LAYER_IMAGE = "zfs.squashfs"
ADDRESSES_DOMAIN_LABEL = re.compile(r"[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?")
ADDRESSES_DOMAIN_LENGTH = 253
STORAGES_PORT = Annotated[int, Field(ge=1, le=65535)]
STORAGES_ABSOLUTEPATH = Annotated[str, Field(pattern=r"^/[^\x00-\x1f]*$")]
STORAGES_VOLUMEGROUP = Annotated[str, Field(pattern=r"^[A-Za-z0-9+_.][A-Za-z0-9+_.-]{0,126}$")]
STORAGES_DATASET = Annotated[str, Field(pattern=r"^[A-Za-z][A-Za-z0-9_.:-]*(/[A-Za-z0-9_.:-]+)*$")]
TABLE_NAME = Annotated[str, Field(pattern=r"^[a-z][a-z0-9_-]{0,30}$")]
ENGINE_NETWORK_SECONDS = 60
MACHINE_SECURE_BOOT = "firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"
BTRFS_POOLS = "/var/lib/slipway/pools"
PLANNER_LIBVIRT_POOL = "local"
ZFS_RESERVED = ("mirror", "raidz", "draid", "spare", "log")
OUTLOOK_WEB_PORT = 9090
OUTLOOK_INSTALLATION = "installation"
WEB_JITTER = random.SystemRandom()

# Until 0.2.0.
WEB_PRIORITY = {"info": 2, "warning": 5, "danger": 8}
SERVER_ACCEPT_SECONDS = 1.0
SERVER_LOG = logging.getLogger("agent.cluster.enrolment.server")
CIB_EXISTS = 108
CIB_MISSING = 105
AGENT_LOG = logging.getLogger("agent.commands.agent")
CONTAINER_ACTIONS = Subcommands
GUEST_LOG = logging.getLogger("agent.commands.guest")
HA_ACTIONS = Subcommands
WATCH_LOG = logging.getLogger("agent.commands.watch")
HISTORY_LOOKING = frozenset(
    ("events", "kit", "list", "overview", "problems", "processor", "show", "status", "test")
)
HISTORY_EXPLAINING = frozenset(("--dry-run", "--explain"))
MODEL_OWNERS = {
    "vm": re.compile(r"<uuid>([^<]+)</uuid>"),
    "container": re.compile(r"^lxc\.net\.0\.hwaddr\s*=\s*(\S+)", re.MULTILINE),
}
WORK_VIRTUAL_SIZE = re.compile(rb'"virtualSize": (\d+)')
WORK_MEGABYTE = 1 << 20
LXC_LINE = re.compile(r"\s*(?P<key>lxc\.[A-Za-z0-9_.]+)\s*=\s*(?P<value>.*?)\s*")
LOOK_WATCHED = (
    Path("/etc/libvirt/qemu"),
    Path("/var/lib/lxc"),
    Path("/var/lib/slipway/definitions"),
    Path("/var/lib/pacemaker/cib/cib.xml"),
)
CONTAINERS_LOG = logging.getLogger("agent.guests.maintenance.containers")
DISKS_REALLOCATED = 5
DISKS_PENDING = 197
DISKS_REPORTED = 187
SENSORS_SUPPLY = "10."
SENSORS_BROKEN = re.compile("failure|lost|out-of-range|error", re.IGNORECASE)
HEALTH_HOT = 60
OLD_SYSTEM_TAKEN_ALONG = (
    *("etc/corosync", "etc/hosts", "etc/libvirt/lxc", "etc/libvirt/qemu", "etc/libvirt/secrets"),
    *("etc/libvirt/storage", "etc/NetworkManager/system-connections", "etc/pacemaker", "etc/ssh"),
    *("etc/passwd", "etc/shadow", "etc/group", "etc/gshadow", "etc/subuid", "etc/subgid"),
    *("etc/slipway", "home", "root", "srv"),
    *("etc/systemd/system/slipway-backup-*", "etc/systemd/system/*.wants/slipway-backup-*"),
    *("var/lib/corosync", "var/lib/libvirt", "var/lib/lxc", "var/lib/pacemaker", "var/lib/pcsd"),
    *("var/lib/slipway", "var/log", "var/mail", "var/spool"),
)
OLD_SYSTEM_GUESTS = (
    Path("/var/lib/libvirt/images"),
    Path("/var/lib/slipway/guests"),
    Path("/var/lib/slipway/storages"),
)
MAIN_TOP = entry_point.TOP
PROFILES_ALL_VLANS = "2-4094"

# Until 0.3.0.
DISKS_MISSING_DATA = {"PG_AVAILABILITY", "OBJECT_UNFOUND", "PG_DAMAGED", "MGR_DOWN", "UNREACHABLE"}
SYNC_TIMER = "slipway-ceph.timer"
PEER_CONFIG_UNIT = "slipway-members.path"
PEER_CONFIG_LOOKS = 20
PEER_CONFIG_TOKENS = Path("/run/slipway/records/tokens")
TIMERS_RETRY_TIMER = "slipway-configuration.timer"
ENFORCEMENT_WATCH_UNIT = "slipway-firewall-sync.path"
ENFORCEMENT_MAX_PASSES = 10
QUERY_WATCHED_PATHS = (
    Path("/etc/libvirt/qemu"),
    Path("/var/lib/lxc"),
    Path("/var/lib/slipway/definitions"),
    Path("/var/lib/pacemaker/cib/cib.xml"),
)
SYNC_STAMPS_FILE = Path("/run/slipway/guests-stamps")
OPERATION_AGENT = entry_point.TOP / "agent"
PROXMOX_CONFIG_SIZE_UNITS = {"": 1, **SIZE_UNITS}


NODE_PORTS = {
    protocol: tuple(x for key, each in RESERVED.items() if key[0] == protocol for x in each)
    for protocol in ("tcp", "udp")
}
PciAddress = Annotated[
    str,
    Field(pattern=r"^([0-9a-fA-F]{4}:)?[0-9a-fA-F]{2}:[01][0-9a-fA-F]\.[0-7]$"),
    AfterValidator(lambda text: f"0000:{text}".lower()[-12:]),
]
UsbIds = Annotated[
    str, Field(pattern=r"^[0-9a-fA-F]{4}:[0-9a-fA-F]{4}$"), AfterValidator(str.lower)
]
PCI_DEVICES = Path("/sys/bus/pci/devices")
AUTOMATIC = ("dhcp", "dhcp6", "slaac")
INITIAL_GROUPS = 32
GUEST_CAPS = format_guest_caps([POOL])
