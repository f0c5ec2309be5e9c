"""Site files are tried with made-up machines before a real one asks."""

from __future__ import annotations

from pathlib import Path

import pytest

from image.serve.load_site import SiteError, load_site
from image.serve.site_check import find_site_problems
from tests.serve.process import ANSWER
from tests.unit.image.serve.site import site

DB = '[[machines]]\nname = "db{0}"\nmatch.serial = "S{0}"\n'
DELL = '[[groups]]\nname = "{}"\nmatch.identity = {{ "/dmi/system/name" = "PowerEdge*" }}\n'


def found(folder: Path, more: str = "", answer: str = ANSWER) -> list[str]:
    """Each problem, with the line of the site file that it names."""
    loaded = site(folder, more, answer=answer)
    lines = loaded.path.read_text().splitlines()
    told = [line.split(":", 3) for line in loaded.document.lines(find_site_problems(loaded))]
    return [f"{lines[int(number) - 1]} ->{message}" for _, number, _, message in told]


@pytest.mark.parametrize(
    ("more", "line"),
    [
        (
            DB.format(1) + 'answer.disk-setup.disk-list = "sda"',
            'answer.disk-setup.disk-list = "sda" -> machines[0].answer.disk-setup.disk-list: a',
        ),
        (
            DELL.format("a") + 'answer.global.country = "Austria"',
            'answer.global.country = "Austria" -> groups[0].answer.global.country: "Austria" is',
        ),
        (DELL.format("a") + DELL.format("b"), "[[groups]] -> groups[0]: a and b match"),
        (
            '[[machines]]\nname = "x"\nmatch.mac = "52-54-00-12-34-56"',
            'match.mac = "52-54-00-12-34-56" -> machines[0].match.mac: "52-54-00-12-34-56" is',
        ),
        (
            "".join(DB.format(n) + 'answer.global.fqdn = "db.example.org"\n' for n in (1, 2)),
            "[[machines]] -> machines[1]: db.example.org was given to another machine already",
        ),
        (
            "".join(DB.format(n) + 'answer.network.cidr = "10.0.0.7/16"\n' for n in (1, 2)),
            "[[machines]] -> machines[1]: the address 10.0.0.7 was given to",
        ),
        (
            DB.format(1)
            + 'answer.network.bonds = [{ name = "b", mode = "balance-slb", interfaces = ["a"] }]',
            "[[machines]] -> machines[0]: b has the mode balance-slb",
        ),
    ],
)
def test_what_no_machine_can_get_has_its_line(tmp_path: Path, more: str, line: str) -> None:
    assert [told[: len(line)] for told in found(tmp_path, more)][:1] == [line]


def test_defaults_are_tried_by_themselves(tmp_path: Path) -> None:
    """Also where every machine has another value: the next one may not."""
    answer = ANSWER.replace("counter('nodes')", "counter('nodes') + rack")
    more = DB.format(1) + 'answer.global.fqdn = "db1.example.org"\n'
    (line,) = found(tmp_path, more, answer)
    assert line.startswith("global.fqdn = ") and "'rack' is undefined" in line
    assert found(tmp_path, more + "variables.rack = 7\n", answer) == []


def test_what_others_complete_is_no_error(tmp_path: Path) -> None:
    kept = (x for x in ANSWER.splitlines() if "fqdn" not in x and "disk-list" not in x)
    answer = "\n".join([*kept, ""])
    whole = 'answer.global.fqdn = "db1.example.org"\nanswer.disk-setup.disk-list = ["sda"]\n'
    assert found(tmp_path, DELL.format("a") + DB.format(1) + whole, answer) == []
    assert "global.fqdn: is missing" in found(tmp_path, DB.format(1), answer)[0]


@pytest.mark.parametrize(
    ("keys", "words"),
    [
        ('disk-setup = { disk-list = ["sda"], select.count = 1 }', "disk-setup: exactly one of"),
        ('disk-setup.zfs.raid = "raid0"', "disk-setup: only [lvm] options apply here"),
        ('disk-setup = { filesystem = "zfs", zfs.raid = "raid1" }', "disk-setup: raid1 needs"),
        ('network = { interface = "eno1", filter.ID_BUS = "pci" }', "network: give filter or"),
        ('cluster = { mode = "none", name = "lab" }', "cluster: name has no meaning"),
    ],
)
def test_a_conflict_in_a_group_is_an_error(tmp_path: Path, keys: str, words: str) -> None:
    (line,) = found(tmp_path, f"{DELL.format('a')}answer.{keys}")
    assert line.startswith(f"[[groups]] -> groups[0]: {words}")


def test_a_conflict_in_the_defaults_is_an_error(tmp_path: Path) -> None:
    (line,) = found(tmp_path, answer=f"{ANSWER}disk-setup.select.count = 1\n")
    assert line.startswith("[answer] -> answer: disk-setup: exactly one of")


@pytest.mark.parametrize(
    "keys",
    [
        'disk-setup.filesystem = "zfs"',
        'disk-setup.encryption.unlock = "tang"',
        'cluster.mode = "join"',
        'cluster.links = ["eno2"]',
        'alerts.smarthost-user = "node"',
        'guest-networks.shop.bridge = "vmbr0"',
    ],
)
def test_a_group_may_leave_keys_to_its_machines(tmp_path: Path, keys: str) -> None:
    assert found(tmp_path, f"{DELL.format('a')}answer.{keys}") == []
    assert found(tmp_path, f"{DB.format(1)}answer.{keys}")


def test_templates_find_what_every_machine_tells(tmp_path: Path) -> None:
    told = "{{ identity.dmi.system.serial | lower }}-{{ identity.disks | length }}-{{ mac[-2:] }}"
    answer = ANSWER.replace("node{{ counter('nodes') }}", told)
    assert found(tmp_path, DELL.format("a") + DB.format(1), answer) == []


@pytest.mark.parametrize(
    ("lines", "words"),
    [
        ('address = "http://192.0.2.1"', "expected an IP address or a name"),
        ('address = "192.0.2.1"\nhttp-port = 443', "cannot both be 443"),
    ],
)
def test_where_the_server_cannot_be(tmp_path: Path, lines: str, words: str) -> None:
    path = tmp_path / "site.toml"
    path.write_text(f"[server]\n{lines}\n")
    with pytest.raises(SiteError, match=words):
        load_site(path)


def test_a_machine_that_fits_a_pattern_has_a_whole_address(tmp_path: Path) -> None:
    more = '[[groups]]\nname = "a"\nmatch.mac = "52:54:00:*"\n'
    name = "answer.global.fqdn = \"n{{ mac | replace(':', '') }}.example.org\"\n"
    assert found(tmp_path, more + name) == []


@pytest.mark.parametrize(
    ("match", "told", "text"),
    [
        ('serial = "A?[xy]*"', "identity.dmi.system.serial", "A0x"),
        ('uuid = "AB*"', "identity.dmi.system.uuid", "ab"),
        ('mac = "52:54:00:AB:00:01"', "mac", "52:54:00:ab:00:01"),
        ('identity = { "/disks/0/model" = "M*" }', "identity.disks[0].model", "M"),
        ('identity = { "/new/a~1b~0" = "M" }', "identity.new['a/b~']", "M"),
        ('serial = "*"', "identity.dmi.system.serial", "SERIAL1"),
    ],
)
def test_a_made_up_machine_fits_its_table(tmp_path: Path, match: str, told: str, text: str) -> None:
    more = f'[[machines]]\nname = "a"\nmatch.{match}\nanswer.wipe = "{{{{ {told} }}}}"\n'
    (problem, *_) = found(tmp_path, more)
    assert f'machines[0].answer.wipe: "{text}" is given' in problem


def test_the_sections_of_the_configuration_are_below_answer(tmp_path):
    server = '[[machines]]\nname = "db"\nmatch.serial = "S1"\nanswer.firewall.enabled = '
    assert found(tmp_path, f"{server}true") == []
    (problem,) = found(tmp_path, f"{server}[]")
    assert problem.startswith("answer.firewall.enabled = [] -> machines[0].answer.firewall.enabled")
