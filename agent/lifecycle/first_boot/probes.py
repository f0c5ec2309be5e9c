"""Runs the probes that verify that each role's services respond."""

from __future__ import annotations

import socket
from typing import assert_never

from agent.core.errors import SlipwayError, TransientError
from agent.core.process import run
from agent.node import hypervisor
from agent.node.stack import CommandProbe, HttpsProbe, LibvirtProbe, PoolProbe, Probe, TcpProbe

CONNECT_SECONDS = 10.0
# Cockpit generates its certificate on the first request.
HTTPS_SECONDS = 60.0
COMMAND_SECONDS = 120.0


def run_probe(probe: Probe) -> None:
    """Run a probe. Raises SlipwayError if the service does not respond."""
    match probe:
        case TcpProbe():
            _tcp(probe)
        case HttpsProbe():
            _https(probe)
        case LibvirtProbe():
            hypervisor.verify_hypervisor(probe.uri)
        case PoolProbe():
            missing = hypervisor.list_pool_problems(probe.name)
            if missing:
                raise TransientError(", ".join(missing))
        case CommandProbe():
            run(probe.argv, timeout=COMMAND_SECONDS)
        case _:
            assert_never(probe)


def collect_probe_failures(probes: tuple[Probe, ...]) -> tuple[str, ...]:
    """Run the probes, and return one error message for each that fails."""
    lines = []
    for probe in probes:
        try:
            run_probe(probe)
        except SlipwayError as error:
            lines.append(error.message)
    return tuple(lines)


def _tcp(probe: TcpProbe) -> None:
    try:
        socket.create_connection((probe.address, probe.port), CONNECT_SECONDS).close()
    except OSError as error:
        raise TransientError(
            f"{probe.address} port {probe.port} does not respond: {error}"
        ) from error


def _https(probe: HttpsProbe) -> None:
    # Loading requests is slow, and most probes do not need it.
    from agent.core.http_session import create_session

    try:
        # The node connects to itself, so there is no need to verify the certificate.
        with create_session(HTTPS_SECONDS, unverified=True) as session:
            with session.get(probe.url, stream=True) as response:
                response.raise_for_status()
    except OSError as error:
        raise TransientError(f"{probe.url} does not respond: {error}") from error
