"""The menu: shell, log, answer file, rescue mode, reboot and power-off."""

from __future__ import annotations

from collections.abc import Iterator

from installer.session.protocol import ListUsbDrives, ProbeHardware, RebootOrPowerOff, RescueCommand
from installer.ui.i18n import _
from installer.ui.page import Button, Field, FrontEndOnlyAction, GoToPage, Page
from installer.ui.view import PageContext

CLOSE_MENU = GoToPage("")


def menu_page(view: PageContext) -> Page:
    return Page(
        "menu",
        _("Menu"),
        help=_(
            "Type exit in the shell to return to the installer. Rescue mode scans for installed "
            "systems and changes nothing until you mount one."
        ),
        lines=tuple(_ssh_lines(view)),
        fields=tuple(_buttons(view)),
        back=(CLOSE_MENU,),
    )


def _ssh_lines(view: PageContext) -> Iterator[str]:
    access = view.state.access
    leases = view.inventory.leases if view.inventory else ()
    if access:
        where = [lease.address.partition("/")[0] for lease in leases] or [_("(no IP address yet)")]
        for address in where:
            yield f"SSH: {access.user}@{address}  {_('password')}: {access.password}"


def _buttons(view: PageContext) -> Iterator[Field]:
    stage = view.state.stage
    yield Button("shell", _("Shell"), (FrontEndOnlyAction("shell"),))
    yield Button("log", _("Show the log"), (FrontEndOnlyAction("show-log"),))
    yield Button("send", _("Send the log"), (ListUsbDrives(), GoToPage("send-log")))
    if stage in ("choosing", "failed", "installed"):
        yield Button(
            "save", _("Save the settings as an answer file"), (ListUsbDrives(), GoToPage("save"))
        )
    if stage in ("choosing", "failed"):
        yield Button(
            "rescue", _("Rescue an installed system"), (RescueCommand(action="find"), CLOSE_MENU)
        )
        yield Button("probe", _("Rescan the hardware"), (ProbeHardware(), CLOSE_MENU))
    if stage != "installing":
        yield Button("reboot", _("Reboot"), (RebootOrPowerOff(mode="reboot"),))
        yield Button("power-off", _("Power off"), (RebootOrPowerOff(mode="power-off"),))
    yield Button("back", _("Back"), (CLOSE_MENU,))
