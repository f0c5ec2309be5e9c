"""Run `slipway serve` on the private segment, and read the servers' states from its API."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from agent.core.http_session import create_session
from image.tryout.errors import EmulationError
from image.tryout.install import INSTALLER_FAILED
from image.tryout.segment import HOST_ADDRESS
from image.tryout.wait import wait_until

TOP = Path(__file__).resolve().parents[2]
SERVER_URL = f"https://{HOST_ADDRESS}"
# The password of the web UI, which is reachable only inside the segment's network namespace.
PASSWORD = "let me in"
START_SECONDS = 120
STOP_SECONDS = 60
REQUEST_SECONDS = 30
FAILURE_PATTERN = rf"{INSTALLER_FAILED}|slipway-netboot: failed: .*"
# Timeouts are multiplied by this, because the netboot server and the VMs share the CPUs.
TIMEOUT_FACTOR = 4
# Seconds for a report to reach the netboot server after the console has shown it.
REPORT_TIMEOUT = 60 * TIMEOUT_FACTOR


@contextmanager
def run_netboot_server(folder: Path, site: str) -> Iterator[Path]:
    """Serve the given site file for the duration of the block, and yield the path of the log.

    Raises:
        EmulationError: The server exits or does not become healthy.
    """
    folder.mkdir(parents=True)
    (folder / "site.toml").write_text(site)
    (folder / "password").write_text(f"{PASSWORD}\n")
    log = folder / "server.log"
    argv = [sys.executable, "-m", "image", "serve", "--site", str(folder / "site.toml")]
    with log.open("ab") as output:
        process = subprocess.Popen(argv, cwd=TOP, stdout=output, stderr=subprocess.STDOUT)

    def is_healthy() -> bool | None:
        if process.poll() is not None:
            raise EmulationError(
                "the netboot server has exited", where=str(log), hint=log.read_text()
            )
        return _get("/healthz") is not None or None

    try:
        wait_until(is_healthy, START_SECONDS, "the netboot server", where=SERVER_URL)
        yield log
    finally:
        process.terminate()
        try:
            process.wait(STOP_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
            raise


def read_machine_install_states() -> list[str] | None:
    """Return the state of each server that has booted, or None while the API is unavailable."""
    body = _get("/api/machines")
    return [server["state"] for server in json.loads(body)["machines"]] if body else None


def _get(path: str) -> bytes | None:
    # The certificate is self-signed, and no other host can answer on the private segment.
    try:
        with create_session(REQUEST_SECONDS, unverified=True) as session:
            response = session.get(f"{SERVER_URL}{path}", auth=("admin", PASSWORD))
            return response.content if response.ok else None
    except OSError:
        return None
