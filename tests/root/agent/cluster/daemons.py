"""Corosync, Pacemaker and sbd of three members in memory, behind their programs.

It refuses what pcs refuses while Corosync runs, and one member is late after each start.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

from agent.cluster.pacemaker import corosync_conf, sbd
from agent.core.executors import Invocation, Outcome
from agent.node.systemd import Unit
from tests.places import DATA
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.own_node import install

VOTES = "         0          1            Qdevice\n"


class Daemons:
    """Stands in for programs, for systemd's word about sbd, and for pcsd. on_stop: is told."""

    def __init__(self) -> None:
        self.made = json.loads((DATA / "cluster/config.json").read_text())
        self.shared = Memory()
        self.running, self.guests, self.server_votes = True, False, True
        self.sbd_enabled = self.sbd_runs = False
        self.late = self.stops = 0
        self.properties: dict[str, str] = {}
        self.known_hosts: dict[str, str] = {}
        self.on_stop: Callable[[], object] = int
        self.write()

    def write(self) -> None:
        corosync_conf.PATH.write_text(json.dumps(self.made))

    def __call__(self, call: Invocation) -> Outcome:
        output = self._answer(call.argv)
        return int(output is None), (output or "").encode(), b""

    def _answer(self, argv: tuple[str, ...]) -> str | None:
        """None: the program fails."""
        match argv:
            case ("pcs", "cluster", "config", "show", *_, file):
                return Path(file).read_text()
            case ("pcs", *words):
                self._pcs(words)
                self.write()
                return ""
            case ("crm_mon", *_) if self.running:
                return self._seen()
            case ("cibadmin", "--query", "--no-children", *_) if self.running:
                return '<cib have-quorum="1"/>'
            case ("corosync-quorumtool", "-s") if self.running:
                return VOTES if self.made["quorum_device"] and self.server_votes else ""
        return None

    def _seen(self) -> str:
        text = (DATA / "cluster/crm_mon.xml").read_text()
        text = text if self.guests else text.replace('active="true"', 'active="false"')
        if self.late:
            self.late -= 1
            return text
        return text.replace('online="false"', 'online="true"')

    def _pcs(self, words: list[str]) -> None:
        pairs = dict(word.split("=") for word in words if "=" in word)
        match [word for word in words if "=" not in word]:
            case ["cluster", "stop", "--all"]:
                self.on_stop()
                self.running, self.sbd_runs, self.stops = False, False, self.stops + 1
            case ["cluster", "start", "--all"]:
                self.running, self.sbd_runs, self.late = True, self.sbd_enabled, 3
            case ["stonith", "sbd", "enable", "--no-watchdog-validation"]:
                self.enable_sbd(int(pairs["SBD_WATCHDOG_TIMEOUT"]))
            case ["property", "set"] if self.running and not self.late:
                self.properties |= pairs
            case ["quorum", "update"] if not self.running:
                self.made["quorum_options"] |= pairs
            case ["quorum", "device", "add", "model", "net"] if not self.running:
                assert pairs["host"] in self.known_hosts
                self.made["quorum_device"] = {"model_options": pairs}
                del self.made["quorum_options"]["auto_tie_breaker"]
            case ["quorum", "device", "remove"] if not self.running:
                self.made["quorum_device"] = None
            case ["cluster", "link", "update", link] if not self.running:
                (node,) = (node for node in self.made["nodes"] if node["name"] in pairs)
                (address,) = (each for each in node["addrs"] if each["link"] == link)
                address["addr"] = pairs[node["name"]]
            case _:
                raise AssertionError(f"pcs refuses: {words}")

    def enable_sbd(self, seconds: int) -> None:
        self.sbd_enabled, self.properties = True, {}
        sbd.SETTINGS.write_text(f"SBD_WATCHDOG_TIMEOUT={seconds}\n")

    def know_host(self, name: str, address: str, _token: str, port: int) -> None:
        self.known_hosts[name] = f"{address}:{port}"

    def forget_host(self, name: str) -> None:
        del self.known_hosts[name]

    def units(self, names: list[str]) -> list[Unit]:
        state = "active" if self.sbd_runs else "inactive"
        return [Unit(name, "loaded", state, "", busy=False) for name in names]

    def enabled(self, _name: str) -> bool:
        return self.sbd_enabled


def install_pcs_of_member() -> None:
    """Install the stand-in for pcs, and the corosync.conf that a change of the key reads."""
    install("pcs")
    parsed = corosync_conf.CorosyncConf(cluster_name="lab", nodes=())
    corosync_conf.write_corosync_conf("totem {\n    miss_count_const: 1\n}\n", parsed)
