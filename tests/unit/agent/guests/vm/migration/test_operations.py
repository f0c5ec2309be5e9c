"""Where a migration runs, which names it accepts, and its progress."""

import pytest

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import ProcessResult
from agent.guests.vm.migration import operations, query
from agent.guests.vm.migration.operations import MigrateRequest, migrate_vm
from agent.ha import query as ha
from agent.ha.model import HaPlacement


@pytest.mark.parametrize(
    ("managed", "responds", "node"),
    [(False, True, "node2"), (False, False, "node2"), (True, True, "node2"), (True, False, "")],
)
def test_only_an_ha_managed_vm_migrates_without_its_nodes_service(
    monkeypatch, managed, responds, node
):
    placement = HaPlacement("node2", "started") if managed else None
    for module in (operations, ha):
        monkeypatch.setattr(module, "locate_guest", lambda *_: "node2")
    monkeypatch.setattr(operations, "read_placement", lambda *_: placement)
    monkeypatch.setattr(ha, "is_member_responding", lambda _node: responds)
    assert migrate_vm.locate(MigrateRequest(guest="web", node="node3")) == node


@pytest.mark.parametrize("name", ["", "--help", "a/b", "a\nb"])
def test_an_invalid_name_is_refused(name):
    with pytest.raises(SlipwayError) as error:
        MigrateRequest(guest=name, node="node2")
    assert error.value.code == ErrorCode.INVALID


def test_progress_includes_memory_that_is_sent_again(monkeypatch):
    output = "Job type: 2\n\ndata_total: 1000\ndata_processed: 1200\ndata_remaining: 50\n"
    monkeypatch.setattr(query, "run", lambda argv, **_: ProcessResult(tuple(argv), 0, output, ""))
    assert query.read_migration_progress("web", "node2") == (1200, 1250)
