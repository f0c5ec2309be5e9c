"""The interactive phase: the engine executes users' orders until a reboot or power-off."""

from __future__ import annotations

import logging
from collections.abc import Callable

from agent.core.errors import SlipwayError
from installer.answers.schema import Answer
from installer.answers.search import AnswerOffer
from installer.core import medium
from installer.engine import BackgroundMediumVerifier, Engine, to_user_error
from installer.plan.formatting import format_action
from installer.plan.model import InstallationPlan
from installer.session.draft import draft_from_answer
from installer.session.protocol import (
    InstallationFailure,
    LoadOfferedAnswer,
    OfferedAnswer,
    RebootOrPowerOff,
    RetryInstallation,
    StartInstallation,
)
from installer.session.session import Session

log = logging.getLogger("installer")


def run_interactive_session(
    session: Session,
    engine: Engine,
    answer: Answer | None,
    failure: SlipwayError | None,
    *,
    rescue: bool = False,
    offer: AnswerOffer | None = None,
) -> None:
    """Run the interactive session until a user reboots or powers off the server.

    Args:
        answer: The answer of a preceding unattended installation, if any.
        failure: Why that installation failed.
        rescue: Start in rescue mode.
        offer: An answer server whose settings a user may load.
    """
    _prepare(session)
    if answer:
        session.draft = draft_from_answer(answer)
    if offer:
        session.update(offer=OfferedAnswer(source=offer.source, url=offer.url))
    if failure:
        session.update(attended=True)
        session.fail(describe_failure(failure, engine))
    elif rescue:
        session.update(attended=True, stage="rescue")
    else:
        session.choose()
    session.watch()
    SessionRequestExecutor(session, engine, answer, offer).serve()


def _prepare(session: Session) -> None:
    """Prepare the live system for users. A failing step does not prevent the others."""
    steps: tuple[Callable[[], object], ...] = (
        session.machine.keep_consoles_quiet,
        session.probe,
        lambda: session.update(access=session.machine.open_ssh()),
    )
    for step in steps:
        try:
            step()
        except (SlipwayError, OSError) as error:
            log.warning("%s", error)


class SessionRequestExecutor:
    """Executes the session's orders one at a time."""

    def __init__(
        self, session: Session, engine: Engine, answer: Answer | None, offer: AnswerOffer | None
    ) -> None:
        self._session = session
        self._engine = engine
        self._answer = answer
        self._offer = offer
        self._plan: InstallationPlan | None = None

    def serve(self) -> None:
        """Execute orders until a user requests a reboot or power-off."""
        while not isinstance(order := self._session.orders.get(), RebootOrPowerOff):
            try:
                if isinstance(order, LoadOfferedAnswer):
                    self._load_offer()
                elif failure := self._install(order):
                    self._session.fail(describe_failure(failure, self._engine))
                else:
                    self._session.update(stage="installed", address=self._address())
            except Exception as error:
                failure = to_user_error(error)
                self._engine.report.failure(failure)
                self._session.fail(describe_failure(failure, self._engine))
        self._engine.report.message(f"the user requested: {order.mode}")
        self._session.machine.leave(order.mode)

    def _load_offer(self) -> None:
        """Replace the draft with the offered settings. Their plan still has to be confirmed."""
        assert self._offer, "the session accepts this order only with an offer"
        loaded = self._offer.load()
        for warning in loaded.warnings:
            self._engine.report.message(f"warning: {warning}")
        self._session.choose(draft_from_answer(loaded.answer))

    def _install(self, order: StartInstallation | RetryInstallation) -> SlipwayError | None:
        if isinstance(order, StartInstallation):
            self._answer, self._plan = self._session.outlook.answer, self._session.outlook.plan
        if self._answer is None:
            raise SlipwayError(
                "there are no settings to install with", hint='Select "Change the settings".'
            )
        return self._engine.install(
            self._answer,
            BackgroundMediumVerifier(medium.read_medium_manifest()),
            confirmed=self._plan,
            resume=isinstance(order, RetryInstallation) and order.begin == "failed",
        )

    def _address(self) -> str:
        view = self._session.state.plan
        return view.address if view else ""


def describe_failure(error: SlipwayError, engine: Engine) -> InstallationFailure:
    """Convert an error for display by front ends, adding the step that failed."""
    begun = engine.begun
    step = format_action(begun.installation.plan.actions[begun.reached]) if begun else ""
    return InstallationFailure(
        message=error.message,
        where=error.where or "",
        hint=error.hint or "",
        step=step,
        retry=begun is not None,
    )
