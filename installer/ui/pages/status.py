"""The status pages: starting, installed, failed and shutting down."""

from __future__ import annotations

from collections.abc import Iterator

from installer.report.events import LOG_PATH
from installer.session.protocol import (
    InstallationFailure,
    RebootOrPowerOff,
    RetryInstallation,
    ReturnToSettings,
)
from installer.ui.i18n import _
from installer.ui.page import Button, Field, FrontEndOnlyAction, GoToPage, Page, PreformattedText
from installer.ui.view import PageContext


def answer_search_page(view: PageContext) -> Page:
    return Page(
        "looking",
        _("Starting"),
        help=_(
            "The installer is searching for an answer file. If it finds none, it prompts you for "
            "the settings."
        ),
        lines=(_("Searching for an answer file ..."),),
        fields=(PreformattedText("log", view.progress.log[-10:]),),
    )


def installed_page(view: PageContext) -> Page:
    seconds = sum(stage.seconds for stage in view.progress.stages)
    lines = [_("The node was installed in {seconds:.0f} seconds.").format(seconds=seconds)]
    if view.state.address:
        lines.append(_("After the reboot, open the web UI and log in as root:"))
        lines.append(view.state.address)
    lines.append(_("Remove the installation medium, or put the disk first in the boot order."))
    return Page(
        "installed",
        _("Installation complete"),
        help=_(
            "After the reboot, the node completes its setup. Its console shows when it is ready."
        ),
        lines=tuple(lines),
        fields=(
            Button("reboot", _("Reboot"), (RebootOrPowerOff(mode="reboot"),)),
            Button("power-off", _("Power off"), (RebootOrPowerOff(mode="power-off"),)),
            Button("save", _("Save the settings as an answer file"), (GoToPage("save"),)),
        ),
    )


def shutdown_page(view: PageContext) -> Page:
    return Page(
        "leaving",
        _("Shutting down"),
        help=_("The server is rebooting or powering off."),
        lines=(_("The server is rebooting or powering off ..."),),
    )


def failure_page(view: PageContext) -> Page:
    failure = view.state.failure or InstallationFailure(message=_("unknown"))
    return Page(
        "failed",
        _("Installation failed"),
        help=_(
            "The installation stopped at the step shown. Retrying continues with that step. "
            "Starting over erases the disks again. Changing the settings returns to the first page "
            "and keeps your entries."
        ),
        lines=tuple(_describe_failure(failure)),
        fields=tuple(_failure_buttons(failure)),
    )


def _describe_failure(failure: InstallationFailure) -> Iterator[str]:
    yield _("Error: {text}").format(text=failure.message)
    if failure.step:
        yield _("Step: {text}").format(text=failure.step)
    if failure.where:
        yield _("Location: {text}").format(text=failure.where)
    if failure.hint:
        yield _("Hint: {text}").format(text=failure.hint)
    yield _("Log file: {path}").format(path=LOG_PATH)


def _failure_buttons(failure: InstallationFailure) -> Iterator[Field]:
    if failure.retry:
        yield Button("retry", _("Retry the failed step"), (RetryInstallation(),))
        yield Button("over", _("Start over"), (RetryInstallation(begin="beginning"),))
    yield Button("choose", _("Change the settings"), (ReturnToSettings(), GoToPage("hardware")))
    yield Button("log", _("Show the log"), (FrontEndOnlyAction("show-log"),))
    yield Button("send", _("Send the log"), (GoToPage("send-log"),))
    yield Button("shell", _("Shell"), (FrontEndOnlyAction("shell"),))
    yield Button("reboot", _("Reboot"), (RebootOrPowerOff(mode="reboot"),))
