"""The installer's main flow: install from an answer file, or start an interactive session."""

from __future__ import annotations

from agent.core.errors import SlipwayError
from installer.answers.fetch import StartFromDisk
from installer.answers.schema import Answer
from installer.answers.sources import find_answer
from installer.attended import attend
from installer.core import medium
from installer.core.command_line import COMMAND_LINE
from installer.engine import Engine, MediumCheck, explained
from installer.report.events import LOG, Report
from installer.reporting import reporting, start_log
from installer.session.outlook import steps_of
from installer.session.session import Session

# The boot menu's rescue entry sets this kernel parameter.
RESCUE = "slipway.rescue"


def run(*, unattended: bool = False) -> int:
    """Install from an answer file, or wait for a user. Return the exit status.

    No disk is changed without an answer. With `unattended`, exit instead of waiting for a user.
    """
    start_log(LOG)
    with reporting() as (report, session):
        return _run(report, session, unattended)


def _run(report: Report, session: Session, unattended: bool) -> int:
    report.message("started")
    answer: Answer | None = None
    failure: SlipwayError | None = None
    engine = Engine(report, LOG, lambda plan: session.update(steps=steps_of(plan)))
    if RESCUE in COMMAND_LINE.read_text().split():
        attend(session, engine, None, None, rescue=True)
        return 0
    try:
        check = MediumCheck(medium.load())
        with report.step("look for an answer file"):
            loaded = find_answer(report.message)
        if loaded:
            answer = loaded.answer
            for warning in loaded.warnings:
                report.message(f"warning: {warning}")
            session.update(stage="installing")
            failure = engine.install(answer, check)
            if failure is None:
                session.machine.leave(answer.global_.reboot_mode)
                return 0
        else:
            report.message("no answer file was found; no disk was changed")
    except StartFromDisk as reason:
        report.message(f"{reason}: rebooting; no disk was changed")
        session.machine.leave("reboot")
        return 0
    except Exception as error:
        failure = explained(error)
        report.failure(failure)
    if failure and answer and answer.global_.reboot_on_error:
        report.message("rebooting because reboot-on-error is set")
        session.machine.leave("reboot")
        return 1
    if unattended:
        report.message(f"the log is in {LOG}")
        return 1 if failure else 0
    attend(session, engine, answer, failure)
    return 0
