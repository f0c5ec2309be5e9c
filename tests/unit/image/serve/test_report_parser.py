"""What the reports of installers, webhooks and agents mean for a machine."""

from __future__ import annotations

import json
from typing import Any

import pytest

from image.serve.report_parser import InvalidReportError, parse_report
from image.serve.reports import MAXIMUM_DOCUMENTS, parse_reports
from tests.serve.simulated import event

STEPS = {"a": {"state": "done"}, "b": {"state": "pending"}, "c": "no step"}


@pytest.mark.parametrize(
    ("document", "report", "percent", "words"),
    [
        ({"event": "start"}, None, 1, "started"),
        ({"event": "success"}, "installed", 70, "installed"),
        ({"event": "failure", "error": None}, "failed", 0, "gave no reason"),
        (
            {"event": "failure", "error": {"hint": "c", "where": "a", "message": "b"}},
            "failed",
            0,
            "a: b: c",
        ),
        (event("message", text="installed"), "installed", 70, "installed"),
        (event("message", text="waiting for DHCP"), None, 0, "waiting for DHCP"),
        (event("failure", text="no disk"), "failed", 0, "no disk"),
        (event("progress", done_bytes=1, total_bytes=4), None, 22, ""),
        (event("progress", done_bytes=5, total_bytes=4), None, 0, ""),
        (event("progress", done_bytes=0, total_bytes=0), None, 0, ""),
        ({"stage": "ready", "steps": STEPS}, "ready", 100, "ready"),
        ({"stage": "converging", "steps": STEPS}, None, 85, ""),
        ({"stage": "retrying", "steps": {"a": {"state": "done"}}}, None, 99, ""),
        ({"stage": "not started", "steps": None}, None, 70, ""),
        ({"stage": "failed", "unmet": ["no time", "no pool"]}, "agent-failed", 70, "no time; no p"),
        ({"stage": "waiting for operator"}, "agent-failed", 70, "waiting for operator"),
    ],
)
def test_what_it_means(document: Any, report: str | None, percent: int, words: str) -> None:
    news = parse_report(document)
    assert (news.report, news.percent) == (report, percent)
    assert words in news.text


def test_the_answer_is_spent_once_disks_may_change() -> None:
    """Then the same machine gets no second one for its token."""
    started = [
        parse_report(document).started
        for document in (
            event("start") | {"path": ["installation", "look at the machine"]},
            event("message", text="plan made"),
            event("start"),
            {"event": "start"},
            {"event": "failure"},
        )
    ]
    assert started == [False, False, True, True, True]


@pytest.mark.parametrize("document", [[], "x", {}, {"event": "x"}, {"phase": "x"}, {"stage": "x"}])
def test_what_no_machine_posts(document: object) -> None:
    with pytest.raises(InvalidReportError):
        parse_report(document)


def test_a_post_has_one_document_or_one_a_line() -> None:
    line = json.dumps(event("message", text="one"))
    assert [news.text for news in parse_reports(f"{line}\n\n{line}\n".encode())] == ["one", "one"]
    assert len(parse_reports("\n".join([line] * MAXIMUM_DOCUMENTS).encode())) == MAXIMUM_DOCUMENTS
    for body in (b"", b"\n", b"\xff", b"[" * 100_000, f"{line}\nx".encode()):
        with pytest.raises(InvalidReportError):
            parse_reports(body)
    with pytest.raises(InvalidReportError, match="1 to 1000"):
        parse_reports("\n".join([line] * (MAXIMUM_DOCUMENTS + 1)).encode())


def test_the_step_at_which_an_agent_fails_is_its_own() -> None:
    assert parse_report({"stage": "failed"}).step == "agent"
