"""The last page before any disk is written: the plan, the erased disks and the confirmation."""

from __future__ import annotations

from collections.abc import Iterator

from installer.answers.problems import format_key_path
from installer.session.protocol import CONFIRMATION_WORD, ListUsbDrives, PlanView, StartInstallation
from installer.ui.i18n import _
from installer.ui.page import (
    Button,
    Field,
    GoToPage,
    Page,
    PreformattedText,
    SetFrontEndOnlyValue,
    TextField,
)
from installer.ui.view import PageContext


def summary_page(view: PageContext) -> Page:
    plan = view.state.plan
    if plan is None:
        lines, warning = tuple(_missing(view)), ""
        blocked = view.state.plan_problem or _("there is no plan yet")
        fields: tuple[Field, ...] = (_save(),)
    else:
        lines, blocked = (), ""
        warning = "\n".join((_("Warning: all data on these disks will be ERASED:"), *plan.erased))
        fields = tuple(_fields(view, plan))
    return Page(
        "summary",
        _("Summary"),
        help=_(
            "This page lists every action of the installation. Nothing has been changed yet. All "
            "data on the listed disks will be erased. To start, type the confirmation word and "
            "select Install now. You can still go back safely."
        ),
        lines=lines,
        warning=warning,
        fields=fields,
        blocked=blocked,
    )


def _fields(view: PageContext, plan: PlanView) -> Iterator[Field]:
    yield PreformattedText("plan", tuple(plan.text.splitlines()), long=True)
    typed = view.memory.get("confirmation", "")
    reply = view.replies.get("start")
    unfinished = typed and not CONFIRMATION_WORD.startswith(typed)
    expected = _('type "{word}"').format(word=CONFIRMATION_WORD)
    yield TextField(
        "confirmation",
        _('Type "{word}" to confirm').format(word=CONFIRMATION_WORD),
        typed,
        lambda text: (SetFrontEndOnlyValue("confirmation", text.strip()),),
        expected if unfinished else (reply.error if reply else ""),
    )
    if typed == CONFIRMATION_WORD:
        start = StartInstallation(confirmation=typed, digest=plan.digest)
        yield Button("start", _("Install now"), (SetFrontEndOnlyValue("confirmation", ""), start))
    yield _save()


def _missing(view: PageContext) -> Iterator[str]:
    if view.state.plan_problem:
        yield view.state.plan_problem
    elif view.state.problems:
        yield _("These settings are missing or invalid:")
        for problem in view.state.problems:
            yield f"{format_key_path(problem.path)}: {problem.message}"
    else:
        yield _("Planning the installation ...")


def _save() -> Button:
    return Button(
        "save", _("Save the settings as an answer file"), (ListUsbDrives(), GoToPage("save"))
    )
