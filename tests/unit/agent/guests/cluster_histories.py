"""A cluster that ages: a person and chance change it by ordinary commands.

The product's own functions look at it, plan, and run their commands on this model. What the model
does not know is an error.
"""

from __future__ import annotations

import random
import re
import shutil
import socket
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import count
from pathlib import Path
from types import SimpleNamespace
from xml.etree.ElementTree import Element, tostring

import pytest

from agent.backup import executor as backup
from agent.backup.plan import get_partial_path, plan_begin_and_commit, plan_flush
from agent.cluster import local_daemons
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import PREFIX, Cib
from agent.cluster.pacemaker.guard import add_property
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import process
from agent.core.command_plan import command
from agent.core.errors import SlipwayError
from agent.core.executors import Invocation, Outcome
from agent.guest_model.disk_locations import list_vm_disks
from agent.guest_model.lxc import query as containers
from agent.ha.model import HaPlacement
from agent.ha.replication import diverged_disks
from agent.ha.replication import jobs as replication
from agent.ha.replication import plan
from agent.ha.transfers import room
from agent.node import hypervisor
from agent.ownership import query, start_guard
from agent.ownership.keys import (
    OwnershipClaim,
    definition_copy_path,
    make_guest_key,
    parse_claims,
)
from agent.ownership.replication_records import parse_replication_jobs
from tests.unit.agent.cluster.memory_snapshot import MemorySnapshot
from tests.unit.agent.guests.volumes import Pool, syncoid
from tests.unit.agent.ownership.world import Node, World

BEGIN = 1_800_000_000.0
KEEP = 2
MACHINE = """<domain><name>{0}</name><uuid>{0}</uuid><devices>
<disk type='block' device='disk'><driver type='raw'/><source dev='/dev/zvol/tank/{0}'/>
<target dev='vda'/></disk></devices></domain>"""


@dataclass
class Machine(Node):
    """A member. ahead: its clock's error in seconds; power: it is on, with or without a network."""

    hostname: str = ""
    ahead: float = 0
    power: bool = True
    pool: Pool = field(default_factory=Pool)


class Years(World):
    """wanted: what guests wrote last, on each disk that went its own way; saved: what is in their
    backups; gone: members that were removed, with their disks; place: a folder for backups.
    """

    nodes: dict[str, Machine]

    def __init__(self, seed: object, place: Path) -> None:
        super().__init__({name: Machine(hostname=name) for name in ("node1", "node2", "node3")})
        self.chance, self.place, self.here = random.Random(str(seed)), place, "node1"
        self.time, self.numbers, self.epochs = BEGIN, count(1), count(1)
        self.gone: dict[str, Machine] = {}
        self.wanted: dict[str, set[int]] = {}
        self.saved: dict[str, list[int]] = {}
        self.managed: set[str] = set()
        self.log: list[str] = []

    # What the product sees of it.

    def patch(self, patch: pytest.MonkeyPatch) -> None:
        """Every program that the product starts runs here, and it looks here."""
        patch.setattr(process, "execute", self.execute)
        patch.setattr(time, "time", lambda: self.time + self.nodes[self.here].ahead)
        patch.setattr(backup, "datetime", Clock)
        patch.setattr(backup.labels, "make_label", lambda *_: backup.labels.BackupLabel(job=""))
        patch.setattr(backup.vms, "plan_backup", plan_backup)
        patch.setattr(socket, "gethostname", lambda: self.nodes[self.here].hostname)
        patch.setattr(ClusterStateDir, "read", lambda *_: self.here)
        patch.setattr(local_daemons, "is_cluster_configured", lambda: True)
        members = [SimpleNamespace(name=name) for name in self.nodes]
        patch.setattr(
            corosync_conf,
            "read_corosync_conf",
            lambda: SimpleNamespace(nodes=self.members(members)),
        )
        for name in ("texts", "commit", "create", "replace", "delete"):
            patch.setattr(Cib, name, staticmethod(getattr(self.cib, name)))
        patch.setattr(
            query, "read_local_definitions", lambda: dict(self.nodes[self.here].definitions)
        )
        patch.setattr(query, "read_copy_digests", lambda: dict(self.nodes[self.here].copies))
        patch.setattr(
            query, "read_local_definition", lambda key: self.nodes[self.here].definitions.get(key)
        )
        patch.setattr(query, "read_copy_digest", lambda key: self.nodes[self.here].copies.get(key))
        patch.setattr(start_guard, "refresh_copy", lambda *_: None)
        patch.setattr(start_guard, "hash_definition", str)
        patch.setattr(start_guard, "write_atomically", lambda *_: None)
        patch.setattr(hypervisor, "list_domain_definitions", self.machines)
        patch.setattr(containers, "list_containers", lambda: ())
        # The model's pools have no size.
        patch.setattr(room, "read_room", lambda node, _needs: room.Room(node, {}))

    def members(self, known: Sequence[SimpleNamespace]) -> list[SimpleNamespace]:
        return [each for each in known if each.name in self.nodes]

    def machines(self, **_) -> list[hypervisor.DomainDefinition]:
        """What libvirt of this node has."""
        node = self.nodes[self.here]
        names = {each.removeprefix("vm-") for each in {*node.definitions, *node.active}}
        return [
            hypervisor.DomainDefinition(name, False, False, MACHINE.format(name)) for name in names
        ]

    def execute(self, call: Invocation) -> Outcome:
        try:
            output, status = self.run_program(*call.argv), 0
        except (KeyError, FileNotFoundError, Failed) as error:
            output, status = str(error), 255 if str(error).startswith("ssh:") else 1
        return status, output.encode(), b""

    def run_program(self, *argv: str) -> str:
        """What a program of this node prints. Raises Failed, KeyError, FileNotFoundError."""
        node = self.nodes[self.here]
        match argv:
            case "zfs", *words:
                return node.pool.zfs(*words)
            case "syncoid", "--no-sync-snap", *_, dataset, target:
                host = target.partition("@")[2].partition(":")[0]
                other = self.reach(host, dataset)
                if not syncoid(node.pool, other.pool, dataset):
                    raise Failed("CRITICAL ERROR: no matching snapshots")
            case "ssh", *_, host, asked:
                return self.answer(host.partition("@")[2], asked)
            case ("attrd_updater", *_) | ("crm_node", "--partition"):
                raise Failed("The model keeps every record in the CIB.")
            case "corosync-quorumtool", "-s":
                if not self.quorate(self.here):
                    raise Failed("Quorate: No")
            case "crmadmin", *_:
                return "S_NOT_DC"
            case "cibadmin", "--query", "--no-children", *_:
                return "<cib have-quorum='1'/>"
            case "cibadmin", "--query", "--xpath", "/cib", "--no-children":
                return f"<cib have-quorum='1' dc-uuid='1' epoch='{next(self.epochs)}'/>"
            case "cibadmin", "--query", "--scope", "configuration":
                properties = Element("crm_config")
                for name, text in self.cib.texts().items():
                    add_property(properties, PREFIX + name, text)
                resources = self.run_program("cibadmin", "--query", "--scope", "resources")
                return f"<configuration>{tostring(properties).decode()}{resources}</configuration>"
            case "cibadmin", "--query", "--scope", "resources":
                pairs = (
                    f"<nvpair name='config' value='{definition_copy_path(k)}'/>"
                    for k in self.managed
                )
                return f"<resources>{''.join(pairs)}</resources>"
            case "cibadmin", "--query", "--xpath", query:
                return "".join(f'<primitive id="{k}"/>' for k in self.managed if f"'{k}'" in query)
            case "rm", "--force", *_:
                pass
            case "cibadmin", "--modify", *_, xpath:
                self.managed.add(re.search(r"@id='(.+?)'", xpath)[1])
            case "cibadmin", "--delete-all", *_, xpath:
                self.managed.discard(re.search(r"@id='(.+?)'", xpath)[1])
            case "virsh", "undefine", name, *_:
                del node.definitions[make_guest_key("vm", name)]
            case "virsh", "define", path:
                node.definitions[Path(path).stem] = node.copies[Path(path).stem]
            case "crm_attribute", *_:
                pass
            case ("crm_resource", "--refresh", *_) | ("cp", *_) | ("systemctl", "start", *_):
                pass
            case "virtnbdbackup", "--domain", name, *_, "--output", folder:
                text = str(node.pool[f"tank/{name}"].text)
                Path(folder, "vmconfig.copy.xml").write_text(MACHINE.format(name))
                Path(folder, "vda.copy.data").write_text(text)
            case "install", "--directory", *_, folder:
                if folder.startswith(str(self.place)):
                    Path(folder).mkdir(parents=True, exist_ok=True)
            case "install", *_, path if path.endswith(backup.labels.LABEL_FILE):
                Path(path).write_text('{"job": ""}')
            case "mkdir", _, folder:
                Path(folder).mkdir()
            case "mv", "--no-target-directory", old, new:
                Path(old).rename(new)
            case "rm", "--recursive", "--force", "--one-file-system", folder:
                shutil.rmtree(folder)
            case ("find" | "sync", *_):
                pass
            case _:
                raise AssertionError(f"the model has no: {' '.join(argv)}")
        return ""

    def reach(self, name: str, dataset: str) -> Machine:
        """Another member, whose guard lets nobody at a disk in use. Raises Failed."""
        node = self.nodes.get(name)
        if node is None or not node.online:
            raise Failed(f"ssh: {name} does not answer")
        if make_guest_key("vm", dataset.removeprefix("tank/")) in node.active:
            raise Failed(f"ssh: {dataset} is in use on {name}")
        return node

    def answer(self, host: str, asked: str) -> str:
        """What another member does for replication."""
        dataset = re.findall("'(.*?)'", asked)[0]
        node = self.reach(host, dataset)
        if asked.startswith("set-aside"):
            _, _, suffix, guids = asked.split(" ")
            with self.on(host):
                return diverged_disks.rename_diverged_disk(dataset, suffix, guids.split(","))
        return "".join(
            node.pool.zfs(*each.replace("'", "").split()[1:]) for each in asked.split("; ")
        )

    @contextmanager
    def on(self, name: str) -> Iterator[Machine]:
        """What the product does in the context it does on this node."""
        before, self.here = self.here, name
        try:
            yield self.nodes[name]
        finally:
            self.here = before

    def quorate(self, name: str) -> bool:
        online = [each for each, node in self.nodes.items() if node.online]
        return name in online and 2 * len(online) > len(self.nodes)

    # What happens.

    def age(self, events: Mapping[Callable[[Years, str, str], None], float]) -> None:
        """One event, mostly where the guest is, and what follows from it."""
        self.time += 600
        (event,) = self.chance.choices([*events], [*events.values()])
        guest, claimed = self.chance.choice([*self.wanted]), parse_claims(self.cib.texts())
        places = [*self.nodes] + [claimed[guest].node] * 4 if guest in claimed else [*self.nodes]
        name = self.chance.choice([each for each in places if each in self.nodes])
        self.log.append(f"{event.__name__} {name} {guest}")
        try:
            event(self, name, guest)
        except SlipwayError as error:
            self.log[-1] += f": {error}"
        self.check()
        self.settle()
        self.check()

    def check(self) -> None:
        """What must always hold."""
        machines = [*self.nodes.values(), *self.gone.values()]
        texts = {
            text for each in machines for volume in each.pool.values() for text in volume.texts()
        }
        for guest, wanted in self.wanted.items():
            assert len(self.runs(guest)) <= 1, f"{guest} runs on {self.runs(guest)}"
            assert wanted <= texts, f"what {guest} wrote is gone: {wanted - texts}"
            known = (each for each in machines if guest in {*each.definitions, *each.copies})
            assert any(known), f"no definition of {guest} is left"
        for guest, saved in self.saved.items():
            folders = sorted(self.place.glob(f"vm/{guest.removeprefix('vm-')}/*Z"))
            there = [int((each / "vda.copy.data").read_text()) for each in folders]
            assert there == saved[-KEEP:], f"backups of {guest}"

    def claim(self, guest: str) -> OwnershipClaim:
        """To whom a guest belongs. Raises SlipwayError, as commands do."""
        found = parse_claims(self.cib.texts()).get(guest)
        if found is None or not self.quorate(self.here):
            raise SlipwayError(f"{self.here} knows no {guest}")
        return found

    def runs(self, guest: str) -> list[str]:
        return [name for name, node in self.nodes.items() if guest in node.active]

    # What follows.

    def settle(self) -> None:
        """Members that have quorum bring definitions in line, and Pacemaker its guests."""
        for node in self.nodes.values():
            node.managed = set(self.managed)
        if any(map(self.quorate, self.nodes)):
            self.settle_definitions()
            for guest in sorted(self.managed):
                if not self.runs(guest):
                    self.fail_over(guest)
            self.settle_definitions()

    def settle_definitions(self) -> None:
        """Members run `slipway guest sync` until nobody has anything to do."""
        super().settle()

    def fail_over(self, guest: str) -> None:
        """Pacemaker starts a guest where it may and can."""
        places = [
            name for name, node in self.nodes.items() if node.online and disk(guest) in node.pool
        ]
        for name in self.chance.sample(places, len(places)):
            if self.start(name, guest):
                return

    def start(self, name: str, guest: str) -> bool:
        """Start a guest, unless libvirt's hook refuses."""
        with self.on(name) as node:
            try:
                cluster = MemorySnapshot(self.cib, self.managed)
                start_guard.authorize_start("vm", guest.removeprefix("vm-"), None, cluster)
            except SlipwayError:
                return False
            if disk(guest) in node.pool:
                node.active.add(guest)
        return guest in node.active

    def replicate(self, name: str, guest: str, place: HaPlacement | None = None) -> None:
        """As the timer does it, or Pacemaker after a stop. Raises SlipwayError."""
        with self.on(name):
            claim = self.claim(guest)
            what = plan.classify_vm_disks(
                guest, claim, list_vm_disks(MACHINE.format(guest.removeprefix("vm-")), {})
            )
            known = parse_replication_jobs(self.cib.texts())
            seen = plan.ReplicationClusterState(name, frozenset(self.nodes), known)
            replication._run(what, plan.require_runnable_job(what, seen, place), name, self.cib)


class Failed(Exception):
    """A program has failed."""


class Clock(datetime):
    """The clock of the node."""

    @classmethod
    def now(cls, tz: object = None) -> datetime:
        return datetime.fromtimestamp(time.time(), UTC)


def plan_backup(name, place, time):
    """The model has no libvirt. It tests the names, the commit and the retention of backups."""
    begin, end = plan_begin_and_commit(place, "vm", name, time)
    copy = command("virtnbdbackup", "--domain", name, "--output", get_partial_path(end))
    return *begin, copy, plan_flush(end), end


def disk(guest: str) -> str:
    return f"tank/{guest.removeprefix('vm-')}"
