"""What the server prepares before it serves, and how it comes to be root."""

from __future__ import annotations

import os
import socket
import sys
from ipaddress import IPv4Network
from pathlib import Path
from queue import Queue
from stat import S_IMODE

import pytest

from agent.core.errors import SlipwayError
from image.__main__ import make_parser
from image.serve import daemons, server
from image.serve.certificate import Certificate
from image.serve.child_process import ChildProcess, setpriv_options
from image.serve.load_site import load_site
from image.serve.machine_api import ServerUrls
from image.serve.site import Dhcp
from tests.serve.process import ANSWER, make_site, open_to_others


def loaded(folder: Path, lines: str):
    (folder / "site.toml").write_text(f"[server]\n{lines}\n{ANSWER}")
    return load_site(folder / "site.toml")


@pytest.mark.parametrize(
    ("lines", "http", "https", "static"),
    [
        ('address = "192.0.2.1"', "192.0.2.1", "192.0.2.1", "http://192.0.2.1/netboot"),
        (
            'address = "2001:db8::1"\nhttp-port = 81\nhttps-port = 444',
            "[2001:db8::1]:81",
            "[2001:db8::1]:444",
            "http://[2001:db8::1]:81/netboot",
        ),
        (
            'address = "a.example.org"\nstatic-url = "http://b.example.org/x/"',
            "a.example.org",
            "a.example.org",
            "http://b.example.org/x",
        ),
    ],
)
def test_where_machines_find_it(tmp_path, lines, http, https, static) -> None:
    lines = f"http-port = 80\nhttps-port = 443\n{lines}" if "port" not in lines else lines
    found = server.build_server_urls(loaded(tmp_path, lines), Certificate(Path(), Path(), "ab"))
    assert (found.http, found.https, found.static) == (f"http://{http}", f"https://{https}", static)


def test_without_netboot_files_it_says_how_to_get_them(tmp_path: Path) -> None:
    with pytest.raises(SlipwayError, match="gone: there is no such folder\n.*slipway build"):
        server.serve(loaded(tmp_path, 'address = "127.0.0.1"\nnetboot = "gone"'))
    with pytest.raises(SlipwayError, match="undionly.kpxe: cannot be read"):
        daemons.copy_boot_files_to_tftp(tmp_path / "run/tftp", tmp_path, "http://192.0.2.1")


def test_a_state_has_one_server(tmp_path: Path) -> None:
    state = tmp_path / "new/state"
    with (
        server.lock_state_folder(state),
        pytest.raises(SlipwayError, match="another server uses this state"),
    ):
        with server.lock_state_folder(state):
            pass
    assert S_IMODE(state.stat().st_mode) == 0o711
    with (
        pytest.raises(SlipwayError, match="cannot be written"),
        server.lock_state_folder(state / "lock/x"),
    ):
        pass


@pytest.mark.parametrize(("mode", "user"), [(0o755, "www-data"), (0o700, "root")])
def test_only_nginx_gets_at_the_socket(tmp_path: Path, mode: int, user: str) -> None:
    """It is root only where it could not read the netboot files otherwise."""
    open_to_others(tmp_path)
    (tmp_path / "netboot").mkdir(mode)
    with (
        server.create_runtime_directory() as folder,
        server.listen_on_socket(folder / "s", tmp_path / "netboot"),
    ):
        assert S_IMODE(folder.stat().st_mode) == 0o711
        assert ((folder / "s").owner(), S_IMODE((folder / "s").stat().st_mode)) == (user, 0o600)
    assert not folder.exists()


def end_of(*argv: str, privileges=()) -> str:
    ended: Queue[SlipwayError] = Queue()
    ChildProcess(argv, ended.put, privileges)
    return str(ended.get(timeout=600))


def test_a_child_that_ends_is_told_of() -> None:
    assert end_of("/usr/bin/true") == "true: ended by itself"
    assert end_of("sh", "-c", "echo no port; false") == "sh ended\n  no port"


def test_a_child_has_its_privileges_alone() -> None:
    look = "id -un; id -Gn; grep -E 'CapEff|NoNewPrivs' /proc/self/status; false"
    said = end_of("sh", "-c", look, privileges=setpriv_options("dnsmasq", ("net_admin", "net_raw")))
    wanted = ["dnsmasq", "nogroup", "CapEff:", f"{1 << 12 | 1 << 13:016x}", "NoNewPrivs:", "1"]
    assert said.split()[2:] == wanted


def test_nginx_says_why_it_does_not_start(tmp_path: Path) -> None:
    with pytest.raises(SlipwayError, match="nginx does not start\n.*unknown directive"):
        daemons.start_nginx(tmp_path, "nonsense;", print)


def test_another_user_begins_anew_below_sudo(monkeypatch: pytest.MonkeyPatch) -> None:
    asked = []

    def no_sudo(program: str, argv: list[str]) -> None:
        asked.extend([program, *argv])
        raise FileNotFoundError

    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(os, "execvp", no_sudo)
    monkeypatch.setattr(sys, "orig_argv", ["python3", "slipway", "serve"])
    options = make_parser().parse_args(["serve", "--site", "site.toml"])
    with pytest.raises(SlipwayError, match="serving needs root"):
        options.function(options)
    kept = "--preserve-env=SLIPWAY_OUT"
    assert asked == ["sudo", "sudo", kept, "--", sys.executable, "slipway", "serve"]


def test_dnsmasq_has_its_leases_at_the_next_start(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(daemons, "ChildProcess", lambda *_: None)
    make_site(tmp_path, "")
    dhcp = Dhcp(interface="eth0", network=IPv4Network("192.0.2.0/24"))
    addresses = ServerUrls("http://192.0.2.1", "", "", "")
    for run in ("first", "second"):
        folders = (tmp_path / run, tmp_path / "leases", tmp_path / "netboot")
        daemons.start_dnsmasq(dhcp, "192.0.2.1", addresses, folders, print)
        assert f"{tmp_path}/leases/dnsmasq.leases" in (tmp_path / run / "dnsmasq.conf").read_text()
    given = {path.name for path in (tmp_path / "first/tftp").rglob("*") if path.is_file()}
    assert given == {"undionly.kpxe", "shimx64.efi", "grubx64.efi", "mmx64.efi", "grub.cfg"}
    assert (tmp_path / "leases").owner() == "dnsmasq"


def test_a_file_that_firmware_needs_is_named(tmp_path: Path) -> None:
    with pytest.raises(SlipwayError, match="undionly.kpxe: cannot be read: No such file"):
        daemons.copy_boot_files_to_tftp(tmp_path / "tftp", tmp_path, "http://192.0.2.1")


def test_nginx_listens_on_ipv6_where_the_kernel_has_it(tmp_path: Path, monkeypatch) -> None:
    assert daemons.IPV6.is_file() == socket.has_dualstack_ipv6()
    for path, places in ((tmp_path, ("*", "[::]")), (tmp_path / "none", ("*",))):
        monkeypatch.setattr(daemons, "IPV6", path)
        assert daemons.select_listen_addresses("boot.example.org") == places
