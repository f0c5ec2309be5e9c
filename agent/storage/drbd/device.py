"""Configures this node's DRBD device for a mirror, and runs the planned steps on it."""

from __future__ import annotations

import logging
import os
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.core import ports
from agent.core.command_plan import Command, plan_described_call
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically, write_if_changed
from agent.core.hints import get_hint_path
from agent.core.process import run
from agent.core.template import render
from agent.storage import activation
from agent.storage.drbd import link
from agent.storage.drbd.plan import Peer, Step, list_steps
from agent.storage.drbd.state import (
    DISKLESS,
    INCONSISTENT,
    LASTING,
    RUNTIME,
    UNCONFIGURED,
    CopyState,
    locate_marker,
    read_state,
)
from agent.storage.model import Drbd
from agent.storage.partitions import locate_data
from agent.storage.states import CONNECTED, plan_delete_files

RECONCILER = "drbd"
RESOURCES = Path("/etc/drbd.d")
# The generation identifier of metadata that has just been created.
BLANK_GENERATION = "0000000000000004:"
VERIFY_SECONDS = 30 * 86400
FENCING_SECONDS = 180
_WORDS = {
    "detach": ("detach",),
    "promote": ("primary",),
    "force": ("primary", "--force"),
}
log = logging.getLogger(__name__)


def administer(mirror: Drbd, *words: str) -> str:
    """Run drbdadm, and return its output. Raises SlipwayError."""
    return run(["drbdadm", *words, mirror.volume_group]).stdout


def inspect_copy(mirror: Drbd) -> CopyState:
    """Read all fields of the state. Raises SlipwayError or OSError."""
    state = read_state(mirror)
    sector = Path(f"/sys/block/drbd{mirror.minor}/queue/logical_block_size")
    may_be_blank = state.disk == INCONSISTENT and not state.is_resyncing
    frozen = locate_marker(mirror, "frozen", RUNTIME)
    since = float(frozen.read_text()) if state.is_frozen and frozen.exists() else time.monotonic()
    more = {
        "frozen_seconds": int(time.monotonic() - since),
        "sector_bytes": int(sector.read_text()) if sector.exists() else 0,
        "is_blank": may_be_blank and administer(mirror, "get-gi").startswith(BLANK_GENERATION),
        "overrules": locate_marker(mirror, "overrules").exists(),
        "offers_secret": link.offers_secret(mirror),
        "uses_secret": link.uses_secret(mirror),
    }
    return state.model_copy(update=more)


def render_resource(name: str, mirror: Drbd, own: str) -> str:
    """Return DRBD's configuration. It finds its own section by the kernel's host name."""
    labels = (os.uname().nodename if host == own else host for host in mirror.hosts)
    return render(
        "agent/drbd/resource.res",
        name=name,
        mirror=mirror,
        sides=zip(labels, mirror.addresses, map(locate_data, mirror.partitions), strict=True),
        port=ports.DRBD[mirror.number],
        endpoint=ports.format_endpoint,
        rates=_list_rates(mirror),
        hint=get_hint_path(RECONCILER),
    )


def _list_rates(mirror: Drbd) -> dict[str, str]:
    """A resynchronisation slows down to a quarter while guests use the disk."""
    return {"c-max-rate": f"{mirror.resync_mib}M", "c-min-rate": f"{mirror.resync_mib * 256}k"}


def render_rules(mirror: Drbd, own: str) -> str:
    """Return the nftables table that protects the mirror's port. Pure."""
    peer, port = mirror.find_address(mirror.find_peer(own)), ports.DRBD[mirror.number]
    values = {"table": _name_table(mirror), "mark": ports.CEPH_MARK}
    return render("agent/drbd/peer.nft", peer=peer, port=port, **values)


def _name_table(mirror: Drbd) -> str:
    return f"slipway_drbd{mirror.minor}"


def _locate_resource(name: str) -> Path:
    return RESOURCES / f"slipway-{name}.res"


def advance(name: str, mirror: Drbd, peer: Peer) -> CopyState:
    """Try each step that is due once, and return the state. Raises SlipwayError or OSError."""
    own, tried = local_node_name(), set[Step]()
    run(["nft", "--file", "-"], input=render_rules(mirror, own))
    has_changed = write_if_changed(_locate_resource(name), render_resource(name, mirror, own))
    if has_changed and read_state(mirror).disk != DISKLESS:
        # `drbdadm adjust` would also attach and connect.
        rates = (f"--{key}={value}" for key, value in _list_rates(mirror).items())
        run(["drbdsetup", "disk-options", str(mirror.minor), *rates])
    link.agree_on_secret(mirror, peer.state)
    while True:
        state, is_first = inspect_copy(mirror), own == mirror.hosts[0]
        due = list_steps(state, peer, is_first=is_first, has_new_disk=_has_new_disk(mirror))
        if (step := next((each for each in due if each not in tried), None)) is None:
            break
        tried.add(step)
        log.info("mirror %s: %s", name, step)
        try:
            _run_step(name, mirror, step)
        except SlipwayError as error:
            # The node can do without its disk, or without its address.
            if step not in ("attach", "connect"):
                raise
            log.warning("%s", error)
    _update_markers(mirror, state)
    _finish(mirror, state, is_first=is_first)
    return state


def _has_new_disk(mirror: Drbd) -> bool:
    """A disk that DRBD has dropped after an error stays out until the next boot."""
    uuid = mirror.find_partition(local_node_name())
    return locate_data(uuid).exists() and read_attached(mirror) != uuid


def read_attached(mirror: Drbd) -> str:
    """Return the UUID of the partition that was attached last, or ""."""
    marker = locate_marker(mirror, "disk", RUNTIME)
    return marker.read_text() if marker.exists() else ""


def _run_step(name: str, mirror: Drbd, step: Step) -> None:
    match step:
        case "create":
            run(["modprobe", "drbd"])
            run(["systemctl", "start", "--no-block", "slipway-drbd.service"])
            # A device without a disk and a connection is listed as unconfigured, too.
            if not Path(f"/sys/block/drbd{mirror.minor}").exists():
                locate_marker(mirror, "disk", RUNTIME).unlink(missing_ok=True)
                administer(mirror, "new-resource")
                administer(mirror, "new-minor")
        case "attach":
            administer(mirror, "attach")
            uuid = mirror.find_partition(local_node_name())
            write_atomically(locate_marker(mirror, "disk", RUNTIME), uuid)
        case "connect" | "discard":
            link.connect(mirror, discard=step == "discard")
        case "initialize":
            write_atomically(locate_marker(mirror, "new"), "")
            administer(mirror, *_WORDS["force"])
        case "demote":
            _demote(name, mirror)
        case "reset":
            fence_node(local_node_name())
        case _:
            administer(mirror, *_WORDS[step])


def _finish(mirror: Drbd, state: CopyState, *, is_first: bool) -> None:
    if state.is_serving and (new := locate_marker(mirror, "new")).exists():
        if run(mirror.lvm_argv("vgs", mirror.volume_group), check=False).status:
            options = ("--setautoactivation", "n", mirror.volume_group, *mirror.physical_volumes)
            run(mirror.lvm_argv("vgcreate", *options))
        new.unlink()
    if state.is_redundant:
        verified = locate_marker(mirror, "verified")
        if not verified.exists():
            write_atomically(verified, "")
        elif is_first and abs(time.time() - verified.stat().st_mtime) > VERIFY_SECONDS:
            start_verification(mirror)


def _update_markers(mirror: Drbd, state: CopyState) -> None:
    frozen = locate_marker(mirror, "frozen", RUNTIME)
    if not state.is_frozen:
        frozen.unlink(missing_ok=True)
    elif not frozen.exists():
        write_atomically(frozen, str(time.monotonic()))
    if state.is_connected:
        locate_marker(mirror, "absent", RUNTIME).unlink(missing_ok=True)
    if (state.is_resyncing or state.is_redundant) and state.overrules:
        locate_marker(mirror, "overrules").unlink()
        run(["sync", LASTING])


def start_verification(mirror: Drbd) -> None:
    """Have DRBD compare the two copies, unless it is doing so. Raises SlipwayError or OSError."""
    if not read_state(mirror).connection.startswith("Verify"):
        run(["drbdsetup", "verify", str(mirror.minor), "--start=0"])
    write_atomically(locate_marker(mirror, "verified"), "")


def fence_node(node: str) -> None:
    """Have Pacemaker reset a member, and wait until that is certain. Raises CommandFailed."""
    run(["stonith_admin", "--reboot", node, f"--timeout={FENCING_SECONDS}", "--tag=drbd"])


def overrule_peer(mirror: Drbd) -> None:
    """Use this copy, and have the other host discard the writes that only it has."""
    write_atomically(locate_marker(mirror, "overrules"), "")
    words = ("resume-io",) if read_state(mirror).is_frozen else _WORDS["force"]
    administer(mirror, *words)


def _demote(name: str, mirror: Drbd) -> None:
    """DRBD refuses while a guest has a volume open."""
    activation.deactivate_unused()
    administer(mirror, "secondary")
    (CONNECTED / name).unlink(missing_ok=True)


def stop_device(name: str, mirror: Drbd) -> None:
    """Leave the mirror. If the other host is primary, both record that this copy is outdated."""
    if read_state(mirror).connection != UNCONFIGURED:
        _demote(name, mirror)
    if Path(f"/sys/block/drbd{mirror.minor}").exists():
        administer(mirror, "down")


def plan_removal(name: str, mirror: Drbd) -> Iterator[Command]:
    """Yield the commands that remove the device. Its disk keeps the data."""
    yield plan_described_call(partial(stop_device, name, mirror), f"stop the mirror {name}")
    yield Command(("nft", "delete", "table", "inet", _name_table(mirror)), may_fail=True)
    markers = (locate_marker(mirror, each) for each in ("new", "overrules", "secret", "verified"))
    yield plan_delete_files(_locate_resource(name), *markers)
