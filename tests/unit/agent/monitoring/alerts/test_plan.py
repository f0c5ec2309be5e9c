"""Who hears what, and when: once."""

from __future__ import annotations

from agent.core.obstacle import ProblemWithRemedy
from agent.monitoring.alerts.formatting import format_body, format_subject
from agent.monitoring.alerts.model import AlertChanges, AlertState
from agent.monitoring.alerts.plan import DAY, find_incompletely_reported_nodes, plan_notifications
from agent.monitoring.overview.model import AlertLevel, NodeReport, Problem, ReportSection
from tests.unit.agent.monitoring.overview.world import about_cluster, node, overview


def problem(name: str, level: AlertLevel = "warning", what: str = "") -> Problem:
    return Problem(name=name, level=level, what=what or f"{name} is bad", node=name.split("/")[0])


class People:
    """What they hear, minute by minute. The memory is what survives from one to the next."""

    def __init__(self) -> None:
        self.memory = AlertState()

    def hear(self, now: float, *found: Problem, silent: tuple[str, ...] = ()) -> AlertChanges:
        message, memory = plan_notifications(found, silent, self.memory, now)
        # As another member reads it.
        self.memory = AlertState.model_validate_json(memory.model_dump_json())
        return message


def names(message: AlertChanges) -> dict[str, list[str]]:
    said = {"begun": message.begun, "worse": message.worse, "lasting": message.lasting}
    told = {kind: [one.name for one in each] for kind, each in said.items() if each}
    return told | ({"ended": [one.what for one in message.ended]} if message.ended else {})


def test_a_problem_is_told_when_it_begins_gets_worse_and_ends() -> None:
    people, full, fuller = People(), problem("a/disk"), problem("a/disk", "danger")
    assert not people.hear(0)
    assert names(people.hear(60, full)) == {"begun": ["a/disk"]}
    assert not people.hear(120, full)
    assert names(people.hear(180, fuller)) == {"worse": ["a/disk"]}
    # One that changes again and again is no news.
    assert not people.hear(240, full)
    assert not people.hear(300, fuller)
    message = people.hear(360)
    assert names(message) == {"ended": ["a/disk is bad"]}
    assert message.ended[0].since == 60
    assert not people.hear(420) and people.memory == AlertState()


def test_ten_at_once_are_one_message_and_notes_are_none() -> None:
    people = People()
    found = [problem(f"node{number}/disk") for number in range(10)]
    message = people.hear(0, *found, problem("node1/updates", "info"))
    assert len(message.begun) == 10
    assert format_subject(message) == "node0/disk is bad (and 9 more)"
    assert format_body(message).count("is bad") == 10


def test_all_that_lasts_is_told_again_once_a_day() -> None:
    people, old, new = People(), problem("a/disk"), problem("b/disk")
    people.hear(0, old)
    people.hear(DAY / 2, old, new)
    assert not people.hear(DAY - 1, old, new)
    assert names(people.hear(DAY, old, new)) == {"lasting": ["a/disk", "b/disk"]}
    assert not people.hear(2 * DAY - 1, old, new)
    assert names(people.hear(2 * DAY, old, new)) == {"lasting": ["a/disk", "b/disk"]}


def test_another_text_is_no_news_and_changes_nothing_that_is_kept() -> None:
    people = People()
    people.hear(0, problem("a/disk", what="86% full"))
    before = people.memory
    assert not people.hear(60, problem("a/disk", what="87% full"))
    assert people.memory == before


def test_what_is_silenced_is_told_when_the_silence_ends() -> None:
    people, bad = People(), problem("node1/disk/A1")
    people.memory = AlertState(silences={"node1": 3600.0, "node2/disk": 3600.0})
    assert not people.hear(0, bad)
    assert names(people.hear(60, bad, problem("node10/disk"))) == {"begun": ["node10/disk"]}
    message = people.hear(3600, bad, problem("node10/disk"))
    assert names(message) == {"begun": ["node1/disk/A1"]}
    assert people.memory.known["node1/disk/A1"].since == 0
    assert people.memory.silences == {}


def test_what_ends_while_it_is_silenced_is_never_told() -> None:
    people = People()
    people.hear(0, problem("a/disk"))
    people.memory = people.memory.model_copy(update={"silences": {"a": 3600.0}})
    people.hear(60, problem("a/disk"), problem("a/clock"))
    assert not people.hear(120)
    assert not people.hear(4000)


def test_a_node_that_is_silent_has_not_mended_anything() -> None:
    people, off = People(), problem("node2/member", "danger")
    people.hear(0, problem("node2/pool/rpool"))
    assert names(people.hear(60, off, silent=("node2",))) == {"begun": ["node2/member"]}
    # Nobody knows anything when the cluster's own part is missing.
    assert not people.hear(120, silent=("",))
    assert names(people.hear(180)) == {"ended": ["node2/pool/rpool is bad", "node2/member is bad"]}


def test_who_did_not_say_everything() -> None:
    assert find_incompletely_reported_nodes(overview()) == frozenset()
    broken = NodeReport(parts=node().parts | {"storages": ReportSection(error="libvirt failed")})
    found = overview(node2=NodeReport(error="does not respond"), node3=broken)
    assert find_incompletely_reported_nodes(found) == {"node2", "node3"}
    obstacle = ProblemWithRemedy(what="pcs failed")
    ha = about_cluster().parts | {"ha": ReportSection(error="pcs failed", obstacle=obstacle)}
    half = overview().model_copy(update={"cluster": NodeReport(parts=ha)})
    assert find_incompletely_reported_nodes(half) == {""}
    assert find_incompletely_reported_nodes(half.model_copy(update={"alone": True})) == frozenset()


def test_a_message_says_what_to_do_and_since_when() -> None:
    people = People()
    bad = problem("a/disk").model_copy(update={"todo": "slipway disk replace"})
    people.hear(0, problem("b/disk"))
    assert format_body(people.hear(60, bad)) == (
        "New:\n  warning: a/disk is bad\n    action: slipway disk replace\n\n"
        "Resolved:\n  b/disk is bad\n    since 1970-01-01 00:00 UTC\n"
    )
