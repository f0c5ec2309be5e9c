"""Run the netboot server: its state, certificate, web application, nginx and dnsmasq."""

from __future__ import annotations

import asyncio
import logging
import shutil
import signal
import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from functools import partial
from ipaddress import IPv6Address, ip_address
from pathlib import Path
from tempfile import mkdtemp

import uvicorn

from agent.core import lock
from agent.core.errors import SlipwayError
from image.serve import certificate, daemons
from image.serve.app import create_application
from image.serve.certificate import Certificate
from image.serve.load_site import LoadedSite
from image.serve.machine_api import MachineApi, ServerUrls
from image.serve.page import session
from image.serve.page.session import Sessions
from image.serve.page.views import WebUiHandlers
from image.serve.paths import OUT
from image.serve.rack.installation import RackInstallation
from image.serve.rack.media import BootMedia
from image.serve.rack.servers import Rack
from image.serve.rack.targets import read_targets
from image.serve.store import StateDatabase

NETBOOT = OUT / "netboot"
STATE = "state.sqlite"
# Connections that wait to be accepted.
BACKLOG = 4096
# How long requests that are under way may take when the server is stopped, in seconds.
STOP_SECONDS = 5

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Folders:
    """The directories of the persistent state, of this run's files, and of the netboot files."""

    state: Path
    run: Path
    netboot: Path


def serve(loaded: LoadedSite, installation: RackInstallation | None = None) -> None:
    """Serve until a signal says to stop, or the installation has ended. Raises SlipwayError."""
    targets = read_targets(loaded)
    with ExitStack() as stack:
        folders = Folders(
            stack.enter_context(lock_state_folder(state_folder(loaded))),
            stack.enter_context(create_runtime_directory()),
            netboot_folder(loaded),
        )
        if not folders.netboot.is_dir():
            raise SlipwayError(
                "there is no such folder",
                where=str(folders.netboot),
                hint="Set server.netboot, or build the netboot files with: slipway build",
            )
        store = StateDatabase(folders.state / STATE)
        stack.callback(store.close)
        trusted = server_certificate(loaded, folders.state)
        addresses = build_server_urls(loaded, trusted)
        sessions, password = load_sessions(loaded, folders.state)
        media = BootMedia(folders.netboot, addresses.http)
        rack = Rack(targets, loaded, store, media)
        api = MachineApi(store, loaded, addresses, folders.netboot, rack.find_fence_settings)
        app = create_application(
            api, *media.routes(), *WebUiHandlers(store, sessions, rack).routes()
        )
        stack.enter_context(rack.running(api.list_kernel_parameters))
        if installation and not installation.plan(rack):
            return
        listener = stack.enter_context(
            listen_on_socket(folders.run / daemons.SOCKET, folders.netboot)
        )
        server = uvicorn.Server(
            uvicorn.Config(
                app,
                lifespan="off",
                log_config=None,
                access_log=False,
                server_header=False,
                proxy_headers=False,
                timeout_graceful_shutdown=STOP_SECONDS,
            )
        )
        problems: list[SlipwayError] = []

        def ended(error: SlipwayError) -> None:
            if not server.should_exit:
                problems.append(error)
                server.should_exit = True

        start_nginx_and_dnsmasq(loaded, addresses, trusted, folders, ended)
        if password:
            print(f"the password of the page, told only once: {password}")
        install_signal_handlers(server)
        print(f"serving {addresses.https}/ and {addresses.http}/", flush=True)
        with installation.running(rack, partial(_stop, server)) if installation else nullcontext():
            asyncio.run(server.serve(sockets=[listener]))
            if problems:
                raise problems[0]


def install_signal_handlers(server: uvicorn.Server) -> None:
    """Make SIGINT and SIGTERM stop the server cleanly.

    uvicorn handles them while it runs, and then raises the signal again. With the default handlers,
    Python would exit before the cleanup.
    """
    for each in (signal.SIGINT, signal.SIGTERM):
        signal.signal(each, partial(_stop, server))


def _stop(server: uvicorn.Server, *_: object) -> None:
    server.should_exit = True


def netboot_folder(loaded: LoadedSite) -> Path:
    """Where the netboot files are."""
    given = loaded.site.server.netboot
    return loaded.resolve(given) if given else NETBOOT


def state_folder(loaded: LoadedSite) -> Path:
    """Where the server keeps its state."""
    given = loaded.site.server.state
    return loaded.resolve(given if given else loaded.path.with_suffix(".state").absolute())


@contextmanager
def lock_state_folder(folder: Path) -> Iterator[Path]:
    """Lock a state directory for this server. Raises SlipwayError if another server uses it."""
    try:
        folder.mkdir(parents=True, exist_ok=True, mode=0o711)
        (folder / "lock").touch()
    except OSError as error:
        raise SlipwayError(f"cannot be written: {error.strerror}", where=str(folder)) from None

    def refuse() -> None:
        raise SlipwayError("another server uses this state", where=str(folder))

    with lock.file_lock(folder / "lock", refuse):
        yield folder


@contextmanager
def create_runtime_directory() -> Iterator[Path]:
    """Create a temporary directory that nginx and dnsmasq can traverse."""
    folder = Path(mkdtemp(prefix="slipway-serve-"))
    folder.chmod(0o711)
    try:
        yield folder
    finally:
        shutil.rmtree(folder, ignore_errors=True)


@contextmanager
def listen_on_socket(path: Path, netboot: Path) -> Iterator[socket.socket]:
    """Listen on the Unix socket that only nginx can connect to."""
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(path))
        path.chmod(0o600)
        user = daemons.select_nginx_worker_user(netboot)
        if user != "root":
            shutil.chown(path, user)
        listener.listen(BACKLOG)
        yield listener


def load_sessions(loaded: LoadedSite, state: Path) -> tuple[Sessions, str]:
    """Return the web UI's sessions, and its password if it is new. Raises SlipwayError."""
    given = loaded.site.server.password_file
    return session.load_sessions_and_password(state, loaded.resolve(given) if given else None)


def server_certificate(loaded: LoadedSite, state: Path) -> Certificate:
    """The certificate that was given, or the server's own. Raises SlipwayError."""
    server = loaded.site.server
    if server.certificate and server.key:
        return certificate.load_given(
            loaded.resolve(server.certificate), loaded.resolve(server.key), state
        )
    return certificate.load_self_signed(state, server.address)


def build_server_urls(loaded: LoadedSite, trusted: Certificate) -> ServerUrls:
    """Return the URLs at which machines reach the server."""
    server = loaded.site.server
    host = server.address
    try:
        host = f"[{host}]" if isinstance(ip_address(host), IPv6Address) else host
    except ValueError:
        pass
    http = f"http://{host}" + (f":{server.http_port}" if server.http_port != 80 else "")
    https = f"https://{host}" + (f":{server.https_port}" if server.https_port != 443 else "")
    static = (server.static_url or f"{http}/netboot").rstrip("/")
    return ServerUrls(http, https, static, trusted.fingerprint)


def start_nginx_and_dnsmasq(
    loaded: LoadedSite,
    addresses: ServerUrls,
    trusted: Certificate,
    folders: Folders,
    ended: daemons.ExitCallback,
) -> None:
    """Start nginx, and dnsmasq where the site has [dhcp]. Raises SlipwayError."""
    server, dhcp = loaded.site.server, loaded.site.dhcp
    text = daemons.nginx_configuration(
        server, folders.run, folders.netboot, trusted, addresses.https
    )
    daemons.start_nginx(folders.run, text, ended)
    if dhcp:
        places = (folders.run, folders.state / "leases", folders.netboot)
        daemons.start_dnsmasq(dhcp, server.address, addresses, places, ended)
