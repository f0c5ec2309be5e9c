"""Measures the page of 1,000 computers in Chromium: `python3 -m tests.bench.serve.page`.

Half of them install and report while the page is open; the others wait, and are approved all at
once. While the browser is busy it hears nobody. Others on this host make that longer.
"""

from __future__ import annotations

import asyncio
import json
import tempfile
import time
from collections.abc import Awaitable, Callable, Iterable
from itertools import islice
from pathlib import Path
from typing import cast

import httpx
from selenium.webdriver.common.by import By
from selenium.webdriver.support.wait import WebDriverWait

from tests.serve.browser import Browser, browsing
from tests.serve.process import serving, site_text
from tests.serve.simulated import SimulatedMachine, trusting

MACHINES = 1000
# The group of those that may install: their numbers are below this.
REPORTING = 512
GROUP = '[[groups]]\nname = "first"\nmatch.mac = "52:54:00:00:0[01]:*"\napprove = "on-sight"\n'
AT_ONCE = 20
LIMIT = 120
DOCUMENTS = 4
FETCHED = """return performance.getEntriesByType('resource')
    .filter(entry => entry.initiatorType === 'fetch').map(entry => entry.transferSize)"""
# The longest time that a page was busy; less than 50 ms count as none.
BUSY = """const [since, done] = arguments;
    new PerformanceObserver((list) => {
        const tasks = list.getEntries().filter((entry) => entry.startTime >= since);
        done(Math.round(Math.max(0, ...tasks.map((entry) => entry.duration))));
    }).observe({ type: "longtask", buffered: true });
    setTimeout(() => done(0), 1000);"""
ROWS = "return document.querySelectorAll('tbody tr').length"
NOW = "performance.clearResourceTimings(); return performance.now()"

Talk = Callable[[SimulatedMachine, httpx.AsyncClient], Awaitable[None]]


def main() -> None:
    """Print the figures."""
    with tempfile.TemporaryDirectory(prefix="slipway-bench-") as name:
        folder = Path(name)
        with (
            serving(
                folder, lambda http, https: site_text(http, https, "by-hand") + GROUP
            ) as server,
            browsing(server.https, folder / "page") as browser,
        ):
            machines = [SimulatedMachine(number, server.http) for number in range(MACHINES)]
            asyncio.run(start(machines))
            browser.log_in()
            wait_for_rows(browser, MACHINES)
            print(json.dumps({"opened": {"busy_ms": busy(browser)}}), flush=True)
            print(json.dumps({"reports": reports(machines, browser)}), flush=True)
            if browser.driver.find_elements(By.ID, "all"):
                print(json.dumps({"approval": approve_all(browser)}), flush=True)


def reports(machines: Iterable[SimulatedMachine], browser: Browser) -> dict[str, object]:
    """What the page fetches while half of the computers report, and how long it is busy."""
    begin = cast(float, browser.run(NOW))
    seconds = asyncio.run(install(machine for machine in machines if machine.answers))
    sizes = sorted(cast(list[int], browser.run(FETCHED)))
    return {
        "seconds": round(seconds, 1),
        "refreshes": len(sizes),
        "median_bytes": sizes[len(sizes) // 2],
        "largest_bytes": sizes[-1],
        "busy_ms": busy(browser, begin),
    }


def approve_all(browser: Browser) -> dict[str, object]:
    """Approve all that wait, with two clicks."""
    browser.open("/?state=seen")
    waiting = MACHINES - REPORTING
    wait_for_rows(browser, waiting)
    browser.click(By.CSS_SELECTOR, "#all:enabled")
    begin = time.monotonic()
    browser.click(By.CSS_SELECTOR, "#chosen button.approve")
    browser.shows("Machines")
    wait_for_rows(browser, MACHINES)
    seconds = round(time.monotonic() - begin, 1)
    return {"machines": waiting, "seconds": seconds, "busy_ms": busy(browser)}


def wait_for_rows(browser: Browser, count: int) -> None:
    """Until the page has all machines."""
    WebDriverWait(browser.driver, LIMIT).until(lambda _: browser.run(ROWS) == count)


def busy(browser: Browser, since: float = 0) -> int:
    """The longest time that the page was busy since then, in milliseconds."""
    return int(browser.driver.execute_async_script(BUSY, since))  # type: ignore[no-untyped-call]


async def together(one: Talk, machines: Iterable[SimulatedMachine]) -> None:
    """Let all machines talk, some at the same time."""
    turns = asyncio.Semaphore(AT_ONCE)
    async with httpx.AsyncClient(verify=trusting(), timeout=LIMIT) as client:

        async def in_turn(machine: SimulatedMachine) -> None:
            async with turns:
                await one(machine, client)

        await asyncio.gather(*map(in_turn, machines))


async def start(machines: Iterable[SimulatedMachine]) -> None:
    """All ask for their boot script, and those that may install for their answer."""

    async def one(machine: SimulatedMachine, client: httpx.AsyncClient) -> None:
        script = (await client.get(machine.boot_url())).raise_for_status().text
        if machine.understand(script) == "install" and machine.number < REPORTING:
            machine.take(await client.send(machine.answer_request()))

    await together(one, machines)


async def install(machines: Iterable[SimulatedMachine]) -> float:
    """All report the beginning of an installation; the seconds that it took."""

    async def one(machine: SimulatedMachine, client: httpx.AsyncClient) -> None:
        for document in islice(machine.installation(), DOCUMENTS):
            (await client.send(machine.report(document))).raise_for_status()

    begin = time.monotonic()
    await together(one, machines)
    return time.monotonic() - begin


if __name__ == "__main__":
    main()
