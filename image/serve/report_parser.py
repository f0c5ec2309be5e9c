"""Parse the progress reports that an installer, its webhook or an agent posts.

The three formats are distinguished by their fields. docs/interfaces.md describes them.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from agent.core.errors import SlipwayError
from image.serve.states import Report

# The overall progress in percent at each of these installer messages. While the image is unpacked,
# the progress follows the bytes written.
MILESTONES = {
    "plan made": 5,
    "disks ready": 10,
    "image unpacked": 60,
    "installed": 70,
}
# The installer messages that are inputs for the state table.
MESSAGE_REPORTS: dict[str, Report] = {
    "plan made": "planned",
    "disks ready": "erased",
    "image unpacked": "erased",
    "installed": "installed",
}
UNPACKING = (10, 60)
# The step that encloses every change to a disk.
INSTALLATION = ["installation"]
INSTALLED = 70
WEBHOOK = {"start": "the installation started", "success": "installed", "failure": ""}


class InvalidReportError(SlipwayError):
    """A posted report has none of the known formats."""


@dataclass(frozen=True)
class MachineReport:
    """One parsed report from a machine.

    Attributes:
        text: The entry for its history; empty for a mere progress update.
        step, percent: Its progress.
        report: The input for the state table, if any.
        started: Whether the installer has started to write to the disks.
        log: The machine's log.
        identity: The machine's identity, including the newly installed node.
    """

    text: str = ""
    step: str = ""
    percent: int = 0
    report: Report | None = None
    started: bool = False
    log: str = ""
    identity: Mapping[str, Any] | None = None


def parse_report(document: object) -> MachineReport:
    """Parse one report. Raises InvalidReportError."""
    if not isinstance(document, dict):
        raise InvalidReportError("a report is a JSON object")
    if "phase" in document:
        return _event(document)
    if "stage" in document:
        return _agent(document)
    if _text(document.get("event")) in WEBHOOK:
        return _webhook(document)
    raise InvalidReportError("a report has a field event, phase or stage")


def _webhook(document: Mapping[str, Any]) -> MachineReport:
    if document["event"] == "start":
        return MachineReport(WEBHOOK["start"], "start", 1, started=True)
    if document["event"] == "success":
        machine = document.get("machine")
        return MachineReport(
            WEBHOOK["success"],
            "restart",
            INSTALLED,
            "installed",
            started=True,
            identity=machine if isinstance(machine, dict) else None,
        )
    error = document.get("error")
    parts = error if isinstance(error, dict) else {}
    words = [str(parts[name]) for name in ("where", "message", "hint") if parts.get(name)]
    reason = ": ".join(words) or "the installer gave no reason"
    return MachineReport(reason, "", 0, "failed", started=True, log=_text(document.get("log")))


def _event(document: Mapping[str, Any]) -> MachineReport:
    """One event of the installer's own stream."""
    path = document.get("path")
    step = _text(path[-1]) if isinstance(path, list) and path else ""
    text = _text(document.get("text"))
    match document.get("phase"):
        case "message":
            return MachineReport(text, step, MILESTONES.get(text, 0), MESSAGE_REPORTS.get(text))
        case "failure":
            return MachineReport(text, step, report="failed")
        case "progress":
            return MachineReport("", step, _unpacked(document))
        case "start" | "finish":
            return MachineReport("", step, started=path == INSTALLATION)
    raise InvalidReportError("phase is start, progress, finish, message or failure")


def _unpacked(document: Mapping[str, Any]) -> int:
    done, total = document.get("done_bytes"), document.get("total_bytes")
    if not isinstance(done, int) or not isinstance(total, int) or not 0 <= done <= total != 0:
        return 0
    low, high = UNPACKING
    return low + (high - low) * done // total


def _agent(document: Mapping[str, Any]) -> MachineReport:
    """The status of a node's agent."""
    steps = document.get("steps")
    states = [
        step.get("state")
        for step in (steps.values() if isinstance(steps, dict) else ())
        if isinstance(step, dict)
    ]
    done = INSTALLED + (100 - INSTALLED) * states.count("done") // max(len(states), 1)
    unmet = document.get("unmet")
    reason = "; ".join(_text(item) for item in unmet) if isinstance(unmet, list) else ""
    match document.get("stage"):
        case "ready":
            return MachineReport("ready", "ready", 100, "ready")
        case "failed" | "waiting for operator":
            return MachineReport(reason or _text(document["stage"]), "agent", done, "agent-failed")
        case "converging" | "retrying" | "not started":
            return MachineReport("", f"agent: {reason}" if reason else "agent", min(done, 99))
    raise InvalidReportError("stage is none of the agent's")


def _text(value: object) -> str:
    return value if isinstance(value, str) else ""
