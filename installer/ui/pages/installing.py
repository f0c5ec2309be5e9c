"""The progress page: a progress bar, the current step, and the durations of finished steps."""

from __future__ import annotations

from installer.report.text_listeners import format_step
from installer.ui.i18n import _
from installer.ui.page import FrontEndOnlyAction, Page, PreformattedText, ProgressBar
from installer.ui.view import PageContext

# The rows needed around the step list: title, bar, current step and key hints.
RESERVED_ROWS = 11


def installing_page(view: PageContext) -> Page:
    progress, rows = view.progress, max(4, view.height - RESERVED_ROWS)
    finished = [
        f"{stage.seconds:7.1f} s  {format_step(stage.text)}"
        + ("" if stage.success else f"  {_('FAILED')}")
        for stage in progress.stages[-rows:]
    ]
    return Page(
        "installing",
        _("Installing"),
        help=_(
            "The installation continues even if this terminal disconnects. F4 shows or hides the "
            "log. You cannot go back, because the disks are being written."
        ),
        lines=(format_step(progress.current) or _("preparing"),),
        fields=(
            ProgressBar("bar", progress.done(view.state.steps)),
            PreformattedText("stages", tuple(finished)),
        ),
        next=(FrontEndOnlyAction("show-log"),),
        next_label=_("Log"),
    )
