"""Members tell people what is wrong: on the list, on the page and by mail, once, whoever leads.

How many seconds each mail took is in out/cluster/figures.jsonl.
"""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import pytest

from tests.cluster.alerts import end_certificates, mailbox_of, rounds, watch
from tests.cluster.cockpit import Cockpit, browsing
from tests.cluster.guests import Shell
from tests.cluster.laboratory import Laboratory, leader, record
from tests.cluster.members import Members, three_hosts, wait_for_owner
from tests.cluster.node import Node
from tests.cluster.person import cable, open_page
from tests.lab import writers
from tests.lab.mail import Mailbox
from tests.places import DATA, TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

SMARTCTL = """#!/bin/sh
case $* in
*--scan*) echo '{"devices": [{"name": "/dev/sda", "type": "sat"}]}' ;;
*) cat /var/lib/smart.json ;;
esac
"""
# So many rounds are measured.
AT_REST = 4
Change = Callable[[], object]


@dataclass(frozen=True)
class Person:
    """Who has a mailbox, and a shell and the page at one member."""

    mailbox: Mailbox
    node: Node
    page: Cockpit

    def listed(self) -> str:
        said = self.node.run(["slipway", "problems", "--json"], check=False).stdout
        return "\n".join(each["what"] for each in json.loads(said))

    def hears_of(self, words: str, cause: Change, cure: Change) -> None:
        """Something begins and ends, and both are told once."""
        assert words not in self.listed()
        cause()
        begun = self.mailbox.wait_for(words)
        assert words in self.listed()
        self.page.wait(lambda: words in self.page.expand("problems"), words)
        cure()
        over = self.mailbox.wait_for(words, "Resolved")
        self.page.wait(lambda: words not in self.page.expand("problems"), f"the end of {words}")
        assert words not in self.listed()
        assert len(self.mailbox.having(words)) == len(self.mailbox.having(words, "Resolved")) == 1
        record(test=f"told: {words}", begun=begun, over=over)


@pytest.fixture(scope="module")
def mailbox(lab: Laboratory) -> Iterator[Mailbox]:
    with mailbox_of(lab).served() as made:
        yield made


@pytest.fixture(scope="module")
def members(lab: Laboratory, mailbox: Mailbox) -> Members:
    """Each has a disk that tells how it is."""
    made = three_hosts(lab)
    for node in made:
        program = node.root / "usr/local/sbin/smartctl"
        program.write_text(SMARTCTL)
        program.chmod(0o755)
        disk_is(node, "healthy")
    watch(made, mailbox)
    mailbox.wait_for("HA is disabled")
    return made


@pytest.fixture(scope="module")
def person(lab: Laboratory, members: Members, mailbox: Mailbox) -> Iterator[Person]:
    node = members[1]
    open_page(node)
    with cable(lab.switch), browsing(node.addresses[0], TOP / "out/cluster-page") as page:
        page.sign_in()
        yield Person(mailbox, node, page)


def disk_is(node: Node, state: str) -> None:
    (node.root / "var/lib/smart.json").write_text((DATA / f"smartctl/{state}.json").read_text())


def test_at_rest_nothing_is_told(members: Members, mailbox: Mailbox) -> None:
    """What it costs each member is noted, in percent of a core."""

    def used(node: Node) -> float:
        system = node.cgroups / node.name / "system.slice"
        units = [system / f"slipway-{name}.service/cpu.stat" for name in ("watch", "api")]
        return sum(int(path.read_text().split()[1]) for path in units) / 1e6

    rounds(members[0], 2)
    mails = set(mailbox.folder.glob("new/*"))
    begin, before = time.monotonic(), {node.name: used(node) for node in members}
    rounds(members[0], AT_REST)
    seconds = time.monotonic() - begin
    shares = {node.name: 100 * (used(node) - before[node.name]) / seconds for node in members}
    record(test="alerts at rest", **shares)
    assert set(mailbox.folder.glob("new/*")) == mails


def test_a_disk_that_turns_bad(person: Person, members: Members) -> None:
    node = members[2]
    cause, cure = lambda: disk_is(node, "failing"), lambda: disk_is(node, "healthy")
    person.hears_of("reports that it is failing", cause, cure)


def test_ten_certificates_near_their_end_are_one_mail(person: Person, members: Members) -> None:
    node = members[2]
    cause, cure = lambda: end_certificates(node, 10), lambda: end_certificates(node, 0)
    person.hears_of("node3: the certificate", cause, cure)
    assert all(person.mailbox.having(f"given-{number}.crt") for number in range(10))


def test_a_backup_that_fails(person: Person, members: Members) -> None:
    node = members[2]
    writers.define_machine(Shell(node), "web")
    wait_for_owner(node, "web", node.name)
    place, away = node.root / "srv/backups", node.root / "srv/away"
    place.mkdir()
    node.run(["slipway", "backup", "run", "web", "--to", "/srv/backups"])
    node.run(
        ["slipway", "backup", "job", "create", "nightly", "--to", "/srv/backups", "--on", "02:00"]
    )

    def comes_due(before: Change) -> None:
        before()
        node.run(["systemctl", "start", "slipway-backup-nightly.service"], check=False)

    person.hears_of(
        "web has no recent backup",
        lambda: comes_due(lambda: place.rename(away)),
        lambda: comes_due(lambda: away.rename(place)),
    )


def test_a_cable_that_is_pulled(person: Person, lab: Laboratory) -> None:
    person.hears_of(
        "node3 is unreachable on link 1",
        lambda: lab.switch.cut(3, connected=False, links=[1]),
        lambda: lab.switch.cut(3, connected=True, links=[1]),
    )


def test_who_takes_over_from_a_dead_node_repeats_nothing(person: Person, members: Members) -> None:
    first = members[0]
    assert leader(first) == first.name
    person.hears_of("node1 is ", first.power_off, first.boot)
    assert len(person.mailbox.having("HA is disabled")) == 1


def test_a_member_without_quorum_changes_nothing_and_still_alerts(
    members: Members, mailbox: Mailbox
) -> None:
    first, node, third = members
    first.power_off()
    third.power_off()
    end_certificates(node, 1)
    mailbox.wait_for("node2: the certificate")
    for words in (["set", "mail", "new@example.org"], ["silence", "node1", "1h"]):
        result = node.run(["slipway", "alerts", *words], check=False)
        assert result.status == 1 and "no quorum" in result.stderr
    shown = json.loads(node.run(["slipway", "alerts", "show", "--json"]).stdout)
    assert (shown["settings"]["mail"], shown["silences"]) == (["admin@example.org"], {})
