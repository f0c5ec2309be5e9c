"""Configure and start nginx as the reverse proxy, and dnsmasq for DHCP and TFTP."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable
from ipaddress import ip_address
from pathlib import Path
from socket import AF_INET, AF_INET6, socket

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.files import write_atomically
from agent.core.process import Argument, run
from agent.core.template import render
from agent.lifecycle.upgrade.releases import REPOSITORY
from image.serve import netboot_scripts
from image.serve.certificate import Certificate
from image.serve.child_process import ChildProcess, setpriv_options
from image.serve.machine_api import ServerUrls
from image.serve.site import Dhcp, Server

# The users of nginx's workers and of dnsmasq, and dnsmasq's capabilities.
WEB_USER = "www-data"
DHCP_USER = "dnsmasq"
DHCP_CAPABILITIES = ("net_bind_service", "net_admin", "net_raw")
# What firmware fetches by TFTP, from the netboot files.
TFTP_FILES = ("undionly.kpxe", "shimx64.efi", "grubx64.efi", "mmx64.efi")
SOCKET = "server.socket"
# This file exists only if the kernel supports IPv6.
IPV6 = Path("/proc/net/if_inet6")

ExitCallback = Callable[[SlipwayError], None]


def nginx_configuration(
    server: Server, run_folder: Path, netboot: Path, certificate: Certificate, https: str
) -> str:
    """The text of nginx.conf. Raises SlipwayError for a path that nginx cannot be given."""
    return render(
        "serve/nginx.conf",
        run=_escape_for_nginx(run_folder),
        netboot=_escape_for_nginx(netboot),
        # A build leaves the two side by side.
        releases=_escape_for_nginx(netboot.with_name(REPOSITORY)),
        http_port=server.http_port,
        https_port=server.https_port,
        https=https,
        certificate=_escape_for_nginx(certificate.certificate),
        key=_escape_for_nginx(certificate.key),
        user=select_nginx_worker_user(netboot),
        workers=os.cpu_count() or 1,
        places=select_listen_addresses(server.address),
    )


def _escape_for_nginx(path: Path) -> str:
    if "$" in str(path):
        raise SlipwayError(
            'nginx cannot use a path with "$", which it reads as a variable',
            where=str(path),
            hint="Rename the folder, or set server.netboot and server.state to other folders.",
        )
    return _escape(path)


def _escape(path: Path) -> str:
    """The path for use between double quotes, in nginx.conf and dnsmasq.conf."""
    return str(path).replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")


def select_listen_addresses(address: str) -> tuple[str, ...]:
    """Return nginx's listen addresses: this address if it is local, otherwise all addresses. A
    name, or the address of a forwarding host, cannot be bound.
    """
    everywhere = ("*", "[::]") if IPV6.exists() else ("*",)
    try:
        is_ipv6 = ip_address(address).version == 6
    except ValueError:
        return everywhere
    with socket(AF_INET6 if is_ipv6 else AF_INET) as probe:
        try:
            probe.bind((address, 0))
        except OSError:
            return everywhere
    return (f"[{address}]" if is_ipv6 else address,)


def select_nginx_worker_user(netboot: Path) -> str:
    """Return the user of nginx's workers. It is root only if other users cannot read the files."""
    return _user_for(netboot, WEB_USER)


def _user_for(folder: Path, user: str) -> str:
    return user if all(x.stat().st_mode & 0o001 for x in (folder, *folder.parents)) else "root"


def start_nginx(run_folder: Path, configuration: str, ended: ExitCallback) -> ChildProcess:
    """Check the configuration and start nginx. Raises SlipwayError."""
    path = run_folder / "nginx.conf"
    write_atomically(path, configuration, mode=0o644)
    argv: list[Argument] = ["nginx", "-p", run_folder, "-e", "stderr", "-c", path]
    try:
        run([*argv, "-t", "-q"])
    except CommandFailed as error:
        raise SlipwayError("nginx does not start", hint=error.output) from None
    return ChildProcess(argv, ended)


def dnsmasq_configuration(
    dhcp: Dhcp, address: str, http: str, tftp: Path, leases: Path, user: str = DHCP_USER
) -> str:
    """Render dnsmasq.conf. `address` is this server's, and `leases` is the lease file."""
    values = {name: getattr(dhcp, name) for name in type(dhcp).model_fields}
    return render(
        "serve/dnsmasq.conf",
        address=address,
        http=http,
        tftp=_escape(tftp),
        leases=_escape(leases),
        user=user,
        **values,
    )


def start_dnsmasq(
    dhcp: Dhcp,
    address: str,
    addresses: ServerUrls,
    folders: tuple[Path, Path, Path],
    ended: ExitCallback,
) -> ChildProcess:
    """Start dnsmasq. Raises SlipwayError.

    `folders` are the directories of its configuration, its leases, and the netboot files.
    """
    run_folder, leases, netboot = folders
    tftp = run_folder / "tftp"
    copy_boot_files_to_tftp(tftp, netboot, addresses.http)
    leases.mkdir(exist_ok=True)
    user = _user_for(leases, DHCP_USER)
    shutil.chown(leases, user)
    path = run_folder / "dnsmasq.conf"
    text = dnsmasq_configuration(
        dhcp, address, addresses.http, tftp, leases / "dnsmasq.leases", user
    )
    write_atomically(path, text, mode=0o644)
    argv = ["dnsmasq", f"--conf-file={path}"]
    try:
        run([*argv, "--test"])
    except CommandFailed as error:
        raise SlipwayError("dnsmasq does not start", hint=error.output) from None
    return ChildProcess(argv, ended, setpriv_options(user, DHCP_CAPABILITIES))


def copy_boot_files_to_tftp(tftp: Path, netboot: Path, http: str) -> None:
    """Copy the files that firmware and GRUB download by TFTP. Raises SlipwayError."""
    (tftp / "grub").mkdir(parents=True)
    for name in TFTP_FILES:
        try:
            shutil.copyfile(netboot / name, tftp / name)
        except OSError as error:
            raise SlipwayError(
                f"cannot be read: {error.strerror}",
                where=str(netboot / name),
                hint="Build the netboot files with: slipway build",
            ) from None
    (tftp / "grub/grub.cfg").write_text(netboot_scripts.render_grub_bootstrap_config(http))
