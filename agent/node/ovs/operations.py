"""The operations on this node's Open vSwitch settings."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path

from agent.core.caller import Role
from agent.core.command_plan import Command, command, plan_replace_file
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.lock import file_lock
from agent.core.operation import ChangeRequest, Plan, Request, apply_plan, operation
from agent.core.process import run
from agent.core.progress import warn
from agent.core.template import render
from agent.core.wait import poll_until
from agent.node.ovs import model, query
from agent.node.ovs.checks import check_change
from agent.node.ovs.model import Link, OvsConfig
from agent.node.ovs.plan import find_nics, plan_switch

LOCK = Path("/run/slipway/ovs.lock")
# It names the NICs by their current names, so it is written again at every boot.
DEVICES = Path("/run/NetworkManager/conf.d/50-slipway-ovs.conf")
NIC_WAIT_SECONDS = 20.0
START = command("systemctl", "start", "openvswitch-switch.service")


class ApplyRequest(ChangeRequest):
    """The node's complete settings as TOML, and the name of their file for error messages."""

    text: str
    source: str


@operation("ovs.show", role=Role.VIEWER, changes=False)
def read_settings(_: Request) -> str:
    """Return the node's settings as TOML."""
    return model.format_config(query.read_config())


@operation("ovs.apply", role=Role.ADMINISTRATOR, changes=True)
def apply_settings(request: ApplyRequest) -> Plan:
    """Replace the node's settings, and make Open vSwitch match them."""
    new = model.parse_config(request.text, request.source)
    if not request.text.strip():
        warn(f"{request.source} is empty, which means that the node has no Open vSwitch bridges")
    _require_network_manager()
    with file_lock(LOCK):
        # The database can be read only while it runs.
        plan = apply_plan([] if query.is_running() else [START], dry_run=request.dry_run)
        old, state, links = _read_old_config(), query.read_state(), query.read_links()
        new = _with_macs(new, old.macs | new.macs, links)
        check_change(old, new, state, links)
        commands = _plan_change(old, new, stored=new)
        return plan + apply_plan(commands, dry_run=request.dry_run, undo=True)


def try_settings(old: OvsConfig, new: OvsConfig) -> None:
    """Change Open vSwitch until the next boot, which restores the stored settings."""
    with file_lock(LOCK):
        apply_plan([] if query.is_running() else [START])
        apply_plan(_plan_change(old, new, stored=None if model.PATH.exists() else OvsConfig()))


def _plan_change(old: OvsConfig, new: OvsConfig, stored: OvsConfig | None) -> Iterator[Command]:
    links = query.read_links()
    before, after = (set(find_nics(each, links).values()) for each in (old, new))
    switch = plan_switch(new, query.read_state(), links)
    if stored:
        yield command("systemctl", "add-wants", "multi-user.target", model.UNIT)
        yield plan_replace_file(model.PATH, model.format_config(stored), 0o644)
    yield _plan_devices(new, links)
    yield command("nmcli", "general", "reload", "conf")
    yield from (_plan_managed(name, False) for name in sorted(after - before))
    yield from (replace(each, undo_call=partial(_restore, old)) for each in switch[:1])
    yield from switch[1:]
    yield from (_plan_managed(name, True) for name in sorted(before - after))


@operation("ovs.start", role=Role.ROOT, changes=True)
def start_switch(_: Request) -> None:
    """Apply the stored settings at boot, before NetworkManager starts."""
    with file_lock(LOCK):
        config = query.read_config()

        def has_all_nics(links: Mapping[str, Link]) -> bool:
            return len(find_nics(config, links)) == len(config.nics)

        links = poll_until(has_all_nics, query.read_links, NIC_WAIT_SECONDS)
        for nic in sorted(set(config.nics) - find_nics(config, links).keys()):
            warn(f"the NIC {nic} is missing, so its bridge starts without it")
        # The database keeps the last settings, so any NIC that comes up may connect the node.
        failures = []
        for step in (_plan_devices(config, links), *plan_switch(config, query.read_state(), links)):
            try:
                apply_plan([step])
            except SlipwayError as error:
                failures.append(str(error))
        if failures:
            raise SlipwayError("\n".join(failures))


def _restore(old: OvsConfig) -> None:
    """Undo the transaction, which is planned anew because it may or may not have happened."""
    try:
        apply_plan(plan_switch(old, query.read_state(), query.read_links()))
    except SlipwayError as error:
        warn(f"the previous settings may not be in effect until the next boot: {error}")


def _require_network_manager() -> None:
    if run(["systemctl", "is-active", "NetworkManager.service"], check=False).stdout != "active\n":
        raise SlipwayError(
            "NetworkManager is not running, and Slipway's Open vSwitch settings depend on it",
            hint="On an adopted host, configure Open vSwitch with the host's own network tools.",
            code=ErrorCode.UNAVAILABLE,
        )


def _read_old_config() -> OvsConfig:
    try:
        return query.read_config()
    except SlipwayError as error:
        warn(f"the stored settings cannot be read, and are replaced: {error}")
        return OvsConfig()


def _with_macs(config: OvsConfig, known: dict[str, str], links: Mapping[str, Link]) -> OvsConfig:
    """Record the MAC address of each new NIC, and forget those of removed NICs."""
    macs = {name: link.mac for name, link in links.items()} | known
    return config.model_copy(update={"macs": {x: macs[x] for x in config.nics if x in macs}})


def _plan_devices(config: OvsConfig, links: Mapping[str, Link]) -> Command:
    nics = sorted(find_nics(config, links).values())
    template = "agent/run/NetworkManager/conf.d/50-slipway-ovs.conf"
    text = render(template, nics=nics, own=config.internal_interfaces)
    return plan_replace_file(DEVICES, text, 0o644)


def _plan_managed(nic: str, is_managed: bool) -> Command:
    """NetworkManager applies its configuration files only to interfaces that appear later."""
    argv = ("nmcli", "device", "set", nic, "managed")
    words = ("yes", "no") if is_managed else ("no", "yes")
    return command(*argv, words[0], undo=(*argv, words[1]))
