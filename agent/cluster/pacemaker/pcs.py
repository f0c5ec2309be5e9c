"""The pcs operations that Slipway uses, mostly through the API on pcsd's local socket.

On that socket, root needs no password. Requests and responses are those of pcs 0.12 (/api/v2/task).
The pcs command covers what the API does not offer.
"""

from __future__ import annotations

import base64
import http.client
import json
import secrets
import socket
import string
import tempfile
import urllib.parse
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from agent.cluster.pacemaker import cib
from agent.cluster.pacemaker.corosync_conf import READER, CorosyncConf, add_totem_option
from agent.cluster.pacemaker.guard import run_with_quorum_check
from agent.core import ports
from agent.core.errors import SlipwayError
from agent.core.process import run

# A connection to this socket starts pcsd, and is forwarded to its own socket.
SOCKET = Path("/run/slipway/pcsd.socket")
TASK_SECONDS = 300
# The timeout of a query. slipway-pcsd-workers.service resumes stopped workers after half a minute.
QUESTION_SECONDS = 120
# The timeout of one command. An emulated server needs minutes where a real one needs a second.
COMMAND_SECONDS = 300
SETUP_SECONDS = 600
# The timeout of one request from pcs to a node's pcsd. An emulated server needs the default of 60 s
# just to clean up an earlier cluster.
REQUEST_SECONDS = 240
# pcsd's Ruby part corrupts tokens that contain +, / or =. Letters and digits are valid Base64.
TOKEN_CHARACTERS = 64
# The token time grows by this with every node beyond two (milliseconds); corosync's default of
# 650 makes 32 nodes wait 50 s to detect a failed node. See corosync.conf(5), token_coefficient.
TOKEN_COEFFICIENT = 125
# A member that loads a new key late misses a message. By default it asks for that message at the
# fifth token, but the others drop the old key at the second, and it would leave the cluster.
KEY_CHANGE_OPTION = ("miss_count_const", "1")
TOTEM_OPTIONS = dict([KEY_CHANGE_OPTION], token_coefficient=str(TOKEN_COEFFICIENT))
QUORUM_OPTIONS = {"auto_tie_breaker": "1", "wait_for_all": "1"}


class PcsError(SlipwayError):
    """A pcs operation failed."""


class _LocalConnection(http.client.HTTPConnection):
    def __init__(self, path: Path, seconds: float) -> None:
        super().__init__("localhost", timeout=seconds)
        self._path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(str(self._path))


@dataclass(frozen=True)
class ConfiguredMembers:
    """The members' addresses by name and link, and the quorum device's server, if any."""

    members: dict[str, tuple[str, ...]]
    device: str

    @classmethod
    def from_corosync_conf(cls, conf: CorosyncConf) -> ConfiguredMembers:
        """Extract the members and the quorum device from a parsed corosync.conf."""
        return cls({node.name: node.addresses for node in conf.nodes}, conf.server)


@dataclass(frozen=True)
class Pcsd:
    """The pcsd of this node."""

    path: Path = SOCKET

    def members(self) -> dict[str, tuple[str, ...]]:
        """Names of the nodes in corosync.conf, with their addresses by link. Raises PcsError."""
        return self.configured().members

    def configured(self) -> ConfiguredMembers:
        """Return the members and the quorum device in corosync.conf. Raises PcsError."""
        command = "cluster.get_corosync_conf_struct"
        made = READER.validate_python(self._task(command, seconds=QUESTION_SECONDS))
        return ConfiguredMembers.from_corosync_conf(made)

    def set_up(self, cluster: str, name: str, addresses: Sequence[str]) -> None:
        """Create a one-node cluster that starts at boot. Raises PcsError.

        auto_tie_breaker and wait_for_all can be set only while the cluster is stopped, and at odd
        sizes the first requires the second (votequorum(5)), so both are set from the start.
        """
        self._task(
            "cluster.setup",
            seconds=SETUP_SECONDS,
            request_seconds=REQUEST_SECONDS,
            cluster_name=cluster,
            nodes=[{"name": name, "addrs": list(addresses)}],
            totem_options=TOTEM_OPTIONS,
            quorum_options=QUORUM_OPTIONS,
            enable=True,
        )

    def enable_sbd(self, watchdog_seconds: int) -> None:
        """Enable diskless sbd on all members. Raises PcsError.

        Each node has checked its own watchdog, because pcs's validation can reset a server.
        """
        self._task(
            "sbd.enable_sbd",
            seconds=SETUP_SECONDS,
            request_seconds=REQUEST_SECONDS,
            default_watchdog=None,
            watchdog_dict={},
            sbd_options={"SBD_WATCHDOG_TIMEOUT": str(watchdog_seconds)},
            no_watchdog_validation=True,
        )

    def add_node(self, name: str, addresses: Sequence[str]) -> None:
        """Add a node whose token pcsd knows, and start the cluster on it. Raises PcsError.

        If fencing is enabled, the node gets sbd's settings, without pcs's watchdog validation. The
        remains of an interrupted addition are overwritten, because the node has asked to be added.
        """
        self._task(
            "cluster.add_nodes",
            seconds=SETUP_SECONDS,
            request_seconds=REQUEST_SECONDS,
            nodes=[{"name": name, "addrs": list(addresses)}],
            start=True,
            enable=True,
            no_watchdog_validation=True,
            force_flags=["FORCE"],
        )

    def remove_node(self, name: str) -> None:
        """Remove a node, even if it is unreachable. Raises PcsError."""
        self.remove_nodes([name])

    def remove_nodes(self, names: Sequence[str]) -> None:
        """Remove several nodes at once, even if they are unreachable. Raises PcsError."""
        flags = ["SKIP_OFFLINE_NODES", "FORCE"]
        self._task("cluster.remove_nodes", node_list=list(names), force_flags=flags)

    def know_host(self, name: str, address: str, token: str, port: int = ports.PCSD) -> None:
        """Distribute the address and token of a node's pcsd to all members. Raises PcsError."""
        host = {"dest_list": [{"addr": address, "port": port}], "token": token}
        self._known_hosts({name: host}, [])

    def forget_host(self, name: str) -> None:
        """Delete a node's address and token on all members. Raises PcsError."""
        self.forget_hosts([name])

    def forget_hosts(self, names: Sequence[str]) -> None:
        """Delete several nodes' addresses and tokens on all members. Raises PcsError."""
        self._known_hosts({}, names)

    def _known_hosts(self, add: Mapping[str, object], remove: Sequence[str]) -> None:
        change = {"known_hosts_add": add, "known_hosts_remove": remove}
        body = urllib.parse.urlencode({"data_json": json.dumps(change)})
        kind = "application/x-www-form-urlencoded"
        self._post("/remote/known_hosts_change", body, kind)

    def _task(
        self,
        command: str,
        *,
        seconds: float = TASK_SECONDS,
        request_seconds: int | None = None,
        **params: object,
    ) -> Any:
        """Run a pcsd task. `seconds` is the total timeout, `request_seconds` the one per node."""
        options = {"request_timeout": request_seconds}
        body = json.dumps({"command_name": command, "params": params, "options": options})
        answer = json.loads(self._post("/api/v2/task/run", body, "application/json", seconds))
        if answer.get("task_finish_type") != "SUCCESS":
            raise PcsError(_errors(answer) or "pcs gave no reason", where=command)
        return answer["result"]

    def _post(self, path: str, body: str, kind: str, seconds: float = TASK_SECONDS) -> str:
        connection = _LocalConnection(self.path, seconds)
        try:
            connection.request("POST", path, body, {"Content-Type": kind})
            response = connection.getresponse()
            text = response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            raise PcsError(f"pcsd does not answer: {error}", where=str(self.path)) from error
        finally:
            connection.close()
        if response.status != http.client.OK:
            raise PcsError(f"pcsd answered {response.status}: {text[:300]}", where=path)
        return text


def new_token() -> str:
    """Create a pcsd token of about 380 bits."""
    letters = string.ascii_letters + string.digits
    return "".join(secrets.choice(letters) for _ in range(TOKEN_CHARACTERS))


def add_pcsd_token(token: str) -> None:
    """Make the local pcsd accept this token. Raises CommandFailed."""
    with _token_file(token) as file:
        run(["pcs", "pcsd", "accept_token", file.name], timeout=COMMAND_SECONDS)


def replace_all_pcsd_tokens(token: str) -> None:
    """Make the local pcsd accept only this token.

    The old tokens are not passed by name, because every local user can see arguments.
    """
    run(["pcs", "pcsd", "deauth"], timeout=COMMAND_SECONDS)
    add_pcsd_token(token)


def authenticate_local_pcs(name: str, address: str, token: str) -> None:
    """Give the local pcs the token of the local pcsd, before there is a cluster."""
    with _token_file(token) as file:
        run(
            ["pcs", "host", "auth", name, f"addr={address}", "--token", file.name],
            timeout=COMMAND_SECONDS,
        )


def list_members_rejecting_token() -> tuple[str, ...]:
    """Return the members whose pcsd rejects this node's token."""
    output = run(["pcs", "pcsd", "status"], check=False, timeout=COMMAND_SECONDS).stdout
    lines = (line.strip().partition(": ") for line in output.splitlines())
    return tuple(node for node, _, state in lines if state == "Unable to authenticate")


def check_members_answer(nodes: Sequence[str]) -> None:
    """Raise CommandFailed unless the pcsd of each member accepts this node's token."""
    run(["pcs", "pcsd", "status", *nodes], timeout=TASK_SECONDS)


def renew_corosync_key() -> None:
    """Rotate Corosync's key on all members while it runs. Raises SlipwayError, OSError."""
    # A stored corosync.conf may lack the option. Corosync loads it with the key.
    if add_totem_option(*KEY_CHANGE_OPTION):
        distribute_corosync_conf()
    run(["pcs", "cluster", "authkey", "corosync"], timeout=TASK_SECONDS)


def standby_node(node: str) -> None:
    """Put a member in standby, so that Pacemaker moves its guests away. Raises CommandFailed."""
    _set_standby(node, standby=True)


def unstandby_node(node: str) -> None:
    """End a member's standby. Raises CommandFailed."""
    _set_standby(node, standby=False)


def _set_standby(node: str, *, standby: bool) -> None:
    def is_applied() -> bool:
        entries = (each for each in cib.read_section("nodes") if each.get("uname") == node)
        states = (cib.parse_nvpairs(each, "instance_attributes").get("standby") for each in entries)
        return ("on" in states) == standby

    argv = ["pcs", "node", "standby" if standby else "unstandby", node]
    run_with_quorum_check(lambda: run(argv, timeout=SETUP_SECONDS), is_applied)


def distribute_corosync_conf() -> None:
    """Copy this node's corosync.conf to all members. Raises CommandFailed if one is offline."""
    run(["pcs", "cluster", "sync", "corosync"], timeout=TASK_SECONDS)


def fetch_corosync_conf(node: str) -> str:
    """Return another member's corosync.conf. Raises CommandFailed."""
    return run(["pcs", "cluster", "corosync", node], timeout=TASK_SECONDS).stdout


def destroy_local_cluster() -> None:
    """Stop the cluster's daemons and delete their configuration, on this node only."""
    run(["pcs", "cluster", "destroy"], timeout=TASK_SECONDS)


def _token_file(token: str) -> Any:
    file = tempfile.NamedTemporaryFile(dir="/run", prefix="slipway-")
    file.write(base64.b64decode(token))
    file.flush()
    return file


def _errors(answer: Mapping[str, Any]) -> str:
    return "; ".join(
        report["message"]["message"]
        for report in answer.get("reports", [])
        if report["severity"]["level"] == "ERROR"
    )
