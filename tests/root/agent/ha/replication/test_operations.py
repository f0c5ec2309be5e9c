"""Where replication runs, and its progress."""

import pytest

from agent.__main__ import make_parser
from agent.cluster.snapshot import ClusterSnapshot
from agent.commands import replicate
from agent.core.caller import Caller, Role, acting_as
from agent.core.errors import SlipwayError
from agent.core.progress import listening
from agent.ha.replication import jobs, operations
from tests.root.agent.ha.replication.samples import cib

__all__ = ["cib"]


@pytest.mark.parametrize(
    ("caller", "error"), [("", "belongs to node2"), ("root", "elsewhere is not a member")]
)
def test_a_timer_is_not_forwarded_to_the_guests_new_node(cib, monkeypatch, caller, error):
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    cib.replace("guest-vm-web__2", "node2:" + "1" * 64)
    monkeypatch.setattr(operations, "locate_guest", lambda *_: "elsewhere")
    options = make_parser("replicate").parse_args(["replicate", "run", "web"])
    with acting_as(Caller(caller, Role.ROOT)), pytest.raises(SlipwayError, match=error):
        replicate.run_job_now(options)


def test_a_run_reports_the_bytes_that_it_has_sent(cib):
    messages = []
    jobs.save_job("web", ["node2"], 900, ClusterSnapshot())
    with listening(messages.append):
        jobs.replicate_guest("web", ClusterSnapshot())
    last = [each for each in messages if each.kind == "progress"][-1]
    assert last.text == "Replicating tank/web to node2" and 0 < last.done <= last.total
