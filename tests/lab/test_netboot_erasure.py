"""A real node outlives every button of the netboot page, until its erasure is confirmed."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
from selenium.webdriver.common.by import By

from image.tryout.install import AGENT_MILESTONES, INSTALLER_MILESTONES, wait_for_milestones
from image.tryout.layouts import LAYOUTS
from image.tryout.netboot_server import FAILURE_PATTERN, REPORT_TIMEOUT, SERVER_URL, TIMEOUT_FACTOR
from image.tryout.qemu_command import Accelerator
from image.tryout.segment import HOST_ADDRESS
from image.tryout.ssh import SshKeyPair
from image.tryout.wait import wait_until
from tests.lab.rack import MAC, RESTART_LIMIT, Rack, node_answer, rack

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

PROGRAM_PORT = 8080
QUESTION = "Install again and erase 1 node?"
# What GRUB says for each decision of the server.
WAIT, DISK, INSTALL = "waiting for the server", "starting from disk", "loading the kernel"
BOOT_LIMIT = AGENT_MILESTONES[0].limit * TIMEOUT_FACTOR


@contextmanager
def serve_failing_program(folder: Path) -> Iterator[None]:
    """Serve a first-boot program that fails, on the test's own network."""
    folder.mkdir()
    (folder / "program").write_text("#!/bin/sh\nexit 1\n")
    handler = partial(SimpleHTTPRequestHandler, directory=str(folder))
    with ThreadingHTTPServer((HOST_ADDRESS, PROGRAM_PORT), handler) as server:
        Thread(target=server.serve_forever).start()
        try:
            yield
        finally:
            server.shutdown()


def expect(one: Rack, state: str, *, erase_pending: bool = False) -> None:
    """Wait for a state of a machine that holds a node."""
    one.browser.wait_for_state(MAC, state, REPORT_TIMEOUT)
    found = one.server.machine()
    assert (found["has_node"], found["erase_pending"]) == (True, erase_pending)


def find_erased(one: Rack) -> bool | None:
    found = one.server.machine()
    return not (found["has_node"] or found["erase_pending"]) or None


def expect_decision(one: Rack, decision: str) -> None:
    others = "|".join({DISK, INSTALL} - {decision})
    one.machine.serial.wait_for(decision, RESTART_LIMIT, "GRUB's decision", unless=others)


def press_and_confirm(one: Rack, button: str) -> None:
    one.browser.press(button, MAC)
    one.browser.shows(QUESTION)
    one.browser.confirm()
    expect(one, "approved", erase_pending=True)


def reset(one: Rack) -> None:
    one.machine.serial.skip_output()
    one.machine.reset()
    one.machine.resume()


def test_only_a_confirmed_erasure_erases_a_node(
    accelerator: Accelerator, key: SshKeyPair, folder: Path
) -> None:
    """The site file permits erasing, so only the netboot server protects the node."""
    program = {"source": "from-url", "url": f"http://{HOST_ADDRESS}:{PROGRAM_PORT}/program"}
    content = node_answer(LAYOUTS["lvm-ext4"], key) | {"wipe": "selected", "first-boot": program}
    with (
        rack("uefi", "full", content, key, accelerator, folder) as one,
        serve_failing_program(folder / "program"),
    ):
        browser, serial = one.browser, one.machine.serial
        # The firmware would wait for minutes at the card that leads nowhere.
        one.machine.plug_cable(one.machine.spec.nics[0], plugged=False)
        wait_for_milestones(serial, INSTALLER_MILESTONES, FAILURE_PATTERN, TIMEOUT_FACTOR)
        # The page offers Hold for a node whose agent has failed.
        assert "the program failed" in one.server.wait_for("failed", BOOT_LIMIT)["reason"]

        browser.press("hold", MAC)
        expect(one, "held")
        reset(one)
        expect_decision(one, WAIT)

        browser.click(By.ID, "all")
        browser.click(By.XPATH, "//button[text() = 'Retry selected']")
        browser.shows(QUESTION)
        browser.screenshot("question")
        browser.click(By.LINK_TEXT, "Cancel")
        expect(one, "held")

        browser.press("approve", MAC)
        expect(one, "failed")
        expect_decision(one, DISK)

        # Hold does not hide an erasure, and Approve asks again. The node need not boot for that.
        one.machine.pause()
        press_and_confirm(one, "retry")
        browser.press("hold", MAC)
        expect(one, "held", erase_pending=True)
        browser.wait_for(MAC, "erasure pending")
        browser.screenshot("pending")
        press_and_confirm(one, "approve")

        # It can be taken back even while the installer boots, which takes a minute or more.
        reset(one)
        expect_decision(one, INSTALL)
        serial.wait_for("Linux version", RESTART_LIMIT, "the live system")
        writes = one.machine.writes()
        browser.press("keep", MAC)
        expect(one, "failed")
        wrong = f"{FAILURE_PATTERN}|{INSTALLER_MILESTONES[1].line}|{DISK}"
        serial.wait_for("must boot from its disk", BOOT_LIMIT, "the installer", unless=wrong)
        assert one.machine.writes() == writes > 0
        expect_decision(one, DISK)

        one.machine.pause()
        press_and_confirm(one, "retry")
        reset(one)
        wait_for_milestones(serial, INSTALLER_MILESTONES[:3], FAILURE_PATTERN, TIMEOUT_FACTOR)
        wait_until(lambda: find_erased(one), REPORT_TIMEOUT, "the erasure", where=SERVER_URL)
        wait_for_milestones(serial, INSTALLER_MILESTONES[3:], FAILURE_PATTERN, TIMEOUT_FACTOR)
        expect(one, "installed")
