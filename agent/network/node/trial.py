"""Runs a new network configuration until it is confirmed or reverted. Callers hold LOCK.

Nothing is stored before the confirmation: profiles in /run hide those in /etc, so a reboot reverts.
A timer reverts in place, as the change was made. NetworkManager's checkpoint expires later, in case
Slipway cannot run; it restarts the interfaces, and does not know Open vSwitch.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from ipaddress import ip_address
from pathlib import Path

from agent.configuration.timers import schedule_command
from agent.core.command_plan import Command, command, plan_replace_file, run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.hints import request_run
from agent.core.model import Model
from agent.core.progress import report_note, warn
from agent.core.wait import poll_until
from agent.network.guest_networks.links import read_links
from agent.network.guest_networks.section import reconcile_ports
from agent.network.node import manager, query
from agent.network.node.dependents import plan_dependent_files
from agent.network.node.keyfiles import TYPE, UUID, Keyfile, parse_keyfile
from agent.network.node.plan import NetworkChange, Side
from agent.node.ovs import model as ovs
from agent.node.ovs.operations import try_settings
from agent.node.ovs.query import PROFILES

FOLDER = Path("/run/slipway/node-network")
LOCK, PATH = FOLDER / "lock", FOLDER / "trial.json"
RUNTIME_PROFILES = Path("/run/NetworkManager/system-connections")
CHECKPOINT_DELAY_SECONDS = 30


class Trial(Model):
    """A change that awaits confirmation.

    Attributes:
        deadline: When it is reverted, on the monotonic clock; 0 until it is completely applied.
        hosts: The hosts that responded before it.
        gateway_versions: The IP versions whose default gateway did.
        mtus: The MTUs before it. An interface keeps its MTU if its profile has none.
        is_confirmed: It is being stored, and must no longer be reverted.
    """

    change: NetworkChange
    checkpoint: str = ""
    deadline: float = 0
    hosts: frozenset[str]
    gateway_versions: frozenset[int]
    mtus: dict[str, int]
    is_confirmed: bool = False

    @property
    def seconds_left(self) -> float:
        """The time until it is reverted."""
        return max(self.deadline - time.monotonic(), 0)


def read_trial() -> Trial | None:
    """Return the change that awaits confirmation."""
    try:
        return Trial.model_validate_json(PATH.read_text())
    except FileNotFoundError:
        return None


def prepare(change: NetworkChange, client: str) -> Trial:
    """Note whom the node reaches before a change."""
    hosts, gateways = query.list_other_hosts(client), query.list_gateways()
    found = query.select_responding(hosts | gateways)
    return Trial(
        change=change,
        hosts=frozenset(found & hosts),
        gateway_versions=_list_versions(found & gateways),
        mtus={name: link.mtu for name, link in read_links().items()},
    )


def _list_versions(addresses: Iterable[str]) -> frozenset[int]:
    return frozenset(ip_address(each).version for each in addresses)


def start(trial: Trial, seconds: int) -> Trial:
    """Apply a change for some seconds. Raises SlipwayError after reverting it."""
    old, new = trial.change.old, trial.change.new
    # This timer is for the case that this process is killed.
    _schedule_expiry(seconds)
    longest = seconds + manager.ACTIVATION_SECONDS * (len(new.changed) + 1)
    trial = _save(
        trial, checkpoint=manager.create_checkpoint({*old.changed, *new.changed}, longest)
    )
    try:
        for path, text in _list_runtime_files(trial.change):
            if text:
                write_atomically(path, text)
            else:
                path.parent.mkdir(exist_ok=True)
                path.symlink_to("/dev/null")
        for step in _list_steps(old, new):
            step()
        _connect_guests()
        manager.extend_checkpoint(trial.checkpoint, seconds + CHECKPOINT_DELAY_SECONDS)
        trial = _save(trial, deadline=time.monotonic() + seconds)
        _schedule_expiry(seconds)
    except BaseException:
        revert(trial)
        raise
    return trial


def list_lost_hosts(trial: Trial, patience: float) -> list[str]:
    """Return what responded before the change, and does not within some seconds."""

    def look() -> list[str]:
        gateways = query.list_gateways() if trial.gateway_versions else set()
        found = query.select_responding(trial.hosts | gateways)
        working = _list_versions(found & gateways)
        # A change may remove the gateway of one IP version on purpose.
        broken = (trial.gateway_versions & _list_versions(gateways)) - working
        is_lost = broken or (trial.gateway_versions and not working)
        return [*sorted(trial.hosts - found), *(["its gateway"] if is_lost else ())]

    return poll_until(lambda lost: not lost, look, min(patience, trial.seconds_left), pause=1)


def confirm(trial: Trial) -> None:
    """Store the configuration, or finish doing so. After an error, the old one is still stored."""
    old, new = trial.change.old.stored, trial.change.new.stored
    if not trial.is_confirmed and query.read_stored() != old:
        raise SlipwayError(
            "another program has changed the stored network configuration",
            hint="Revert this change, and apply it again.",
            code=ErrorCode.CONFLICT,
        )
    files = (x for x in new.files.items() if x[1] != old.files.get(x[0]))
    steps = [plan_replace_file(PROFILES / file, text, 0o600) for file, text in files]
    steps += [_plan_delete(file, text) for file, text in old.files.items() if file not in new.files]
    if new.ovs != old.ovs:
        steps.append(plan_replace_file(ovs.PATH, ovs.format_config(new.ovs), 0o644))
    steps += plan_dependent_files(trial.change)
    _save(trial, is_confirmed=True)
    try:
        run_plan(steps, undo=True)
    except BaseException:
        _save(trial, is_confirmed=False)
        raise
    manager.destroy_checkpoint(trial.checkpoint)
    PATH.unlink()
    _remove_runtime_files(trial.change)
    run_plan([command("sync", PROFILES)])
    manager.reload_profiles()
    request_run("members")


def _plan_delete(file: str, text: str) -> Command:
    restore = partial(write_atomically, PROFILES / file, text)
    return replace(command("rm", "--force", PROFILES / file), undo_call=restore)


def revert(trial: Trial) -> None:
    """Return to the stored configuration. A failed step stops no other."""
    _save(trial, deadline=0)
    # After NetworkManager's own rollback, guests' ports may have lost their VLANs.
    restart = not manager.destroy_checkpoint(trial.checkpoint)
    _remove_runtime_files(trial.change)
    _delete_copies(trial.change.old.stored.files)
    steps = list(_list_steps(trial.change.new, trial.change.old, restart=restart))
    steps += [partial(_restore_mtus, trial), _connect_guests]
    for step in steps:
        try:
            step()
        except SlipwayError as error:
            warn(f"the previous configuration may be incomplete until the next boot: {error}")
    PATH.unlink()
    report_note("reverted the network change")


def _delete_copies(files: Mapping[str, str]) -> None:
    """NetworkManager's rollback stores each hidden profile once more, as ID-UUID."""
    for uuid in filter(None, (parse_keyfile(text).get(UUID) for text in files.values())):
        for path in PROFILES.iterdir():
            if path.name.endswith(f"-{uuid}.nmconnection") and path.name not in files:
                path.unlink()


def _list_steps(old: Side, new: Side, *, restart: bool = False) -> Iterator[Callable[[], None]]:
    for name in reversed(old.changed):
        if name not in new.changed:
            yield partial(
                manager.deactivate, parse_keyfile(old.stored.files[old.changed[name]])[UUID]
            )
    yield manager.reload_profiles
    if old.stored.ovs != new.stored.ovs:
        yield partial(try_settings, old.stored.ovs, new.stored.ovs)
    for name, file in new.changed.items():
        yield partial(_activate, name, parse_keyfile(new.stored.files[file]), restart)


def _activate(name: str, profile: Keyfile, restart: bool) -> None:
    if profile[TYPE] != "ethernet" or name in query.read_nics():
        manager.activate(name, profile[UUID], restart=restart)


def _restore_mtus(trial: Trial) -> None:
    links = read_links()
    for name in {**trial.change.old.changed, **trial.change.new.changed}:
        if name in links and (mtu := trial.mtus.get(name, links[name].mtu)) != links[name].mtu:
            run_plan([command("ip", "link", "set", "dev", name, "mtu", str(mtu))])


def _connect_guests() -> None:
    try:
        reconcile_ports()
    except SlipwayError:
        # The node's service tries again, and reports what stays disconnected.
        request_run("ports")


def _list_runtime_files(change: NetworkChange) -> Iterator[tuple[Path, str]]:
    """Yield the new profiles, and without a text the links that hide the removed ones."""
    for name, file in {**change.old.changed, **change.new.changed}.items():
        text = change.new.stored.files[file] if name in change.new.changed else ""
        uuid = parse_keyfile(text or change.old.stored.files[file])[UUID]
        yield RUNTIME_PROFILES / f"{uuid}.{'nmconnection' if text else 'nmmeta'}", text


def _remove_runtime_files(change: NetworkChange) -> None:
    for path, _ in _list_runtime_files(change):
        path.unlink(missing_ok=True)


def _save(trial: Trial, **values: object) -> Trial:
    trial = trial.model_copy(update=values)
    # Profiles may contain the secrets of 802.1X.
    write_atomically(PATH, trial.model_dump_json(by_alias=True))
    return trial


def _schedule_expiry(seconds: int) -> None:
    schedule_command(
        f"slipway-network-revert-{time.monotonic_ns()}", seconds, "node network expire"
    )
