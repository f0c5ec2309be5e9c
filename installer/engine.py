"""The engine runs an installation from an answer and reports its progress.

The engine holds all state. With an answer file it runs unattended. Without one, or after a failure,
it waits for users' orders from its session.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.node import stack
from installer.answers.schema import Answer
from installer.answers.search import (
    CARRIER_TIMEOUT_SECONDS,
    read_hardware_and_installed_nodes,
    wait_for_network,
)
from installer.core.medium import INITRD, KERNEL, NODE_IMAGE, TEMPLATE_IMAGE, MediumManifest
from installer.execute import target
from installer.execute.accounts import check_accounts_can_be_created
from installer.execute.executor import TARGET_DIR, PlanExecutor
from installer.first_boot import fetch_first_boot_program
from installer.inventory.model import Inventory
from installer.inventory.probe import read_inventory
from installer.plan.formatting import format_installation_plan
from installer.plan.model import AddUser, InstallationPlan, UnpackImage
from installer.plan.planner import collect_secrets, make_plan
from installer.plan.stack import check_answer_fits_stack
from installer.report.events import (
    FIRST_BOOT_STEP,
    INSTALLATION_STEP,
    LOG_PATH,
    MEDIUM_CHECK_STEP,
    PLANNING_STEP,
    EventReporter,
    ProgressCallback,
)
from installer.report.webhook_payload import build_node_payload, read_live_system_info
from installer.report.webhooks import open_webhooks
from installer.validate import validate_at_current_time

PROGRESS_POLL_SECONDS = 1.0


# The files that every plan reads from the installation medium.
COMMON_MEDIUM_FILES = frozenset({KERNEL, INITRD, NODE_IMAGE, TEMPLATE_IMAGE})


@dataclass
class BackgroundMediumVerifier:
    """Verifies the medium's common files in the background, during the search for an answer.

    Attributes:
        done_bytes: The number of bytes verified so far.
    """

    medium: MediumManifest
    error: SlipwayError | None = None
    done_bytes: int = 0
    thread: threading.Thread = field(init=False)

    def __post_init__(self) -> None:
        self._start_thread(COMMON_MEDIUM_FILES)

    def _start_thread(self, names: Collection[str]) -> None:
        self.thread = threading.Thread(target=self._verify, args=(names,), daemon=True)
        self.thread.start()

    def _verify(self, names: Collection[str]) -> None:
        before = self.done_bytes

        def progress(done: int, _total: int) -> None:
            self.done_bytes = before + done

        try:
            self.medium.verify(progress, names)
        except SlipwayError as error:
            self.error = error
        except OSError as error:
            self.error = SlipwayError(
                "the installation medium cannot be read",
                where=error.filename,
                hint=f"{error.strerror}; no disk was changed",
            )

    def wait(
        self, names: Collection[str] = (), progress: ProgressCallback = lambda _done, _total: None
    ) -> None:
        """Wait until the common files and the files in `names` are verified.

        Raises:
            SlipwayError: A file is damaged or unreadable.
        """
        needed = COMMON_MEDIUM_FILES.union(names)
        total = sum(file.size_bytes for name, file in self.medium.files.items() if name in needed)
        self._wait_for_thread(progress, total)
        if needed != COMMON_MEDIUM_FILES and not self.error:
            self._start_thread(needed - COMMON_MEDIUM_FILES)
            self._wait_for_thread(progress, total)
        if self.error:
            raise self.error

    def _wait_for_thread(self, progress: ProgressCallback, total: int) -> None:
        while self.thread.is_alive():
            progress(self.done_bytes, total)
            self.thread.join(PROGRESS_POLL_SECONDS)


@dataclass
class StartedInstallation:
    """An installation that has started. `reached` is the index of its current action."""

    installation: PlanExecutor
    inventory: Inventory
    reached: int = 0


@dataclass
class Engine:
    """Installs this server. `planned` is called with the plan before it is executed."""

    report: EventReporter
    log: Path
    planned: Callable[[InstallationPlan], None] = lambda _plan: None
    begun: StartedInstallation | None = None

    def install(
        self,
        answer: Answer,
        check: BackgroundMediumVerifier,
        *,
        confirmed: InstallationPlan | None = None,
        resume: bool = False,
    ) -> SlipwayError | None:
        """Plan, verify and execute. Return None on success, or the error after reporting it.

        Nothing is changed before the plan's first action.

        Args:
            confirmed: The plan that the user confirmed. Any other plan is rejected.
            resume: Continue with the action that failed.
        """
        with open_webhooks(
            answer, read_hardware_and_installed_nodes, self.log, self.report
        ) as hooks:
            try:
                with self.report.step(INSTALLATION_STEP):
                    begun = self.begun if resume else None
                    begun = begun or self._prepare(answer, check, confirmed)
                    node = begun.installation.execute(begun.reached)
            except Exception as error:
                failure = to_user_error(error)
                self.report.failure(failure)
                hooks.failed(failure)
                return failure
            self.begun = None
            self.report.message("installed")
            plan, inventory = begun.installation.plan, begun.inventory
            hooks.succeeded(
                lambda: build_node_payload(answer, inventory, plan, node, read_live_system_info())
            )
            return None

    def _prepare(
        self, answer: Answer, check: BackgroundMediumVerifier, confirmed: InstallationPlan | None
    ) -> StartedInstallation:
        """Do all the work that precedes the first action. Raises SlipwayError."""
        self.begun = None
        target.unmount_target(TARGET_DIR)
        if needs_dhcp_leases(answer) or _needs_tang(answer):
            self.report.message("waiting for DHCP")
            wait_for_network()
        elif needs_link_states(answer):
            wait_for_network(CARRIER_TIMEOUT_SECONDS)
        with self.report.step(PLANNING_STEP):
            if on_medium := stack.load_installed():
                check_answer_fits_stack(answer, on_medium)
            inventory = read_inventory()
            plan = make_plan(answer, inventory)
        self._report_plan(plan)
        if confirmed and plan != confirmed:
            raise SlipwayError(
                "the hardware or network has changed since the plan was confirmed",
                hint="No disk was changed. Review the plan and confirm it again.",
            )
        check_accounts_can_be_created(
            action for action in plan.actions if isinstance(action, AddUser)
        )
        check.medium.require(required_medium_files(plan))
        self.report.message("plan made")
        program = self._load_program(answer)
        with self.report.step(MEDIUM_CHECK_STEP) as progress:
            check.wait(required_medium_files(plan), progress)
            check.medium.obtain(required_medium_files(plan))
        # This comes last, so that the clock has had the most time to synchronize.
        for warning in validate_at_current_time(answer):
            if warning not in plan.warnings:
                self.report.message(f"warning: {warning}")
        installation = PlanExecutor(
            plan,
            check.medium,
            collect_secrets(answer),
            self.report,
            self.log,
            first_boot=program,
            reached=self._record_position,
        )
        self.begun = StartedInstallation(installation, inventory)
        return self.begun

    def _report_plan(self, plan: InstallationPlan) -> None:
        for line in format_installation_plan(plan).splitlines():
            logging.getLogger("installer").info("%s", line)
        for warning in plan.warnings:
            self.report.message(f"warning: {warning}")
        self.planned(plan)

    def _record_position(self, number: int) -> None:
        if self.begun:
            self.begun.reached = number

    def _load_program(self, answer: Answer) -> bytes:
        if answer.first_boot is None:
            return b""
        with self.report.step(FIRST_BOOT_STEP):
            return fetch_first_boot_program(answer.first_boot, self.report.message)


def required_medium_files(plan: InstallationPlan) -> tuple[str, ...]:
    """Return the files that the plan reads from the installation medium."""
    images = (action.image for action in plan.actions if isinstance(action, UnpackImage))
    return (KERNEL, INITRD, *images)


def to_user_error(error: Exception) -> SlipwayError:
    """Convert an exception to an error for the user. Log the traceback of an unexpected one."""
    if isinstance(error, SlipwayError):
        return error
    logging.getLogger("installer").error("unexpected error", exc_info=error)
    hint = f"Report this bug and attach the log {LOG_PATH}."
    return SlipwayError(f"internal installer error: {error!r}", hint=hint)


def needs_link_states(answer: Answer) -> bool:
    """Return whether the plan depends on link states, which slow NICs take seconds to report."""
    network = answer.network
    is_defined_link = any(link.name == network.management_interface for link in network.links)
    return not is_defined_link and not isinstance(network.interface, str)


def needs_dhcp_leases(answer: Answer) -> bool:
    """Return whether the plan depends on a DHCP lease."""
    return answer.network.source != "from-answer" or not isinstance(answer.global_.fqdn, str)


def _needs_tang(answer: Answer) -> bool:
    return bool(answer.disk_setup.encryption and answer.disk_setup.encryption.tang)
