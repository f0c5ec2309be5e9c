"""Planned commands: run one after the other, taken back after a failure, or only printed.

What destroys carries the identity of what it may touch, and proves it in the moment before it runs
(`destroy`). What makes something fails where there is one already, and is taken back only if this
run has made it (`make`).
"""

from __future__ import annotations

import argparse
import re
import secrets
import shlex
import sys
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from agent.core.command import Argument, run
from agent.core.errors import CommandFailed
from agent.core.files import FileBefore
from agent.core.proofs import NotProven, Proof

# Stands in plans for a word that no other run has: a tag or a property of what is made.
THIS_RUN = "THIS-RUN"
# For `Command.warnings`: the tool is silent unless something is wrong.
EVERY_LINE = r"(.+)"
MAX_WARNINGS = 20


@dataclass(frozen=True)
class Command:
    """One program to run. undo: what takes its effect back; input: its standard input, without
    secrets, because it is shown; about_input: the same for a person, where it is not text;
    env: added to its environment; may_fail: its status does not matter.

    proofs: hold right before it runs, or it does not. makes: it makes what undo removes, and fails
    where there is such a thing; so it is only taken back when it ended well, or mine holds: the
    proof that it is of this run. writes: a file that it writes, which has its old text afterwards
    if it is taken back. reached: holds when all is as it should be after a failure: somebody else
    has done the same. final: it gives up what the commands before it have replaced, so these are
    not taken back any more. guard: wraps the call, and may refuse it or reject its result.
    warnings: a regular expression; where it matches the start of a line of standard error, its
    first group is printed although the command succeeded.
    """

    argv: tuple[str, ...]
    undo: tuple[str, ...] = ()
    input: str | bytes = ""
    about_input: str = ""
    env: dict[str, str] = field(default_factory=dict)
    may_fail: bool = False
    proofs: tuple[Proof, ...] = ()
    makes: bool = False
    mine: Proof | None = None
    writes: str = ""
    reached: Proof | None = None
    final: bool = False
    guard: Callable[[Callable[[], object]], object] | None = field(default=None, compare=False)
    warnings: str = ""

    def __str__(self) -> str:
        """The command as a person would type it into a shell."""
        settings = [f"{name}={shlex.quote(value)}" for name, value in self.env.items()]
        line = " ".join([*map(str, self.proofs), *settings, shlex.join(self.argv)])
        line = f"{line} || true" if self.may_fail else line
        if self.about_input:
            about = "\n".join(f"#   {line}" for line in self.about_input.splitlines())
            return f"{line}\n# standard input, an archive of:\n{about}"
        if isinstance(self.input, str) and self.input:
            return f"{line} <<'END'\n{self.input.rstrip()}\nEND"
        return line


def command(*argv: Argument, undo: Sequence[Argument] = ()) -> Command:
    """A command without input. undo: does no harm when the command did nothing."""
    return Command(_words(argv), _words(undo))


def make(*argv: Argument, undo: Sequence[Argument], mine: Proof | None = None) -> Command:
    """A command that makes something, and fails where there is one. undo: removes it."""
    return Command(_words(argv), _words(undo), makes=True, mine=mine)


def destroy(*argv: Argument, proofs: Sequence[Proof]) -> Command:
    """A command that removes, empties or overwrites something. proofs: that it is the right one."""
    return Command(_words(argv), proofs=tuple(proofs))


def _words(argv: Iterable[Argument]) -> tuple[str, ...]:
    return tuple(map(str, argv))


def remove_tree(path: str | Path) -> tuple[str | Path, ...]:
    """The words that remove a folder with all in it, but nothing of other file systems."""
    return "rm", "--recursive", "--force", "--one-file-system", path


def make_folder(path: Path, mode: str = "0755") -> Command:
    """Make a folder that must not be there; taken back with all that was put into it."""
    return make("mkdir", f"--mode={mode}", path, undo=remove_tree(path))


def write_file(path: Path, text: str, mode: str = "0640") -> Command:
    """Write a file of the node."""
    argv = ("install", f"--mode={mode}", "/dev/stdin", str(path))
    return Command(argv, input=text, writes=str(path))


def perform(
    commands: Iterable[Command],
    runner: Callable[..., object] = run,
    *,
    undo: bool | Callable[[], bool] = True,
) -> None:
    """Run all of them. After a failure, or Ctrl-C, those that ran are taken back, last first.

    undo: whether they are; a function is asked after the failure.
    Raises CommandFailed, ToolMissing of the one that failed, NotProven.
    """
    this = f"slipway-{secrets.token_hex(6)}"
    begun: list[_Begun] = []
    try:
        for each in commands:
            now = _of_run(each, this)
            _prove(now, runner)
            # Before it runs: one that fails may have done a part.
            begun.append(_Begun(now, FileBefore.read(now.writes) if now.writes and undo else None))
            _run(now, runner)
            begun[-1].ended = True
    except BaseException:
        wanted = undo() if callable(undo) else undo
        for one in reversed(begun if wanted else []):
            if one.command.final:
                break
            one.take_back(runner)
        raise


def _run(each: Command, runner: Callable[..., object]) -> None:
    def call() -> object:
        return runner(each.argv, input=each.input or None, env=each.env, check=not each.may_fail)

    try:
        result = each.guard(call) if each.guard else call()
    except CommandFailed:
        if each.reached is None or each.reached.problem(runner):
            raise
    else:
        if each.warnings:
            _print_warnings(each.warnings, getattr(result, "stderr", ""))


def _print_warnings(pattern: str, output: str) -> None:
    found = [match[1] for line in output.splitlines() if (match := re.match(pattern, line))]
    for line in found[:MAX_WARNINGS]:
        warn(line)
    if len(found) > MAX_WARNINGS:
        warn(f"{len(found) - MAX_WARNINGS} more warnings are not shown")


def warn(text: str) -> None:
    """Report something that does not stop the command, on standard error."""
    printable = "".join(each if each.isprintable() else "?" for each in text)
    print(f"warning: {printable}", file=sys.stderr, flush=True)


def _prove(each: Command, runner: Callable[..., object]) -> None:
    for one in each.proofs:
        if problem := one.problem(runner):
            where = shlex.join(each.argv)
            raise NotProven(one.otherwise or "this is not what it was", where=where, hint=problem)


def _of_run(each: Command, this: str) -> Command:
    """The command with the run's word in the place of THIS_RUN."""

    def words(argv: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(word.replace(THIS_RUN, this) for word in argv)

    def proof(one: Proof) -> Proof:
        return replace(
            one, argv=words(one.argv), says=one.says and one.says.replace(THIS_RUN, this)
        )

    return replace(
        each,
        argv=words(each.argv),
        undo=words(each.undo),
        proofs=tuple(map(proof, each.proofs)),
        mine=each.mine and proof(each.mine),
    )


@dataclass
class _Begun:
    """A command that has begun. file: what it writes over, as it was before."""

    command: Command
    file: FileBefore | None
    ended: bool = False

    def take_back(self, runner: Callable[..., object]) -> None:
        """Take it back as far as this run has done it."""
        if self.file:
            self.file.restore()
        if self.command.undo and self._is_mine(runner):
            runner(self.command.undo, check=False)

    def _is_mine(self, runner: Callable[..., object]) -> bool:
        if self.command.mine:
            return not self.command.mine.problem(runner)
        return self.ended or not self.command.makes


def explain(commands: Iterable[Command]) -> str:
    """The commands as a person would type them."""
    return "\n".join(map(str, commands))


def add_explain(parser: argparse.ArgumentParser) -> None:
    """Add the option that has a command print what it would run."""
    parser.add_argument("--explain", action="store_true", help="print the commands, run none")


def execute(commands: Iterable[Command], *, explain: bool = False, undo: bool = False) -> None:
    """Run the commands, or only print them. undo: what ran is taken back after a failure. Raises as
    `perform`.
    """
    if explain:
        for each in commands:
            print(each)
    else:
        perform(commands, run, undo=undo)
