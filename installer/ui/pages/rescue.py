"""The rescue page: the installed systems and their repair actions."""

from __future__ import annotations

from collections.abc import Iterator

from installer.rescue.plan import InstalledSystem
from installer.session.protocol import RebootOrPowerOff, RescueCommand, ReturnToSettings
from installer.ui.i18n import _
from installer.ui.page import (
    Button,
    Field,
    FrontEndOnlyAction,
    GoToPage,
    Page,
    SetFrontEndOnlyValue,
    TextField,
)
from installer.ui.view import PageContext


def rescue_page(view: PageContext) -> Page:
    return Page(
        "rescue",
        _("Rescue mode"),
        help=_(
            "Rescue mode scans LVM, software RAID, ZFS, Btrfs and plain partitions for installed "
            "systems. You can mount one system at a time, with all its file systems. Its shell "
            "runs as root in the installed system. Type exit to return here."
        ),
        lines=tuple(_describe_state(view)),
        fields=tuple(_fields(view)),
    )


def _describe_state(view: PageContext) -> Iterator[str]:
    if view.state.busy:
        yield view.state.busy
    reply = view.replies.get("rescue")
    if reply and reply.error:
        yield reply.error
    elif reply and reply.result.get("said"):
        yield str(reply.result["said"])
    if view.state.locked:
        devices = ", ".join(view.state.locked)
        yield _("These encrypted devices are locked: {devices}").format(devices=devices)
    elif view.state.found and not view.state.systems:
        yield _("No installed system was found.")


def _fields(view: PageContext) -> Iterator[Field]:
    mounted = next((x for x in view.state.systems if x.place), None)
    if mounted:
        yield from _mounted(view, mounted)
    else:
        yield Button("find", _("Scan for installed systems"), (RescueCommand(action="find"),))
        if view.state.locked:
            yield from _unlock_fields(view)
        for number, system in enumerate(view.state.systems):
            label = _("Mount {name} on {device} ({storage})").format(
                name=system.name, device=system.device, storage=system.storage
            )
            yield Button(f"mount-{number}", label, (RescueCommand(action="mount", system=number),))
    yield Button(
        "choose", _("Leave rescue mode and install"), (ReturnToSettings(), GoToPage("hardware"))
    )
    yield Button("reboot", _("Reboot"), (RebootOrPowerOff(mode="reboot"),))


def _unlock_fields(view: PageContext) -> Iterator[Field]:
    typed = view.memory.get("unlock-key", "")
    yield TextField(
        "unlock-key",
        _("Recovery key"),
        typed,
        lambda text: (SetFrontEndOnlyValue("unlock-key", text),),
        secret=True,
        normal=str,
    )
    command = RescueCommand.model_validate({"action": "find", "password": typed})
    yield Button("unlock", _("Unlock and scan"), (command, SetFrontEndOnlyValue("unlock-key", "")))


def _mounted(view: PageContext, system: InstalledSystem) -> Iterator[Field]:
    yield Button(
        "shell", _("Shell in {name}").format(name=system.name), (FrontEndOnlyAction("shell"),)
    )
    if system.slipway:
        yield Button("boot", _("Reinstall the boot loader"), (RescueCommand(action="boot-loader"),))
    typed = view.memory.get("new-password", "")
    yield TextField(
        "new-password",
        _("New root password"),
        typed,
        lambda text: (SetFrontEndOnlyValue("new-password", text),),
        secret=True,
        normal=str,
    )
    if typed:
        command = RescueCommand.model_validate({"action": "password", "password": typed})
        yield Button(
            "password", _("Set the password"), (command, SetFrontEndOnlyValue("new-password", ""))
        )
    yield Button(
        "release", _("Unmount {name}").format(name=system.name), (RescueCommand(action="release"),)
    )
