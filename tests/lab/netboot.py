"""The real netboot server on a segment, as the tests see it: its site file and its page's JSON."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

import httpx
import tomlkit

from image.tryout.answers import AnswerTables
from image.tryout.iso import OUT
from image.tryout.netboot_server import PASSWORD, SERVER_URL, run_netboot_server
from image.tryout.segment import BRIDGE, HOST_ADDRESS, LEASES, NETWORK
from image.tryout.wait import wait_until
from tests.serve.simulated import trusting


def site(answer: AnswerTables, mac: str, dhcp: Literal["proxy", "full"]) -> str:
    """The site file of one machine."""
    server = {
        "address": HOST_ADDRESS,
        "netboot": str(OUT / "netboot"),
        "password-file": "password",
        "approve": "listed",
    }
    leases = {"range": list(LEASES), "router": HOST_ADDRESS} if dhcp == "full" else {}
    tables = {
        "server": server,
        "dhcp": {"interface": BRIDGE, "mode": dhcp, "network": NETWORK, **leases},
        "machines": [{"name": "node1", "match": {"mac": mac}, "answer": answer}],
    }
    return tomlkit.dumps(tables)


@dataclass(frozen=True)
class NetbootServer:
    """The server. client: of its page; log: what it said, with what nginx and dnsmasq did."""

    client: httpx.Client
    log: Path

    def machine(self) -> dict[str, Any]:
        """The only machine, as the page's JSON has it; empty while none was seen."""
        reply = self.client.get(f"{SERVER_URL}/api/machines", auth=("admin", PASSWORD))
        machines = reply.raise_for_status().json()["machines"]
        assert len(machines) < 2, machines
        return dict(machines[0]) if machines else {}

    def wait_for(self, state: str, limit: float) -> dict[str, Any]:
        """Wait until the machine is in a state. Raises EmulationTimeoutError."""

        def attempt() -> dict[str, Any] | None:
            found = self.machine()
            return found if found.get("state") == state else None

        return wait_until(attempt, limit, f"the state {state}", where=SERVER_URL, interval=2)

    def wait_for_log(self, limit: float) -> str:
        """The machine's newest log, as soon as there is one. Raises EmulationTimeoutError."""

        def attempt() -> str | None:
            logs: list[str] = self.machine()["logs"]
            return logs[0] if logs else None

        newest = wait_until(attempt, limit, "the log of a machine", where=SERVER_URL)
        login = self.client.post(f"{SERVER_URL}/login", data={"password": PASSWORD})
        assert login.status_code == 303
        return self.client.get(f"{SERVER_URL}{newest}").raise_for_status().text


@contextmanager
def netboot_server(folder: Path, text: str) -> Iterator[NetbootServer]:
    """`image serve` with this site file, until the context ends. folder: for its files and log."""
    with (
        run_netboot_server(folder, text) as log,
        httpx.Client(verify=trusting(), timeout=30) as client,
    ):
        yield NetbootServer(client, log)
