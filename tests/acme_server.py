"""Debian's pebble as an ACME server that validates challenges, and certificates for tests."""

from __future__ import annotations

import json
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from agent.core.process import ENVIRONMENT, run
from image.tryout.wait import wait_until

LOOPBACK = "127.0.0.1"
# Without these, pebble adds random delays and errors, and skips some validations.
DETERMINISTIC = {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_AUTHZREUSE": "0"}


@dataclass(frozen=True)
class AcmeServer:
    """`dns_api` sets TXT records in the only name server that pebble queries."""

    directory: str
    ca: Path
    dns_api: str


def make_certificate(
    folder: Path, name: str, *options: str, address: str = LOOPBACK
) -> tuple[Path, Path]:
    """Create a certificate for NAME.example.org, and return its file and the key's."""
    certificate, key = folder / f"{name}.crt", folder / f"{name}.key"
    argv = ["openssl", "req", "-x509", "-nodes", "-subj", f"/CN={name}"]
    argv += ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
    argv += ["-addext", f"subjectAltName=DNS:{name}.example.org,IP:{address}"]
    run([*argv, "-out", certificate, "-keyout", key, *options])
    return certificate, key


def find_free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        held = [stack.enter_context(socket.create_server((LOOPBACK, 0))) for _ in range(count)]
        return [each.getsockname()[1] for each in held]


@contextmanager
def acme_server(
    folder: Path, http_port: int, *, address: str = LOOPBACK, client: str = LOOPBACK
) -> Iterator[AcmeServer]:
    """Run pebble on `address`. Every name resolves to `client`."""
    port, dns, api = find_free_ports(3)
    certificate, key = make_certificate(folder, "pebble", address=address)
    settings = {
        "listenAddress": f"{address}:{port}",
        "certificate": str(certificate),
        "privateKey": str(key),
        "httpPort": http_port,
    }
    (folder / "pebble.json").write_text(json.dumps({"pebble": settings}))
    names = ["pebble-challtestsrv", f"-dns01={LOOPBACK}:{dns}", f"-management={LOOPBACK}:{api}"]
    names += [f"-defaultIPv4={client}", "-defaultIPv6=", "-doh=", "-http01=", "-https01="]
    names += ["-tlsalpn01="]
    pebble = ["pebble", f"-config={folder}/pebble.json", f"-dnsserver={LOOPBACK}:{dns}"]
    with ExitStack() as stack:
        for argv in (names, pebble):
            process = stack.enter_context(subprocess.Popen(argv, env=ENVIRONMENT | DETERMINISTIC))
            stack.callback(process.kill)
        for endpoint in ((address, port), (LOOPBACK, dns), (LOOPBACK, api)):
            wait_until(lambda x=endpoint: _accepts(x), 60, "pebble", where=address, interval=0.05)
        yield AcmeServer(f"https://{address}:{port}/dir", certificate, f"http://{LOOPBACK}:{api}")


def _accepts(endpoint: tuple[str, int]) -> bool | None:
    with socket.socket() as probe:
        return probe.connect_ex(endpoint) == 0 or None
