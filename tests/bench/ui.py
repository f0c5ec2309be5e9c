"""Measures the web UI in Chromium, on three nodes with 100 and 1,000 VMs: ./build.sh bench ui

A view is usable when it shows data: the first row of the guest table, or the dashboard's health
line. It is complete when it counts the guests of all nodes. Both times start when the browser
begins to load the page's frame, and are medians. Three VMs run, and the others are only defined.

The traffic is all that Cockpit passes to the page. The longest block is the longest task of the
browser's main thread while the page loads, refreshes, searches, sorts and selects all guests.
Chromium reports only tasks of at least 50 ms. A task also lasts while the nodes have the CPUs.

An ISO is uploaded to the same storage by the web UI, and by curl to the REST API. Both times end
when the file is stored, and are medians.
"""

from __future__ import annotations

import os
import statistics
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from selenium.webdriver.common.by import By

from agent.core.process import run
from image.tryout.wait import wait_until
from tests.bench.guests import SIZES, add_guests, wait_until_idle
from tests.cluster import api
from tests.cluster.cockpit import Cockpit, browsing
from tests.cluster.guests import IMAGES
from tests.cluster.laboratory import laboratory
from tests.cluster.members import define, domain, three_hosts
from tests.cluster.node import Node
from tests.cluster.person import cable, open_page
from tests.places import TOP
from tests.unit.agent.guests.images.samples import ISO

LOADS, REFRESHES, REFRESH_SECONDS = 7, 6, 5
RATIO_GOAL, BLOCK_GOAL_MS, UPLOAD_GOAL = 2, 100, 0.5
UPLOAD_MIB, UPLOADS = 512, 3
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
        probe.figures ??= performance.now();
    if (counter && probe.usable)
        probe[`counted ${parseInt(counter.textContent)}`] ??= performance.now();
}).observe(document, { childList: true, characterData: true, subtree: true });
"""
VIEWS = {"Guests": "guests", "Dashboard": ""}
SORT = "document.querySelectorAll('#guest-table th > button')[arguments[0]].click()"


def load(page: Cockpit, path: str, size: int) -> tuple[float, ...]:
    """Reload a view. Return when it had figures, was usable and was complete, and its block."""
    page.go(path)
    page.reload()
    page.wait(lambda: page.run(f"return window.probe?.['counted {size}']"), f"{size} guests")
    probe = page.run("return probe")
    return probe["figures"], probe["usable"], probe[f"counted {size}"], probe["block"]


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
    page.driver.execute_cdp_cmd("Performance.enable", {})
    for title, path in VIEWS.items():
        early, usable, complete, blocks = zip(*(load(page, path, size) for _ in range(LOADS)))
        figures[f"{title}: first figures, ms"] = statistics.median(early)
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
    found = page.driver.execute_cdp_cmd("Performance.getMetrics", {})["metrics"]
    times = {each["name"]: each["value"] for each in found}
    figures["Main thread: CPU time in its tasks, %"] = (
        100 * times["ThreadTime"] / times["TaskDuration"]
    )
    assert page.complaints() == []
    return figures


def time_upload(node: Node, send: Callable[[], object]) -> float:
    stored = node.root / IMAGES.lstrip("/") / "big.iso"
    stored.unlink(missing_ok=True)
    begin = time.monotonic()
    send()
    wait_until(lambda: stored.exists() or None, 600, "the upload", where=node.name, interval=0.02)
    return time.monotonic() - begin


def compare_uploads(node: Node, file: Path) -> str:
    file.write_bytes(ISO + os.urandom((UPLOAD_MIB << 20) - len(ISO)))
    api.slipway(node, "api enable")
    wait_until(lambda: api.is_serving(node) or None, 300, "the API", where=node.name)
    token = "{user}!{token_name}={token_value}".format(**api.create_token(node, "bench"))
    url = f"https://{node.addresses[0]}:8006/api2/json/nodes/{node.name}/storage/local/upload"
    curl = ["curl", "-sk", "--fail-with-body", "-H@-", "-Fcontent=iso", f"-Ffilename=@{file}", url]
    send = partial(run, curl, input=f"Authorization: PVEAPIToken={token}")
    by_curl, by_page = [time_upload(node, send) for _ in range(UPLOADS)], []
    with browsing(node.addresses[0], TOP / "out/bench-ui") as page:
        page.sign_in()
        page.go(f"storage/contents/{node.name}/local")
        for _ in range(UPLOADS):
            page.click("image-upload")
            page.wait(lambda: page.has("dialog-input-file"), "the form")
            page.driver.find_element(By.ID, "dialog-input-file").send_keys(str(file))
            by_page.append(time_upload(node, partial(page.click, "dialog-submit")))
            page.wait(lambda: not page.has("dialog"), "the form to close")
    api.slipway(node, "api disable")
    curl_rate, page_rate = (UPLOAD_MIB / statistics.median(x) for x in (by_curl, by_page))
    return (
        f"Upload: web UI {page_rate:.0f} MiB/s, curl {curl_rate:.0f} MiB/s, "
        f"ratio {page_rate / curl_rate:.2f} (goal {UPLOAD_GOAL})"
    )


def main() -> None:
    with laboratory("benchui") as lab:
        members, columns = three_hosts(lab), []
        for node in members:
            open_page(node)
            define(node, domain(f"on-{node.name}"))
            node.run(["virsh", "start", f"on-{node.name}"])
        with cable(lab.switch):
            print(compare_uploads(members[0], lab.folder / "big.iso"), flush=True)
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
