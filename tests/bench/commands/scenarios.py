"""Everyday work, and the bare tools' calls that do the same."""

from __future__ import annotations

from dataclasses import replace
from xml.etree.ElementTree import Element

from agent.ha.memory import AUTOSET_OPTIONS
from agent.ha.plan import VM_OPERATIONS
from agent.ha.resource_xml import build_primitive, plan_create_resource, plan_delete_resource
from tests.bench.commands.model import BOX, FRESH, ApiCall, PageCall, Scenario, Step
from tests.cluster.guests import BRIDGE, IMAGES
from tests.cluster.members import Members, domain

MIB = 2**20
COMPLETE = "_ARGCOMPLETE=1 COMP_LINE='slipway vm s' COMP_POINT=12 slipway 8>&1"
# One write to the CIB, for a change that Slipway gives to the other members.
RECORD = f"crm_attribute --name bare --update {FRESH}"
RESOURCE = "crm_resource --resource bare"
ROLE = f"{RESOURCE} --meta --set-parameter target-role --parameter-value"
RUNS = f"{RESOURCE} --locate 2>&1 | grep -q 'is running'"
# crm_resource also locates a resource whose start is pending. The space excludes `target_role`.
STARTED = "crm_mon -1 --output-as=xml | grep 'id=.bare.* role=.Started' | grep -qv pending="
UNTIL_IT_RUNS = f"until {STARTED}; do sleep 0.1; done"
# Pacemaker may stop the VM first.
BARE_STOP = f"{ROLE} Stopped; virsh destroy bare || true; while {RUNS}; do sleep 0.1; done"
# No member offers the capacities that the agent would declare.
BARE_OPTIONS = ["config=/root/minimal.xml", *(f"{each}=0" for each in AUTOSET_OPTIONS)]
BARE_RESOURCE = plan_create_resource(
    build_primitive("bare", "VirtualDomain", BARE_OPTIONS, [], VM_OPERATIONS),
    [Element("rsc_location", id="bare-here", rsc="bare", node="node1", score="INFINITY")],
    {},
)
SECOND = "qemu+tls://node2/system"
VMS, VM, OWN = "/nodes/node1/qemu", "/nodes/node1/qemu/9000", {"name": "own"}
CONTAINER = "slipway container create {} --template debian/13 --node node1"


def format_creation(name: str, disk: str = "1G") -> str:
    return f"slipway vm create {name} --disk {disk} --memory 128M --no-kvm --node node1"


def save_definitions(members: Members) -> None:
    """Give the bare tools the definitions that Slipway makes."""
    for disk, file in (("1G", "bare.xml"), ("none", "diskless.xml")):
        lines = f"{format_creation('bare', disk)}; virsh dumpxml bare >/root/{file}"
        members[0].run(["sh", "-ec", f"{lines}; slipway vm delete bare"])
    for node in members:
        (node.root / "root/minimal.xml").write_text(domain("bare", mebibytes=128))


NEW_VM = {"vmid": 9000, "memory": 128, "kvm": 0, "net0": f"virtio,bridge={BRIDGE}"} | OWN
CREATE = Step(
    "vm create",
    format_creation("own"),
    f"qemu-img create -f qcow2 {IMAGES}/bare-vda.qcow2 1G; virsh define /root/bare.xml; {RECORD}",
    api=ApiCall("POST", VMS, NEW_VM | {"virtio0": "local:1"}),
    ui=PageCall(
        "vm.create",
        OWN | {"kvm": False, "disks": [1024 * MIB], "hardware": {"memory_bytes": 128 * MIB}},
    ),
)
CREATE_DISKLESS = Step("", format_creation("own", "none"), "", api=ApiCall("POST", VMS, NEW_VM))
START = Step(
    "vm start",
    "slipway vm start own",
    "virsh start bare",
    1.5,
    ApiCall("POST", f"{VM}/status/start"),
    PageCall("vm.start", OWN),
)
STOP = Step("", "slipway vm stop own --force", "virsh destroy bare")
DELETE = Step("", "slipway vm delete own", "")

QUERIES = (
    Step("guest list", "slipway guest list", "virsh list --all", 3, may_grow=True),
    Step("vm show", "slipway vm show vm0", "virsh dumpxml vm0", 2),
    Step("cluster status", "slipway cluster status", "crm_mon -1", 3, may_grow=True),
    Step("--help", "slipway --help", "virsh list --all", 3),
    Step("completion", COMPLETE, "virsh list --all", 3),
)
VM_LIFE = (
    CREATE,
    Step(
        "vm set",
        "slipway vm set own --memory 192M",
        f"virsh dumpxml bare | sed s/131072/196608/ | virsh define /dev/stdin; {RECORD}",
        api=ApiCall("PUT", f"{VM}/config", {"memory": 192}),
        ui=PageCall("vm.set", OWN | {"hardware": {"memory_bytes": 192 * MIB}}),
    ),
    START,
    STOP,
    Step(
        "vm clone",
        "slipway vm clone own twin",
        f"qemu-img convert -O qcow2 {IMAGES}/bare-vda.qcow2 {IMAGES}/baretwin-vda.qcow2; "
        "virsh dumpxml bare | sed '/<uuid>/d; /<mac /d; s/bare/baretwin/' "
        f"| virsh define /dev/stdin; {RECORD}",
        api=ApiCall("POST", f"{VM}/clone", {"newid": 9001, "name": "twin"}),
        ui=PageCall("vm.clone", OWN | {"new_name": "twin"}),
    ),
    Step("", "slipway vm delete twin", f"virsh undefine baretwin; rm {IMAGES}/baretwin-vda.qcow2"),
    Step(
        "vm snapshot",
        "slipway vm snapshot own first",
        f"virsh snapshot-create-as bare first; {RECORD}",
        api=ApiCall("POST", f"{VM}/snapshot", {"snapname": "first"}),
        ui=PageCall("vm.snapshot.create", OWN | {"snapshot": "first"}),
    ),
    Step(
        "vm delete",
        DELETE.cli,
        f"virsh undefine bare --snapshots-metadata; rm {IMAGES}/bare-vda.qcow2; {RECORD}",
        api=ApiCall("DELETE", VM),
        ui=PageCall("vm.delete", OWN),
    ),
)
CONTAINER_START = (
    Step(
        "container start",
        "slipway container start box",
        "lxc-start barebox",
        3,
        ApiCall("POST", f"/nodes/node1/lxc/{BOX}/status/start"),
        PageCall("container.start", {"name": "box"}),
    ),
    Step("", "slipway container stop box --force", "lxc-stop --kill barebox"),
)
UNDER_HA = (
    CREATE_DISKLESS,
    Step(
        "ha add",
        "slipway ha add own",
        str(BARE_RESOURCE).replace('provider="slipway"', 'provider="heartbeat"'),
        api=ApiCall("POST", "/cluster/ha/resources", {"sid": "vm:9000"}),
        ui=PageCall("ha.add", {"guest": "own"}),
    ),
    Step("", START.cli, UNTIL_IT_RUNS),
    Step(
        "stop under HA",
        STOP.cli,
        BARE_STOP,
        3,
        ui=PageCall("vm.stop", OWN | {"force": True}),
    ),
    replace(START, name="start under HA", beside=f"{ROLE} Started; {UNTIL_IT_RUNS}", goal=2.5),
    replace(STOP, beside=BARE_STOP),
    replace(DELETE, beside=str(plan_delete_resource("bare"))),
)
# The VM has no disk, so that copying does not hide the rest.
MIGRATION = (
    replace(CREATE_DISKLESS, beside="virsh define /root/diskless.xml"),
    replace(START, name=""),
    Step(
        "migrate",
        "slipway migrate own node2",
        f"virsh migrate --live --persistent --undefinesource bare {SECOND}; {RECORD}",
        api=ApiCall("POST", f"{VM}/migrate", {"target": "node2", "online": 1}),
        ui=PageCall("migrate", {"guest": "own", "node": "node2"}),
    ),
    replace(STOP, beside=f"virsh --connect {SECOND} 'destroy bare; undefine bare'"),
    DELETE,
)
FIREWALL_RULE = Step(
    "firewall rule add",
    f"slipway firewall rule add accept --protocol tcp --ports {FRESH}",
    f"nft add rule inet bare input tcp dport {FRESH} accept; {RECORD}",
    api=ApiCall(
        "POST",
        "/cluster/firewall/rules",
        {"type": "in", "action": "ACCEPT", "proto": "tcp", "dport": FRESH, "enable": 1},
    ),
    ui=PageCall(
        "firewall.rule.add", {"rule": {"action": "accept", "protocol": "tcp", "ports": [FRESH]}}
    ),
)
APPLY = Step(
    "config apply",
    f"echo 'access.pools.shop.comment = \"{FRESH}\"' | slipway config apply -",
    RECORD,
)
BACKUP_LIST = Step(
    "backup list",
    "slipway backup list --from vault",
    "restic --repo /srv/vault --password-file /root/password --no-lock snapshots --json",
)
FILL_REPOSITORY = f"""echo an-example-password >/root/password
slipway backup repository create vault /srv/vault --password-file /root/password
{format_creation('saved', '16M')}; slipway backup run saved --to vault; slipway vm delete saved"""

SCENARIOS = {
    "queries": Scenario(QUERIES, repeats=7, changes=False),
    "vm": Scenario(VM_LIFE),
    "container": Scenario(CONTAINER_START),
    "ha": Scenario(UNDER_HA),
    "migrate": Scenario(MIGRATION),
    "firewall": Scenario(
        (FIREWALL_RULE,),
        before="slipway firewall enable; slipway firewall confirm; nft 'add table inet bare; "
        "add chain inet bare input { type filter hook input priority 0; }'",
        after="slipway firewall disable; nft delete table inet bare",
    ),
    "config": Scenario((APPLY,)),
    "backup": Scenario(
        (BACKUP_LIST,),
        before=FILL_REPOSITORY,
        after="slipway backup repository delete vault; rm -r /srv/vault",
        changes=False,
    ),
}
