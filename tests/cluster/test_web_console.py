"""Consoles and usage charts in a browser on node1, for guests on node2 that migrate."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass

import pytest
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.keys import Keys

from agent.core.process import run
from agent.runtime.dispatch import protocol
from image.tryout.wait import wait_until
from tests.cluster.api import DECLARED
from tests.cluster.cockpit import LIMIT, PHONE, Cockpit, browsing
from tests.cluster.guests import blank_host, start_bridge
from tests.cluster.laboratory import Laboratory
from tests.cluster.members import NAS, define, domain, read_json, start_hosts, wait_for_owner
from tests.cluster.node import Node
from tests.cluster.person import add_account, cable, open_page
from tests.cluster.web_console import enter_console, open_console
from tests.places import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

# A boot sector that copies input from the keyboard and the serial port to the screen and that port.
ECHO = bytes.fromhex(
    "b80300 cd10 b401 b90020 cd10"  # Clear the screen, and hide the cursor.
    "fb f4"  # Wait for an interrupt.
    "b401 cd16 7406 b400 cd16 eb0c"  # Read a key, if one was pressed.
    "bafd03 ec a801 74ea baf803 ec"  # Otherwise, receive a byte, or wait again.
    "baf803 ee b40e cd10 ebdc"  # Send it, print it, and wait again.
)
DEVICES = f"""<graphics type='vnc' passwd='secret'/><video><model type='vga'/></video>
<serial type='pty'/><disk type='file'><source file='{NAS}/echo.raw'/>
<driver name='qemu' type='raw' cache='none'/><target dev='vda'/></disk>"""


@dataclass(frozen=True)
class Cluster:
    first: Node
    second: Node
    page: Cockpit

    def slipway(self, words: str) -> None:
        self.first.run(["slipway", *words.split()], timeout=LIMIT)

    def call(self, user: str, route: str, **request: str) -> dict:
        """Return the first reply of the first node's service to an account."""
        script = 'curl -sN --unix-socket "$0" "http://localhost$1" --data "$2" | grep -m1 .'
        words = (str(protocol.SOCKET), route, json.dumps({"request": request}))
        argv = ["runuser", "-u", user, "--", "sh", "-c", script, *words]
        return json.loads(self.first.run(argv, timeout=LIMIT).stdout)


@pytest.fixture(scope="module")
def cluster(lab: Laboratory) -> Iterator[Cluster]:
    share = lab.folder / "nas"
    share.mkdir()
    (share / "echo.raw").write_bytes((ECHO.ljust(510, b"\0") + b"\x55\xaa").ljust(2**20, b"\0"))
    nodes = [blank_host(lab, number, stores_limits=True) for number in (1, 2)]
    for node in nodes:
        (node.root / NAS.lstrip("/")).mkdir(parents=True)
        run(["mount", "--bind", share, node.root / NAS.lstrip("/")])
        (node.root / "etc/slipway/storages").mkdir(exist_ok=True)
        (node.root / "etc/slipway/storages/nas.toml").write_text(DECLARED)
        node.boot()
    lab.form(nodes, lab.kit([1, 2]))
    start_hosts(nodes)
    for node in nodes:
        start_bridge(node)
        node.run(["systemctl", "start", "slipway-usage.service"])
    first, second = nodes
    open_page(first)
    for name, groups in {"owner": "users", "other": "users", "viewer": "slipway-viewers"}.items():
        add_account(first, name, groups)
    define(second, domain("echo", DEVICES))
    wait_for_owner(first, "echo", second.name)
    with cable(lab.switch), browsing(first.addresses[0], TOP / "out/web-console") as page:
        made = Cluster(first, second, page)
        made.slipway("vm start echo")
        made.slipway("container create box --template debian/13/amd64 --node node2 --start")
        for user in ("owner", "other"):
            made.slipway(f"pool create {user}")
            made.slipway(f"acl grant administrator --user {user} --pool {user}")
        made.slipway("pool add owner echo box")
        page.sign_in("owner", administer=False)
        yield made


def test_a_shell_runs_in_the_container_and_survives_its_reboot(cluster: Cluster) -> None:
    page = cluster.page
    with open_console(page, "container/box") as console:
        console.wait_until_connected("node2")
        console.expect("root@box")
        console.enter("echo $((6 * 7))ü $(stty size)")
        rows = page.run("return document.querySelector('.xterm-rows').children.length")
        console.expect(f"42ü {rows} ")
        page.screenshot("shell")
        keys = ActionChains(page.driver).key_down(Keys.SHIFT).send_keys(Keys.ESCAPE)
        keys.key_up(Keys.SHIFT).perform()
        assert page.run("return document.activeElement.tagName") == "BUTTON"
        cluster.slipway("container stop box")
        page.shows("status", "Waiting for box to start")
        cluster.slipway("container start box")
        console.wait_until_connected("node2")
        console.enter("echo again $((1 + 1))")
        console.expect("again 2")
    page.go("guests")

    def has_ended() -> bool | None:
        return "lxc-attach" not in cluster.second.run(["ps", "-eo", "comm"]).stdout or None

    wait_until(has_ended, LIMIT, "the shell to end", where="node2")
    events = cluster.second.run(["slipway", "events"]).stdout.splitlines()
    assert any("guest console" in line and "owner" in line and "box" in line for line in events)


@pytest.mark.parametrize("user", ["viewer", "other"])
def test_others_get_no_console(cluster: Cluster, user: str) -> None:
    for kind, name, console in (("vm", "echo", "vnc"), ("container", "box", "shell")):
        reply = cluster.call(user, protocol.CONSOLE_ROUTE, kind=kind, name=name, type=console)
        assert reply["error"]["code"] == "forbidden"


def test_a_history_needs_a_role_on_its_guest(cluster: Cluster) -> None:
    route = protocol.ROUTE.format(name="usage.guest")
    assert cluster.call("other", route, name="echo")["error"]["code"] == "forbidden"
    for user in ("owner", "viewer"):
        assert cluster.call(user, route, name="echo")["result"]["step"] == 60


def wait_for_history(node: Node, name: str, after: int = 0) -> list[int]:
    """Return the times with a CPU value, as soon as all members respond and one is later."""

    def read() -> list[int] | None:
        history = read_json(node, "usage", "guest", name)
        times = [x["time"] for x in history["points"] if x["busy_cores"] is not None]
        return times if not history["missing"] and max(times, default=0) > after else None

    return wait_until(read, LIMIT, f"the history of {name}", where=node.name, interval=5)


def test_the_screen_and_the_history_follow_a_migration(cluster: Cluster) -> None:
    page, first = cluster.page, cluster.first
    before = wait_for_history(first, "echo")
    with open_console(page, "vm/echo", "vnc") as console:

        def wait_for_pixels(count: int) -> None:
            page.wait(lambda: console.count_lit_pixels() == count, f"{count} lit pixels")

        console.wait_until_connected("node2")
        page.wait(lambda: page.run("return document.querySelector('canvas').width"), "the screen")
        console.type("m")
        page.wait(console.count_lit_pixels, "a letter")
        letter = console.count_lit_pixels()
        console.type("mm")
        wait_for_pixels(3 * letter)
        cluster.slipway("vm migrate echo node1")
        moved = int(first.run(["date", "+%s"]).stdout)
        console.wait_until_connected("node1")
        wait_for_pixels(3 * letter)
        console.type("m")
        wait_for_pixels(4 * letter)
        page.screenshot("screen")
        page.click("ctrl-alt-del")
        wait_for_pixels(0)
    assert set(before) < set(wait_for_history(first, "echo", after=moved + 60))
    page.go("guests/vm/echo")
    page.shows("chart-cpu", "average")
    page.shows("chart-memory", "64 MiB")
    page.size(*PHONE)
    page.wait(page.fits, "the charts to fit")
    page.size(1280, 1400)


def test_the_serial_console_has_one_session(cluster: Cluster) -> None:
    page = cluster.page
    cluster.slipway("vm migrate echo node2")
    with open_console(page, "vm/echo", "serial") as console:
        console.type("first")
        console.expect("first")
        original, url = page.driver.current_window_handle, page.run("return location.href")
        page.driver.switch_to.new_window()
        page.driver.get(url)
        page.shows("error", "Another session")
        page.click("take-over")
        console.wait_until_connected("node2")
        console.type("second")
        console.expect("second")
        page.driver.close()
        page.driver.switch_to.window(original)
    page.enter()
    with enter_console(page) as console:
        assert "second" not in console.read()
    assert not page.complaints()


def test_a_new_guest_does_not_inherit_a_history(cluster: Cluster) -> None:
    wait_for_history(cluster.first, "box")
    cluster.slipway("container stop box")
    cluster.slipway("container delete box --yes")
    cluster.slipway("container create box --template debian/13/amd64 --node node2")
    assert read_json(cluster.second, "usage", "guest", "box")["points"] == []
