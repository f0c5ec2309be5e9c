"""The first page: the detected hardware, and warnings about running a hypervisor on it."""

from __future__ import annotations

from collections.abc import Iterator

from agent.network.node.planning.hardware import NetworkInterface
from installer.inventory.model import Inventory
from installer.plan.disk_checks import find_unusable_reason
from installer.session.protocol import LoadOfferedAnswer, SetLanguage
from installer.ui.i18n import LANGUAGES, _
from installer.ui.page import Button, Field, GoToPage, Option, Page, PreformattedText, SingleChoice
from installer.ui.view import PageContext

# With less RAM, the node itself leaves none for guests.
RECOMMENDED_RAM_MIB = 2000


def hardware_page(view: PageContext) -> Page:
    language = SingleChoice(
        "language",
        _("Language"),
        view.state.language,
        tuple(Option(code, name) for code, name in LANGUAGES.items()),
        lambda value: (SetLanguage.model_validate({"language": value}),),
    )
    overview = PreformattedText("machine", tuple(_describe_hardware(view.inventory)))
    warnings = PreformattedText("warnings", tuple(_warnings(view.inventory)))
    lines = [_("This server will become a node. No disk is modified until you confirm.")]
    fields: list[Field] = [language, overview, *([warnings] if warnings.lines else [])]
    if offer := view.state.offer:
        lines.append(_("The network offers an answer file ({source}): {url}").format(**dict(offer)))
        effects = (LoadOfferedAnswer(), GoToPage("summary"))
        fields.insert(1, Button("offer", _("Load its settings and review the plan"), effects))
    return Page(
        "hardware",
        _("Hardware"),
        help=_(
            "Slipway installs Debian with KVM, LXC and the cluster software on this server. No "
            "disk is modified until you confirm on the last page. Use the arrow keys or Tab to "
            "move, Enter to select, and F8 or Esc to go back. F10 opens the menu, which offers a "
            "shell, rescue mode and the answer file. All screens, serial consoles and SSH sessions "
            "show the same settings and can be used at the same time."
        ),
        lines=tuple(lines),
        fields=tuple(fields),
        blocked="" if view.inventory else _("hardware detection is still running"),
    )


def _describe_hardware(inventory: Inventory | None) -> Iterator[str]:
    if inventory is None:
        return
    dmi = inventory.dmi
    model = " ".join(filter(None, (dmi.get("sys_vendor", ""), dmi.get("product_name", ""))))
    secure = {True: _("on"), False: _("off"), None: _("not available")}
    rows = [
        (_("Model"), model or _("unknown")),
        (_("CPU"), f"{inventory.cpu_model}, {inventory.cpu_threads} {_('threads')}"),
        (_("Virtualization"), _("yes") if inventory.cpu_virtualization else _("NO")),
        (_("RAM"), f"{inventory.memory_mib} MiB"),
        (_("Firmware"), inventory.firmware.mode.upper()),
        ("Secure Boot", secure[inventory.firmware.secure_boot]),
        (_("Disks"), _disks(inventory)),
    ]
    rows += [(_("Network"), _nic(nic)) for nic in inventory.interfaces]
    width = max(len(label) for label, _words in rows)
    yield from (f"{label:{width}}  {words}" for label, words in rows)


def _disks(inventory: Inventory) -> str:
    usable = sum(
        not find_unusable_reason(disk, machine=inventory.disks) for disk in inventory.disks
    )
    return _("{usable} of {all} can be used").format(usable=usable, all=len(inventory.disks))


def _nic(nic: NetworkInterface) -> str:
    return f"{nic.name}  {nic.mac}  {format_link_state(nic)}"


def format_link_state(nic: NetworkInterface) -> str:
    """Describe a NIC's link state and speed."""
    if nic.link_up is None:
        return _("link unknown")
    speed = f", {nic.speed_mbit} Mbit/s" if nic.link_up and nic.speed_mbit else ""
    return (_("link up") if nic.link_up else _("link DOWN")) + speed


def _warnings(inventory: Inventory | None) -> Iterator[str]:
    if inventory is None:
        return
    if not inventory.cpu_virtualization:
        yield _("! Hardware virtualization is not available. VMs will be slow.")
        yield _("  Enable VT-x, AMD-V or SVM in the firmware setup.")
    if inventory.memory_mib < RECOMMENDED_RAM_MIB:
        yield _("! This server has too little RAM to run guests.")
    for device in inventory.driverless:
        yield _("! No driver for {device}").format(device=device)
    if not any(nic.link_up for nic in inventory.interfaces):
        yield _("! No network link is up. Check the cables and switches.")
    if all(find_unusable_reason(disk, machine=inventory.disks) for disk in inventory.disks):
        yield _("! No disk can be used. The next page shows why.")
