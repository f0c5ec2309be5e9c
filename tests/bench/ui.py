"""Measures the web UI in Chromium, on three nodes with 100 and 1,000 VMs: ./build.sh bench ui

A view is usable when it shows data: the first row of the guest table, or the dashboard's health
line. It is complete when it counts the guests of all nodes. Both times start when the browser
begins to load the page's frame, and are medians. Three VMs run, and the others are only defined.

The traffic is all that Cockpit passes to the page. The longest block is the longest task of the
browser's main thread while the page loads, refreshes, searches, sorts and selects all guests.
Chromium reports only tasks of at least 50 ms.
"""

from __future__ import annotations

import statistics
import time

from tests.bench.guests import SIZES, add_guests, wait_until_idle
from tests.cluster.cockpit import Cockpit, browsing
from tests.cluster.laboratory import laboratory
from tests.cluster.members import define, domain, three_hosts
from tests.cluster.person import cable, open_page
from tests.places import TOP

LOADS, REFRESHES, REFRESH_SECONDS = 7, 6, 5
RATIO_GOAL, BLOCK_GOAL_MS = 2, 100
# Runs in every new document, before its own scripts.
PROBE = """
const probe = window.probe = { bytes: 0, block: 0 };
addEventListener('message', ({ data }) => { probe.bytes += data.byteLength ?? data.length ?? 0 });
new PerformanceObserver(list => {
    probe.block = Math.max(probe.block, ...list.getEntries().map(entry => entry.duration));
}).observe({ type: 'longtask' });
new MutationObserver(() => {
    if (document.querySelector('#guest-table tbody tr, #health'))
        probe.usable ??= performance.now();
    const counter = document.querySelector('#guest-selection, #usage-guests .slipway-figure');
    if (counter)
        probe[`counted ${parseInt(counter.textContent)}`] ??= performance.now();
}).observe(document, { childList: true, characterData: true, subtree: true });
"""
VIEWS = {"Guests": "guests", "Dashboard": ""}
SORT = "document.querySelectorAll('#guest-table th > button')[arguments[0]].click()"


def load(page: Cockpit, path: str, size: int) -> tuple[float, float, float]:
    """Reload a view. Return the milliseconds until it is usable and complete, and its block."""
    page.go(path)
    page.reload()
    page.wait(lambda: page.run(f"return window.probe?.['counted {size}']"), f"{size} guests")
    probe = page.run("return probe")
    return probe["usable"], probe[f"counted {size}"], probe["block"]


def use_table(page: Cockpit, size: int) -> None:
    for search in ("v", "vm1", "vm12", "vm1", ""):
        page.enter_value("filter-search", search)
    page.shows("guest-selection", f"{size} guests")
    for column in range(5):
        page.run(SORT, column)
    page.click("select-all")
    page.shows("guest-selection", f"{size} selected")


def measure(page: Cockpit, size: int) -> dict[str, float]:
    figures = {}
    for title, path in VIEWS.items():
        usable, complete, blocks = zip(*(load(page, path, size) for _ in range(LOADS)))
        figures[f"{title}: usable, ms"] = statistics.median(usable)
        figures[f"{title}: complete, ms"] = statistics.median(complete)
        time.sleep(2 * REFRESH_SECONDS)
        loaded = page.run("return probe.bytes")
        time.sleep(REFRESHES * REFRESH_SECONDS)
        figures[f"{title}: first load, kB"] = loaded / 1e3
        figures[f"{title}: refresh, kB"] = (
            (page.run("return probe.bytes") - loaded) / REFRESHES / 1e3
        )
        if path:
            use_table(page, size)
        block = max(*blocks, page.run("return probe.block"))
        figures[f"{title}: longest block, ms (goal {BLOCK_GOAL_MS})"] = block
        page.screenshot(f"{title.lower()}-{size}")
    assert page.complaints() == []
    return figures


def main() -> None:
    with laboratory("benchui") as lab:
        members, columns = three_hosts(lab), []
        for node in members:
            open_page(node)
            define(node, domain(f"on-{node.name}"))
            node.run(["virsh", "start", f"on-{node.name}"])
        with cable(lab.switch):
            for before, size in zip((len(members), *SIZES), SIZES):
                add_guests(members, range(before, size))
                wait_until_idle(members)
                with browsing(members[0].addresses[0], TOP / "out/bench-ui") as page:
                    page.driver.execute_cdp_cmd(
                        "Page.addScriptToEvaluateOnNewDocument", {"source": PROBE}
                    )
                    page.sign_in()
                    columns.append(measure(page, size))
    print(f"{'guests':48}{SIZES[0]:9}{SIZES[1]:9}  growth (goal {RATIO_GOAL})")
    for name, small in columns[0].items():
        large = columns[1][name]
        growth = f"{large / small:8.1f}" if small else ""
        print(f"{name:48}{small:9.1f}{large:9.1f}{growth}")


if __name__ == "__main__":
    main()
