"""Pacemaker's scheduler must know where a VM runs in the middle of a repeated migration."""

from itertools import count
from uuid import UUID
from xml.etree.ElementTree import SubElement, parse, tostring

import pytest

from agent.core import process
from agent.core.errors import CommandFailed
from agent.ha.migration_history import forget_migrations, has_migration_failed
from tests.generated_cib import build_cib


class History:
    def __init__(self, path):
        self.path, self.calls, cib = path, count(1), build_cib(3, ["vm-web"])
        kind = {"class": "ocf", "provider": "slipway", "type": "VirtualDomain"}
        for state in cib.find("status"):
            resources = SubElement(SubElement(state, "lrm", id=state.get("id")), "lrm_resources")
            SubElement(resources, "lrm_resource", kind, id="vm-web")
        path.write_bytes(tostring(cib))

    def record(self, node, action, **nodes):
        """Each half of a migration has its own entry, and other actions share one."""
        tree, name = parse(self.path), f"vm-web_{action if nodes else 'last'}_0"
        entries = tree.find(f"status/*[@uname='{node}']//lrm_resource")
        entries[:] = [each for each in entries if each.get("id") != name]
        key = f"1:{(call := next(self.calls))}:0:{UUID(int=1)}"
        words = f"""id={name} operation={action} on_node={node} call-id={call} rc-code=0 op-status=0
        interval=0 last-rc-change={call} transition-key={key} transition-magic=0:0;{key}"""
        SubElement(entries, "lrm_rsc_op", dict(x.split("=") for x in words.split()), **nodes)
        tree.write(self.path)

    def migrate(self, source, target):
        """Yield after each of the three actions."""
        yield self.record(source, "migrate_to", migrate_source=source, migrate_target=target)
        yield self.record(target, "migrate_from", migrate_source=source, migrate_target=target)
        yield self.record(source, "stop")

    def locate(self):
        return process.run(["crm_resource", "-Q", "--locate", "-r", "vm-web"]).stdout.split()


@pytest.fixture
def history(tmp_path):
    with process.export_variable("CIB_file", str(tmp_path / "cib.xml")):
        yield History(tmp_path / "cib.xml")


def test_the_vm_is_always_known_to_be_on_its_target(history):
    history.record("node2", "stop")
    history.record("node1", "start")
    for source, target in [("node1", "node2"), ("node2", "node1")] * 2:
        for _ in history.migrate(source, target):
            assert target in (before := history.locate())
            forget_migrations()
            assert history.locate() == before
        assert history.locate() == [target]


def test_an_abandoned_migration_still_shows_the_vm_on_its_target(history):
    history.record("node2", "stop")
    next(history.migrate("node1", "node2"))
    history.record("node1", "stop")
    forget_migrations()
    assert history.locate() == ["node2"]


def test_an_unreadable_history_is_not_taken_for_an_empty_one(history):
    history.path.write_text("<cib")
    with pytest.raises(CommandFailed):
        forget_migrations()
    with pytest.raises(CommandFailed):
        has_migration_failed("vm-web", since=1)


@pytest.mark.parametrize(
    ("code", "status", "has_failed"), [(0, 0, False), (193, -1, False), (1, 0, True), (1, 2, True)]
)
def test_a_pending_migration_has_not_failed(history, code, status, has_failed):
    history.record("node1", "migrate_to", **{"rc-code": str(code), "op-status": str(status)})
    assert has_migration_failed("vm-web", since=1) == has_failed
    assert not has_migration_failed("vm-web", since=2)
