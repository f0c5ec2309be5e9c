"""What cannot be installed is refused in clear words, and nothing is written.

One live system serves all cases, with an ISO whose node image has one flipped byte. Each case plugs
in a stick with its answer and starts the installer.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from image.tryout import iso
from image.tryout.answer_volume import create_fat_volume
from image.tryout.answers import AnswerTables, format_answer_toml, make_answer
from image.tryout.install import REBOOT_TIMEOUT, make_node_spec
from image.tryout.machine import QemuVm
from image.tryout.ssh import SshKeyPair
from tests.lab.conftest import LAYOUT, PASSWORD_FRAGMENT, empty_folder
from tests.lab.damaged_iso import with_flipped_byte
from tests.lab.installer import Installer
from tests.lab.live import RUN, STICK, log_of, plug_in, run_installer
from tests.lab.rotation import part_of_this_commit

pytestmark = pytest.mark.lab

# Late in the image, where what the live system itself reads is not found.
DAMAGED_AT = 0.75
FAILED = "slipway-installer: failed: "
RUN_LIMIT = 600


@dataclass(frozen=True)
class Live:
    """The live system as it waits for a person."""

    machine: QemuVm

    def nothing_was_written(self) -> bool:
        """Also not from the caches."""
        assert self.machine.serial.run("sync", 60)[0] == 0
        return self.machine.writes() == 0

    def screen(self) -> str:
        """The text on the screen, without the blanks and ends of lines at its edges."""
        return "".join("".join(self.machine.serial.run("cat /dev/vcs1", 60)[1]).split())

    def log(self) -> str:
        """The log of the last run."""
        return log_of(self.machine)

    def plug_in(self, text: str, folder: Path) -> None:
        """Plug in a stick with this answer file."""
        volume = create_fat_volume(folder / "answer.img", {"answer.toml": text})
        plug_in(self.machine, volume)


@pytest.fixture(scope="module")
def live(installer: Installer) -> Iterator[Live]:
    folder = empty_folder("bad-input")
    damaged = with_flipped_byte(installer.iso, iso.NODE_IMAGE, DAMAGED_AT, folder / "damaged.iso")
    spec = make_node_spec("bad-input", part_of_this_commit().firmware, LAYOUT)
    with installer.live(spec, folder / "disks", folder, damaged) as machine:
        # The saved memory has what was read of the sound medium.
        assert machine.serial.run("echo 3 > /proc/sys/vm/drop_caches", 60)[0] == 0
        yield Live(machine)
    damaged.unlink()
    shutil.rmtree(folder / "disks")


@pytest.fixture
def good(key: SshKeyPair) -> AnswerTables:
    """An answer that this machine could be installed with."""
    return make_answer(LAYOUT, key.public)


def refusal(live: Live, text: str, folder: Path) -> str:
    """What the installer says on the serial console to this answer file."""
    live.plug_in(text, folder)
    status, lines = run_installer(live.machine, RUN_LIMIT)
    live.machine.screenshot(f"{folder.name}.png")
    live.machine.unplug_usb(STICK)
    said = "\n".join(lines)
    assert status != 0
    assert said.count(FAILED) == 1, live.log()
    assert "Traceback" not in said
    return said.partition(FAILED)[2]


def test_without_an_answer_nothing_happens(installer: Installer) -> None:
    start = installer.start(part_of_this_commit().firmware)
    assert "no answer file: a volume labelled SLIPWAY not found" in start.greeting
    assert "no answer file was found; no disk was changed" in start.greeting
    assert FAILED not in start.greeting
    assert start.writes == 0


def malformed(good: AnswerTables) -> str:
    return format_answer_toml(good).replace("[network]", "[network")


def incomplete(good: AnswerTables) -> str:
    del good["global"]["timezone"]
    return format_answer_toml(good)


def unknown_key(good: AnswerTables) -> str:
    good["network"]["gatewy"] = good["network"].pop("gateway")
    return format_answer_toml(good)


def no_matching_disk(good: AnswerTables) -> str:
    good["disk-setup"]["disk-list"] = ["vdz"]
    return format_answer_toml(good)


def too_little_space(good: AnswerTables) -> str:
    good["disk-setup"]["lvm"] = {"hdsize": 4}
    return format_answer_toml(good)


# What makes the answer bad, and the words of the message.
CASES: dict[Callable[[AnswerTables], str], tuple[str, ...]] = {
    malformed: (r"SLIPWAY:answer\.toml:\d+:\d+: not valid TOML: Expected ']'",),
    incomplete: (r"SLIPWAY:answer\.toml:\d+:\d+: global\.timezone: is missing",),
    unknown_key: (
        r"SLIPWAY:answer\.toml:\d+:\d+: network\.gatewy: is not a known key",
        r'did you mean "gateway"\?',
        r"network\.gateway: is missing",
    ),
    no_matching_disk: ("vdz",),
    too_little_space: ("4.0 GiB are too small for a node",),
}
# Its message has several lines; the others go the same way.
ALWAYS = unknown_key


@pytest.mark.parametrize(
    "spoil",
    [
        pytest.param(spoil, id=spoil.__name__, marks=() if spoil is ALWAYS else pytest.mark.matrix)
        for spoil in CASES
    ],
)
def test_a_bad_answer_is_refused(
    spoil: Callable[[AnswerTables], str], live: Live, good: AnswerTables, folder: Path
) -> None:
    said = refusal(live, spoil(good), folder)
    log, screen = live.log(), live.screen()
    for pattern in CASES[spoil]:
        assert re.search(pattern, said)
        assert re.search(pattern, log)
        assert re.search(pattern.replace(" ", ""), screen)
    assert PASSWORD_FRAGMENT not in log + said
    assert live.nothing_was_written()


@pytest.mark.matrix
def test_a_damaged_medium_is_refused(live: Live, good: AnswerTables, folder: Path) -> None:
    said = refusal(live, format_answer_toml(good), folder)
    assert "10-node.squashfs: the installation medium is damaged" in said
    assert "10-node.squashfs: the installation medium is damaged" in live.log()
    assert "theinstallationmediumisdamaged" in live.screen()
    assert live.nothing_was_written()


def test_a_restart_when_the_answer_asks_for_it(
    live: Live, good: AnswerTables, folder: Path
) -> None:
    """Comes last: the machine is gone afterwards."""
    good["global"]["reboot-on-error"] = True
    live.plug_in(no_matching_disk(good), folder)
    live.machine.serial.send(f"{RUN}\n")
    live.machine.serial.wait_for(f"{FAILED}.*vdz", RUN_LIMIT, repr(FAILED))
    live.machine.wait_for_reset(REBOOT_TIMEOUT)
    assert live.machine.writes() == 0
