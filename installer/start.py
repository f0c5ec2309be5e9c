"""The installer's main flow: install from an answer file, or start an interactive session."""

from __future__ import annotations

from agent.core.errors import SlipwayError
from installer.answers.fetch import BootFromDiskRequested
from installer.answers.load import LoadedAnswer
from installer.answers.schema import Answer
from installer.answers.search import AnswerOffer, find_answer
from installer.core import medium
from installer.core.kernel_cmdline import CMDLINE_PATH
from installer.engine import BackgroundMediumVerifier, Engine, to_user_error
from installer.interactive import run_interactive_session
from installer.inventory.drivers import naming_driverless
from installer.inventory.probe import probe_driverless
from installer.report.events import LOG_PATH, EventReporter
from installer.report_setup import configure_logging, open_report_and_session
from installer.session.preview import make_progress_steps
from installer.session.session import Session

# The boot menu's rescue entry sets this kernel parameter.
RESCUE_PARAMETER = "slipway.rescue"


def run_installer_flow(*, unattended: bool = False) -> int:
    """Install from an answer file, or wait for a user. Return the exit status.

    No disk is changed without an answer. With `unattended`, exit instead of waiting for a user.
    """
    configure_logging(LOG_PATH)
    with open_report_and_session() as (report, session):
        return _run(report, session, unattended)


def _run(report: EventReporter, session: Session, unattended: bool) -> int:
    report.message("started")
    answer: Answer | None = None
    offer: AnswerOffer | None = None
    failure: SlipwayError | None = None
    engine = Engine(report, LOG_PATH, lambda plan: session.update(steps=make_progress_steps(plan)))
    if RESCUE_PARAMETER in CMDLINE_PATH.read_text().split():
        run_interactive_session(session, engine, None, None, rescue=True)
        return 0
    try:
        check = BackgroundMediumVerifier(medium.read_medium_manifest())
        with (
            report.step("look for an answer file"),
            naming_driverless(probe_driverless(), "network"),
        ):
            loaded = find_answer(report.message)
        if isinstance(loaded, LoadedAnswer):
            answer = loaded.answer
            for warning in loaded.warnings:
                report.message(f"warning: {warning}")
            session.update(stage="installing")
            failure = engine.install(answer, check)
            if failure is None:
                session.machine.leave(answer.global_.reboot_mode)
                return 0
        else:
            offer = loaded
            report.message(f"{_explain_waiting(offer)}; no disk was changed")
    except BootFromDiskRequested as reason:
        report.message(f"{reason}: rebooting; no disk was changed")
        session.machine.leave("reboot")
        return 0
    except Exception as error:
        failure = to_user_error(error)
        report.failure(failure)
    if failure and answer and answer.global_.reboot_on_error:
        report.message("rebooting because reboot-on-error is set")
        session.machine.leave("reboot")
        return 1
    if unattended:
        report.message(f"the log is in {LOG_PATH}")
        return 1 if failure else 0
    run_interactive_session(session, engine, answer, failure, offer=offer)
    return 0


def _explain_waiting(offer: AnswerOffer | None) -> str:
    if offer:
        return f"this ISO image was not prepared, so {offer.url} is used only if you confirm it"
    return "no answer file was found"
