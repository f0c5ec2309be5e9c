"""The last page before any disk is written: the plan, the erased disks and the confirmation."""

from __future__ import annotations

from collections.abc import Iterator

from installer.answers.problems import key_text
from installer.session.protocol import CONFIRMATION, PlanView, Start, Sticks
from installer.ui.page import Button, Drawing, Field, Go, Page, Remember, Text
from installer.ui.text import _
from installer.ui.view import View


def summary_page(view: View) -> Page:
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


def _fields(view: View, plan: PlanView) -> Iterator[Field]:
    yield Drawing("plan", tuple(plan.text.splitlines()), long=True)
    typed = view.memory.get("confirmation", "")
    reply = view.replies.get("start")
    unfinished = typed and not CONFIRMATION.startswith(typed)
    expected = _('type "{word}"').format(word=CONFIRMATION)
    yield Text(
        "confirmation",
        _('Type "{word}" to confirm').format(word=CONFIRMATION),
        typed,
        lambda text: (Remember("confirmation", text.strip()),),
        expected if unfinished else (reply.error if reply else ""),
    )
    if typed == CONFIRMATION:
        start = Start(confirmation=typed, digest=plan.digest)
        yield Button("start", _("Install now"), (Remember("confirmation", ""), start))
    yield _save()


def _missing(view: View) -> Iterator[str]:
    if view.state.plan_problem:
        yield view.state.plan_problem
    elif view.state.problems:
        yield _("These settings are missing or invalid:")
        for problem in view.state.problems:
            yield f"{key_text(problem.path)}: {problem.message}"
    else:
        yield _("Planning the installation ...")


def _save() -> Button:
    return Button("save", _("Save the settings as an answer file"), (Sticks(), Go("save")))
