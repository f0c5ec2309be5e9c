"""Storages in the cluster's configuration. tests/cluster/test_sections.py uses real nodes."""

from __future__ import annotations

import shlex
import tomllib
from collections import defaultdict

import pytest

from agent.__main__ import main, make_parser
from agent.commands.storage import _EXAMPLES, parse_storage_options
from agent.configuration import change_section, read_section
from agent.configuration.document import format_document
from agent.configuration.values import dump_value, parse_value
from agent.core.errors import SlipwayError
from agent.core.operation import Plan
from agent.node import hypervisor
from agent.node.storage import Directory
from agent.storage import connection, registry
from agent.storage.entries import make_entry
from agent.storage.management import local, operations, section
from agent.storage.management.section import SECTION
from agent.storage.model import EXISTING_KINDS, Nfs, Smb

NODES = ("node1", "node2", "node3")
NAS = Nfs(server="192.0.2.9", export="/guests")
OTHER = Nfs(server="192.0.2.10", export="/guests")
SHARE = Smb(server="192.0.2.9", share="guests", username="node")
ADD = "create nfs nas --server 192.0.2.9 --export /guests"
ADD_OTHER = ADD.replace(".9", ".10")
VM = "<domain><devices><disk><source file='/var/lib/slipway/storages/nas/a'/></disk></devices>"


class Cluster:
    """Three members with their own files. Their pools and VMs are sets in the place of libvirt."""

    def __init__(self, members, monkeypatch, folder):
        self.members, self.folder = members, folder
        self.pools = defaultdict(lambda: {"local"})
        self.busy, self.unreachable = set(), set()
        for name in ("load", "save", "read_secret", "delete_storage_config"):
            monkeypatch.setattr(registry, name, self._in_own_folder(getattr(registry, name)))
        for module in (local, operations, section):
            monkeypatch.setattr(module, "local_node_name", lambda: members.name)
        for module in (operations, section):
            monkeypatch.setattr(module, "list_member_names", self._list_members)
        monkeypatch.setattr(operations, "LOCK", folder / "lock")
        monkeypatch.setattr(connection, "connect_storage", self._connect)
        monkeypatch.setattr(connection, "force_disconnect", self._disconnect)
        monkeypatch.setattr(connection, "list_backing_paths", lambda *_: ())
        monkeypatch.setattr(hypervisor, "list_domain_definitions", self._list_vms)
        monkeypatch.setattr(
            hypervisor, "read_pool_states", lambda: dict.fromkeys(self.pools[members.name], True)
        )

    def _in_own_folder(self, function):
        return lambda *args: function(*args, folder=self.folder / self.members.name)

    def _list_members(self):
        if self.members.name in self.members.standalone:
            return (self.members.name,)
        return tuple(x for x in NODES if x not in self.members.standalone)

    def _connect(self, name, _storage, *, dry_run=False):
        if self.members.name in self.unreachable:
            raise SlipwayError("no server answers", where=f"storage {name}")
        if not dry_run:
            self.pools[self.members.name].add(name)
        return Plan()

    def _disconnect(self, name, _storage, *, dry_run=False):
        if not dry_run:
            self.pools[self.members.name].discard(name)
        return Plan()

    def _list_vms(self, **_):
        vm = hypervisor.DomainDefinition("web", active=False, autostart=False, xml=VM + "</domain>")
        return (vm,) if self.members.name in self.busy else ()

    def run(self, node, line):
        self.members.use(node)
        return main(["storage", *line.split()])

    def put(self, node, name, storage, secret=""):
        """Write a storage's files, as release 0.2.0 or the installer does."""
        self.members.use(node)
        registry.save(name, storage, secret)

    def sync(self, *nodes):
        """Let the nodes take over and apply the section, and return their problems."""
        problems = {}
        for node in nodes or NODES:
            self.members.use(node)
            problems[node] = change_section(SECTION, lambda same: same).problems
        return {node: each for node, each in problems.items() if each}

    def find(self, name="nas"):
        """Return the storage of this name on each node."""
        found = []
        for node in NODES:
            self.members.use(node)
            found.append(registry.load().get(name))
        return found

    def limits(self):
        return {key: each.nodes for key, each in read_section(SECTION).items()}


@pytest.fixture
def cluster(members, monkeypatch, tmp_path):
    return Cluster(members, monkeypatch, tmp_path / "storages")


def test_a_storage_is_added_once_and_removed_once(cluster):
    assert cluster.run("node1", f"{ADD} --dry-run") == 0
    assert cluster.members.cib.texts() == {} and cluster.find() == [None] * 3
    assert cluster.run("node1", ADD) == 0
    assert cluster.sync() == {} and cluster.find() == [NAS] * 3
    assert cluster.limits() == {"nas": ()}
    assert cluster.run("node2", "delete nas --all-nodes") == 0
    assert cluster.sync() == {} and cluster.find() == [None] * 3
    assert all(pools == {"local"} for pools in cluster.pools.values())
    assert cluster.run("node2", "delete nas --all-nodes") == 1


def test_set_changes_the_nodes_of_a_storage(cluster):
    assert cluster.run("node1", ADD) == 0
    assert cluster.run("node1", "set nas") == 1
    assert cluster.run("node1", "set nas --nodes node1,node3") == 0
    assert cluster.sync() == {} and cluster.find() == [NAS, None, NAS]
    assert cluster.run("node1", "set nas --nodes=") == 0
    assert cluster.sync() == {} and cluster.find() == [NAS] * 3


def test_set_rejects_a_secret_that_the_storage_cannot_use(cluster, tmp_path, capsys):
    (tmp_path / "secret").write_text("s3cret\n")
    assert cluster.run("node1", ADD) == 0
    assert cluster.run("node1", f"set nas --secret-file {tmp_path / 'secret'}") == 1
    assert "has no password or key" in capsys.readouterr().err


@pytest.mark.parametrize("synchronized", [False, True])
@pytest.mark.parametrize("second", [ADD, ADD_OTHER])
def test_a_script_that_runs_on_each_node_keeps_working(cluster, second, synchronized):
    for node, line in zip(NODES, (ADD, second, ADD)):
        assert cluster.run(node, line) == 0
        assert not synchronized or cluster.sync() == {}
    assert cluster.sync() == {}
    assert cluster.find() == [NAS, NAS if second == ADD else OTHER, NAS]
    split = {"nas": ("node1", "node3"), "nas@node2": ("node2",)}
    assert cluster.limits() == ({"nas": ()} if second == ADD else split)
    assert [cluster.run(node, ADD) for node in NODES] == [1, 1, 1]
    for number, node in enumerate(NODES, start=1):
        assert cluster.run(node, "delete nas") == 0
        assert not synchronized or cluster.sync() == {}
        assert cluster.find().count(None) == number
    assert cluster.limits() == {}


def test_a_storage_can_be_limited_to_some_nodes(cluster, capsys):
    assert cluster.run("node1", f"{ADD} --nodes node2,node9") == 1
    assert "'node9' is not a member" in capsys.readouterr().err
    assert cluster.run("node1", f"{ADD} --nodes=") == 1
    assert cluster.run("node1", f"{ADD} --nodes node2") == 0
    assert cluster.sync() == {} and cluster.find() == [None, NAS, None]
    assert cluster.run("node1", f"{ADD_OTHER} --nodes node1,node2") == 1
    assert cluster.run("node2", f"{ADD} --nodes node2,node3") == 0
    assert cluster.run("node1", "delete nas --nodes node2") == 0
    assert cluster.sync() == {} and cluster.find() == [None, None, NAS]


@pytest.mark.parametrize("kind", ["lvm", "lvm-thin --thin-pool data"])
def test_a_volume_group_is_not_given_to_other_nodes_unasked(cluster, kind):
    assert cluster.run("node2", f"create {kind} fast --volume-group fast") == 0
    assert cluster.limits() == {"fast": ("node2",)}


def test_an_upgrade_changes_no_node(cluster):
    disks = Directory(path="/srv")
    for node, nas in zip(NODES, (NAS, OTHER, NAS)):
        cluster.put(node, "nas", nas)
        cluster.put(node, "share", SHARE, "hunter2")
        cluster.put(node, "disks", disks)
    cluster.put("node2", "only", OTHER)
    assert cluster.sync(*NODES, *NODES) == {}
    assert cluster.limits() == {
        "disks": NODES,
        "nas": ("node1", "node3"),
        "nas@node2": ("node2",),
        "only": ("node2",),
        "share": (),
    }
    assert cluster.find() == [NAS, OTHER, NAS] and cluster.find("only") == [None, OTHER, None]
    assert not cluster.pools


def test_a_joining_node_keeps_its_storages_and_gets_the_others(cluster):
    cluster.members.standalone = {"node3"}
    assert cluster.run("node3", ADD_OTHER) == 0
    assert cluster.run("node3", "create directory disks --path /srv") == 0
    cluster.put("node1", "share", SHARE, "hunter2")
    cluster.put("node2", "share", SHARE, "hunter2")
    assert cluster.run("node1", ADD) == 0
    cluster.sync("node2")
    cluster.members.standalone = set()
    assert cluster.sync("node3", "node1", "node2") == {}
    assert cluster.find() == [NAS, NAS, OTHER] and cluster.find("share") == [SHARE] * 3
    assert cluster.limits()["disks"] == ("node3",)
    assert (cluster.folder / "node3/share.secret").read_text() == "hunter2"


def test_a_storage_that_a_guest_uses_stays(cluster):
    assert cluster.run("node1", ADD) == 0
    cluster.sync()
    cluster.busy = {"node2"}
    assert cluster.run("node2", ADD_OTHER) == 1
    with pytest.raises(SlipwayError, match="these guests have disks on it: web"):
        change_section(SECTION, lambda _: {})
    assert cluster.run("node1", "delete nas --all-nodes") == 0
    assert "these guests have disks on it: web" in cluster.sync()["node2"][0]
    assert cluster.find() == [None, NAS, None] and "nas" in cluster.pools["node2"]
    cluster.busy = set()
    assert cluster.sync() == {} and cluster.find() == [None] * 3


def test_a_node_that_cannot_connect_reports_it_and_retries(cluster):
    cluster.unreachable = {"node2"}
    cluster.pools["node3"].add("nas")
    assert cluster.run("node1", ADD) == 0
    assert cluster.sync() == {
        "node2": ("storage nas: no server answers",),
        "node3": ("storage nas: a storage with this name already exists",),
    }
    assert cluster.find() == [NAS, None, None] and "nas" in cluster.pools["node3"]
    cluster.unreachable = set()
    assert cluster.sync("node2") == {} and cluster.find() == [NAS, NAS, None]


def test_a_failed_replacement_keeps_the_received_storage(cluster):
    assert cluster.run("node1", ADD) == 0
    cluster.sync()
    cluster.unreachable = {"node2"}
    assert cluster.run("node2", ADD_OTHER) == 1
    assert cluster.find() == [NAS] * 3 and cluster.limits() == {"nas": ()}


def test_without_quorum_nothing_changes(cluster):
    assert cluster.run("node1", ADD) == 0
    cluster.members.quorate = False
    assert cluster.run("node1", "delete nas") == 1
    assert cluster.run("node1", "create directory disks --path /srv") == 1
    assert cluster.pools["node1"] == {"local", "nas"} and registry.load() == {"nas": NAS}


def test_a_failed_commit_disconnects_the_storage(cluster, monkeypatch):
    cluster.sync()
    monkeypatch.setattr(type(cluster.members.cib), "commit", lambda *_: False)
    assert cluster.run("node1", ADD) == 1
    assert cluster.pools["node1"] == {"local"} and registry.load() == {}


def test_files_that_were_written_manually_are_kept(cluster):
    assert cluster.run("node1", ADD) == 0
    cluster.sync()
    cluster.put("node2", "nas", OTHER)
    cluster.put("node3", "own", OTHER)
    assert cluster.run("node1", "create directory disks --path /srv") == 0
    assert "differ from the configuration" in cluster.sync()["node2"][0]
    assert cluster.run("node1", "delete nas --all-nodes") == 0
    assert cluster.sync() == {}
    assert cluster.find() == [None, OTHER, None] and cluster.find("own") == [None, None, OTHER]
    assert cluster.run("node3", "delete own") == 0 and cluster.find("own") == [None] * 3


def test_a_password_can_be_changed_while_a_guest_uses_the_storage(cluster):
    change_section(SECTION, lambda _: {"nas": make_entry(SHARE, "hunter2")})
    cluster.sync()
    cluster.busy = set(NODES)
    change = change_section(SECTION, lambda _: {"nas": make_entry(SHARE, "hunter3")})
    assert cluster.sync() == {} and registry.read_secret("nas") == "hunter3"
    assert "hunter" not in repr((change, local.read_applied(), local.read_storages()))
    for secret, reason in (("", "needs both username and password"), ("a\nb", "one line")):
        with pytest.raises(SlipwayError, match=reason):
            change_section(SECTION, lambda _, x=secret: {"nas": make_entry(SHARE, x)})


@pytest.mark.parametrize("kind", EXISTING_KINDS)
def test_every_type_survives_an_export(kind):
    words = ["storage", "create", kind, *shlex.split(_EXAMPLES[kind])]
    storage = parse_storage_options(make_parser("storage").parse_args(words))
    text = format_document({"storages": dump_value(SECTION, {"a": make_entry(storage, "")})})
    assert f'type = "{kind}"' in text and "_" not in text
    assert parse_value(SECTION, tomllib.loads(text)["storages"])["a"].to_storage() == storage


@pytest.mark.parametrize("nodes", [[], ["node1", "node2"]])
def test_a_node_cannot_have_a_name_twice(nodes):
    table = {"type": "directory", "path": "/srv"}
    with pytest.raises(SlipwayError, match="a and a@b must be limited to different nodes"):
        parse_value(SECTION, {"a": table | {"nodes": ["node1"]}, "a@b": table | {"nodes": nodes}})
