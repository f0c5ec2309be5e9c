"""Texts in a CIB, which Pacemaker's own program reads and writes in a file."""

from __future__ import annotations

import pytest

from agent.cluster.pacemaker.cib import (
    Cib,
    limit_scheduler_inputs,
    read_properties,
)
from agent.core import process
from agent.core.errors import CommandFailed
from tests.unit.agent.cluster.pacemaker.cib_file import cib

__all__ = ["cib"]


def test_a_text_is_created_once_and_deleted_as_it_was_seen(cib: Cib) -> None:
    strange = """a<b & "c" 'd'"""
    assert cib.create("token-1", strange)
    assert not cib.create("token-1", "other")
    assert cib.texts() == {"token-1": strange}
    cib.replace("token-1", "new")
    cib.replace("token-2", "more")
    cib.delete("token-1", strange)
    assert cib.texts() == {"token-1": "new", "token-2": "more"}
    cib.delete("token-1", "new")
    cib.delete("token-1")
    assert cib.texts() == {"token-2": "more"}


def test_a_cib_that_cannot_be_reached(cib: Cib, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(process.ENVIRONMENT, "CIB_file", "/nothing/here")
    with pytest.raises(CommandFailed):
        cib.texts()
    with pytest.raises(CommandFailed):
        cib.replace("a", "b")
    monkeypatch.setitem(process.ENVIRONMENT, "CIB_file", __file__)
    with pytest.raises(CommandFailed):
        cib.delete("a")


@pytest.mark.parametrize("text", ["", "a&b", "<a>", "one\ntwo\t", "'", """it's "so" """, "ü😀"])
def test_conditional_writes_compare_any_text(cib: Cib, text: str) -> None:
    assert not cib.compare_and_swap("a", text, "new")
    assert cib.compare_and_swap("a", None, text)
    assert not cib.compare_and_swap("a", None, "new")
    assert not cib.compare_and_swap("a", text + "x", "new")
    cib.delete("a", text + "x")
    assert cib.texts() == {"a": text}
    assert cib.compare_and_swap("a", text, text * 2)
    cib.delete("a", text * 2)
    assert cib.texts() == {}


def test_scheduler_inputs_are_limited_unless_the_administrator_has_chosen(cib: Cib) -> None:
    process.run(["crm_attribute", "--name", "pe-warn-series-max", "--update", "9000"])
    limit_scheduler_inputs()
    assert read_properties() == {
        "cluster-ipc-limit": "20000",
        "transition-delay": "10ms",
        "pe-input-series-max": "400",
        "pe-warn-series-max": "9000",
        "pe-error-series-max": "200",
    }
