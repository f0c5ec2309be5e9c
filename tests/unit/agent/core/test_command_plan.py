"""Planned commands, run for real: what is taken back, and what is never touched."""

from __future__ import annotations

import signal
from dataclasses import replace

import pytest

from agent.core.cancellation import Cancelled, cancellable, catch_cancellation
from agent.core.command_plan import (
    THIS_RUN,
    command,
    delete_tree_argv,
    destructive_command,
    format_plan,
    plan_create_directory,
    plan_create_with_undo,
    plan_replace_file,
    plan_write_file,
    run_plan,
)
from agent.core.errors import CommandFailed
from agent.core.preconditions import PreconditionError, require_absent, require_output
from agent.core.process import run

FAILS = command("false")


def test_a_creation_that_is_cancelled_before_it_returns_is_undone(tmp_path):
    def cancel_afterwards(argv, **options):
        result = run(argv, **options)
        if argv[0] == "mkdir":
            signal.raise_signal(signal.SIGTERM)
        return result

    with pytest.raises(Cancelled), catch_cancellation(), cancellable():
        run_plan([plan_create_directory(tmp_path / "new")], cancel_afterwards)
    assert not (tmp_path / "new").exists()


def test_what_somebody_else_has_done_is_no_failure(tmp_path):
    gone = require_absent("test", "-e", tmp_path / "file", otherwise="it is there")
    remove = replace(command("rm", tmp_path / "file"), reached=gone)
    run_plan([remove])
    (tmp_path / "file").mkdir()
    with pytest.raises(CommandFailed, match="rm"):
        run_plan([remove])


def test_what_was_there_is_not_taken_back(tmp_path):
    """The command fails because there is one already; that one stays."""
    (tmp_path / "web").mkdir()
    (tmp_path / "web/disk").write_text("data")
    with pytest.raises(CommandFailed, match="mkdir"):
        run_plan([plan_create_directory(tmp_path / "web")])
    assert (tmp_path / "web/disk").read_text() == "data"


def test_what_was_made_is_taken_back(tmp_path):
    with pytest.raises(CommandFailed, match="false"):
        run_plan(
            [
                plan_create_directory(tmp_path / "web"),
                command("touch", tmp_path / "web/disk"),
                FAILS,
            ]
        )
    assert list(tmp_path.iterdir()) == []


def test_what_replaces_something_stays_once_that_is_given_up(tmp_path):
    old, new = tmp_path / "old", tmp_path / "new"
    old.touch()
    give_up = replace(
        destructive_command("sh", "-c", 'rm "$1"; false', "sh", old, preconditions=()), final=True
    )
    with pytest.raises(CommandFailed):
        run_plan([plan_create_directory(new), give_up])
    assert new.exists()


def test_a_harmless_undo_follows_a_failure_too(tmp_path):
    """Such a command may have done a part: stopping four of five nodes."""
    with pytest.raises(CommandFailed, match="false"):
        run_plan([command("false", undo=("touch", tmp_path / "started"))])
    assert (tmp_path / "started").exists()


@pytest.mark.parametrize("there", [b"old \xff text", None])
def test_a_file_has_its_old_text_again(tmp_path, there):
    path = tmp_path / "unit"
    if there is not None:
        path.write_bytes(there)
        path.chmod(0o600)
    with pytest.raises(CommandFailed):
        run_plan([plan_write_file(path, "new"), FAILS])
    assert (path.read_bytes() if path.exists() else None) == there
    assert there is None or path.stat().st_mode & 0o777 == 0o600
    run_plan([plan_write_file(path, "new", "0644")])
    assert path.read_text() == "new" and path.stat().st_mode & 0o777 == 0o644


def test_a_replaced_file_gets_its_directory_and_is_restored(tmp_path):
    path = tmp_path / "new/unit"
    run_plan([plan_replace_file(path, "old", 0o600)])
    with pytest.raises(CommandFailed):
        run_plan([plan_replace_file(path, "new"), FAILS])
    assert path.read_text() == "old" and path.stat().st_mode & 0o777 == 0o600


def marked(path):
    """Makes a file that bears the run's mark, and fails after that, as an interrupted tool does."""
    return plan_create_with_undo(
        *("sh", "-c", f'[ -e "$1" ] || echo {THIS_RUN} >"$1"; false', "sh", path),
        undo=delete_tree_argv(path),
        mine=require_output("cat", path, contains=THIS_RUN),
    )


def test_a_half_made_thing_goes_when_it_bears_the_mark(tmp_path):
    with pytest.raises(CommandFailed):
        run_plan([marked(tmp_path / "volume")])
    assert not (tmp_path / "volume").exists()


def test_a_thing_with_another_mark_stays(tmp_path):
    (tmp_path / "volume").write_text("slipway-another-run")
    with pytest.raises(CommandFailed):
        run_plan([marked(tmp_path / "volume")])
    assert (tmp_path / "volume").read_text() == "slipway-another-run"


def test_only_what_was_planned_is_destroyed(tmp_path):
    disk = tmp_path / "disk"
    disk.write_text("serial  one\n")
    removal = destructive_command(
        "rm", disk, preconditions=[require_output("cat", disk, contains="serial one")]
    )
    disk.write_text("serial two")
    with pytest.raises(PreconditionError, match="found: serial two"):
        run_plan([removal])
    assert disk.read_text() == "serial two"
    disk.write_text("serial  one\n")
    run_plan([removal])
    assert not disk.exists()


def test_what_a_run_has_made_it_may_destroy(tmp_path):
    moment = tmp_path / "moment"
    mine = require_output("cat", moment, contains=THIS_RUN)
    make_one = command("sh", "-c", f'echo {THIS_RUN} >"$1"', "sh", moment)
    run_plan([make_one, destructive_command("rm", moment, preconditions=[mine])])
    assert not moment.exists()


def test_nothing_is_destroyed_when_it_cannot_be_asked_for(tmp_path):
    kept = tmp_path / "kept"
    kept.touch()
    question = require_output("cat", tmp_path / "gone", contains="")
    with pytest.raises(PreconditionError, match="the query failed"):
        run_plan([destructive_command("rm", kept, preconditions=[question])])
    assert kept.exists()


def test_absence_is_proven_right_before(tmp_path):
    new = tmp_path / "new"
    nobody = require_absent("cat", new, otherwise="there is a guest of this name")
    writing = destructive_command("cp", "/dev/null", new, preconditions=[nobody])
    with pytest.raises(PreconditionError, match="there is a guest"):
        run_plan([command("cp", "/etc/hostname", new), writing])
    assert new.read_text()


def test_explained_proofs_are_shell_that_works(tmp_path):
    disk = tmp_path / "disk"
    disk.write_text("serial\n one")
    right = destructive_command(
        "rm", disk, preconditions=[require_output("cat", disk, contains="serial one")]
    )
    wrong = destructive_command(
        "rm", disk, preconditions=[require_output("cat", disk, contains="another")]
    )
    missing = destructive_command(
        "rm", disk, preconditions=[require_absent("cat", disk, otherwise="")]
    )
    for each, left in ((wrong, True), (missing, True), (right, False)):
        run_plan([command("sh", "-c", f"{format_plan([each])} || true")])
        assert disk.exists() is left
