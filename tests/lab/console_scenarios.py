"""Tests of consoles, for an emulated node and for one in namespaces."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from selenium.common.exceptions import TimeoutException
from selenium.webdriver.common.by import By
from selenium.webdriver.support import expected_conditions
from selenium.webdriver.support.select import Select
from selenium.webdriver.support.wait import WebDriverWait

from image.tryout.answers import PASSWORD
from tests.cluster.web_console import COUNT_LIT_PIXELS
from tests.lab.guests import LOGS
from tests.lab.host import Host
from tests.serve.browser import Browser, browsing

# Seconds for a page of an emulated node.
LIMIT = 300
IPXE = Path("/usr/lib/ipxe/ipxe.iso")
PAGE = "/cockpit/@localhost/machines/index.html"


@pytest.fixture
def browser(host: Host) -> Iterator[Browser]:
    """Root is logged in at the node's Cockpit."""
    with browsing(host.web_address.rstrip("/"), host.logs / "cockpit") as browser:
        browser.open("/")
        field = (By.ID, "login-user-input")
        WebDriverWait(browser.driver, LIMIT).until(
            expected_conditions.element_to_be_clickable(field), "nobody can sign in"
        )
        for name, text in (("user", "root"), ("password", PASSWORD)):
            browser.driver.find_element(By.ID, f"login-{name}-input").send_keys(text)
        browser.driver.find_element(By.ID, "login-button").click()
        wait_for(browser, "#host-apps")
        yield browser
        browser.screenshot("last")


def wait_for(browser: Browser, selector: str) -> None:
    """Wait for an element. A page that stays blank explains itself only in the browser's log."""
    try:
        WebDriverWait(browser.driver, LIMIT).until(
            lambda driver: driver.find_elements(By.CSS_SELECTOR, selector)
        )
    except TimeoutException:
        log = "\n".join(entry["message"] for entry in browser.driver.get_log("browser"))
        pytest.fail(f"{browser.driver.current_url} has no {selector}. The browser's log:\n{log}")


def open_machines(browser: Browser, place: str = "", what: str = "#create-new-vm") -> None:
    """Go to Cockpit's page of virtual machines, or a place in it, and wait for what is there."""
    browser.open(f"{PAGE}{place}")
    # Cockpit asks first where guests are emulated.
    anyhow = "#ignore-hw-virtualization-disabled-btn"
    wait_for(browser, f"{what}, {anyhow}")
    for button in browser.driver.find_elements(By.CSS_SELECTOR, anyhow):
        button.click()
    wait_for(browser, what)


def open_console(browser: Browser, guest: str, console: str) -> None:
    """Go to a guest's page, and wait for its console. console: a selector."""
    open_machines(browser, f"#/vm?name={guest}&connection=system", console)


def choose(browser: Browser, field: str, words: str) -> None:
    """Type into a field that offers what begins so, and take it."""
    browser.driver.find_element(By.CSS_SELECTOR, f"{field} input").send_keys(words)
    browser.click(By.XPATH, f"//*[@role='option' and contains(., '{words}')]")


def test_a_machine_made_in_cockpit(host: Host, browser: Browser, other: list[str]) -> None:
    """With Cockpit's own defaults it starts, on a thin disk and on the node's bridge."""
    medium = "/var/lib/libvirt/boot/ipxe.iso"
    host.ssh.copy(IPXE, medium)
    open_machines(browser)
    browser.click(By.CSS_SELECTOR, "#create-new-vm:not([disabled])")
    wait_for(browser, "#vm-name")
    browser.driver.find_element(By.ID, "vm-name").send_keys("made")
    Select(browser.driver.find_element(By.ID, "source-type")).select_by_value("file")
    choose(browser, "#source-file-group", medium)
    choose(browser, "#os-select-group", "Debian 12")
    browser.screenshot("create")
    other.append("made")
    browser.click(By.ID, "create-and-run")
    host.until(
        lambda: "made" in host.guests.virsh("list", "--name").split() or None,
        LIMIT,
        "the machine to run",
        where="made",
    )
    open_console(browser, "made", "canvas")
    browser.screenshot("made")
    assert "bridge='vmbr0'" in host.guests.virsh("dumpxml", "made")
    disk = "/var/lib/libvirt/images/made.qcow2"
    assert int(host.run("stat", "--format=%b", disk)) * 512 < 32 << 20


def test_the_serial_console(host: Host, browser: Browser, other: list[str]) -> None:
    """What is typed in the browser runs in the guest, and its answer is shown."""
    other.append("seen")
    host.guests.create("seen", "size=0.25")
    open_console(browser, "seen", ".xterm-helper-textarea")

    def typed() -> bool | None:
        # The console is shown before it is connected, and what is typed until then is lost.
        keys = browser.driver.find_element(By.CSS_SELECTOR, ".xterm-helper-textarea")
        keys.send_keys("echo word$((40 + 2))\n")
        return "word42" in host.run("cat", f"{LOGS}/seen.log") or None

    host.until(typed, 60, "the guest's answer", where="seen", interval=5)
    browser.screenshot("serial")


def test_the_screen(host: Host, browser: Browser, other: list[str]) -> None:
    """The screen of a guest is drawn in the browser."""
    other.append("shown")
    host.guests.create("shown", "size=0.25", "--graphics", "vnc")
    open_console(browser, "shown", "canvas")
    # The canvas exists before the console is connected. The firmware's text lights it.
    WebDriverWait(browser.driver, LIMIT).until(
        lambda _: browser.run(COUNT_LIT_PIXELS, "canvas"), "the screen stays dark"
    )
    browser.screenshot("screen")
