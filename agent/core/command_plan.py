"""Plans of commands, which can be run, undone after a failure, or printed for a dry run.

A `destructive_command` verifies the identity of its object immediately before it runs. A
`plan_create_with_undo` fails if its object exists, and is undone only if this run created it.
"""

from __future__ import annotations

import re
import secrets
import shlex
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack, nullcontext
from dataclasses import dataclass, field, replace
from pathlib import Path

from agent.core.cancellation import raise_if_cancelled, uninterruptible
from agent.core.errors import CommandFailed
from agent.core.files import OriginalFileState, write_atomically
from agent.core.library_call import convert_to_words, gather_words
from agent.core.preconditions import Precondition, PreconditionError
from agent.core.process import Argument, run
from agent.core.progress import Meter, metering, warn

# A placeholder for the run's unique id, with which a plan tags the objects that it creates.
THIS_RUN = "THIS-RUN"
# For `Command.warnings`: the tool is silent unless something is wrong.
EVERY_LINE = r"(.+)"
MAX_WARNINGS = 20


@dataclass(frozen=True)
class Command:
    """One step of a plan: a program, its preconditions, and how to undo it.

    Attributes:
        undo: The command line that reverts this step if the plan fails.
        input: Standard input. It is shown in dry runs, so it must not contain secrets.
        about_input: A description to show instead of binary input.
        env: Additional environment variables.
        may_fail: Ignore the exit status.
        preconditions: Checked immediately before the step runs.
        makes: The step creates something, and fails if it exists. Undo it only if it succeeded.
        mine: If given, undo only if this check shows that this run created the object.
        writes: A file that the step writes. Undo restores its previous content.
        reached: If the step fails but this check holds, treat it as successful.
        final: Commit point. Once this step has begun, neither it nor earlier steps are undone.
        guard: Wraps the call, and may refuse it or reject its result.
        warnings: A regular expression. If it matches the start of a line of standard error, its
            first group is reported even though the step succeeded.
        meter: Measures the step's progress while it runs.
        call: A function to run instead of the program; see `plan_call`.
        undo_call: A function to run instead of `undo`. It reports its own failures.
    """

    argv: tuple[str, ...]
    undo: tuple[str, ...] = ()
    input: str | bytes = ""
    about_input: str = ""
    env: dict[str, str] = field(default_factory=dict)
    may_fail: bool = False
    preconditions: tuple[Precondition, ...] = ()
    makes: bool = False
    mine: Precondition | None = None
    writes: str = ""
    reached: Precondition | None = None
    final: bool = False
    guard: Callable[[Callable[[], object]], object] | None = field(default=None, compare=False)
    warnings: str = ""
    meter: Meter | None = field(default=None, compare=False)
    call: Callable[[], object] | None = field(default=None, compare=False)
    undo_call: Callable[[], object] | None = field(default=None, compare=False)

    def __str__(self) -> str:
        """Format the step as a shell command."""
        settings = [f"{name}={shlex.quote(value)}" for name, value in self.env.items()]
        line = " ".join([*map(str, self.preconditions), *settings, shlex.join(self.argv)])
        line = f"{line} || true" if self.may_fail else line
        if self.about_input:
            about = "\n".join(f"#   {line}" for line in self.about_input.splitlines())
            return f"{line}\n# standard input, an archive of:\n{about}"
        if isinstance(self.input, str) and self.input:
            return f"{line} <<'END'\n{self.input.rstrip()}\nEND"
        return line


def command(*argv: Argument, undo: Sequence[Argument] = ()) -> Command:
    """Plan a command without input. `undo` must be harmless if the command had no effect."""
    return Command(convert_to_words(argv), convert_to_words(undo))


def plan_call(function: Callable[[], object], *words: Argument) -> Command:
    """Plan to call a function. A dry run shows the equivalent command, `slipway WORDS`."""
    return Command(("slipway", *convert_to_words(words)), call=function)


def plan_described_call(function: Callable[[], object], description: str) -> Command:
    """Plan to call a function that no command replaces. A dry run shows `: DESCRIPTION`."""
    return Command((":", description), call=function)


def plan_create_with_undo(
    *argv: Argument | tuple[str, ...], undo: Sequence[Argument], mine: Precondition | None = None
) -> Command:
    """Plan a command that creates something and fails if it exists. `undo` deletes it."""
    return Command(gather_words(argv), convert_to_words(undo), makes=True, mine=mine)


def destructive_command(
    *argv: Argument | tuple[str, ...], preconditions: Sequence[Precondition]
) -> Command:
    """Plan a command that deletes, erases or overwrites what `preconditions` identify."""
    return Command(gather_words(argv), preconditions=tuple(preconditions))


def delete_tree_argv(path: str | Path) -> tuple[str | Path, ...]:
    """Return the command line that deletes a directory tree without entering other file systems."""
    return "rm", "--recursive", "--force", "--one-file-system", path


def plan_create_directory(path: Path, mode: str = "0755") -> Command:
    """Plan to create a new directory. Undo deletes it with its contents."""
    return plan_create_with_undo("mkdir", f"--mode={mode}", path, undo=delete_tree_argv(path))


def plan_write_file(path: Path, text: str, mode: str = "0640") -> Command:
    """Plan to write a file. Undo restores its previous content."""
    argv = ("install", f"--mode={mode}", "/dev/stdin", str(path))
    return Command(argv, input=text, writes=str(path))


def plan_replace_file(path: Path, text: str, mode: int = 0o640) -> Command:
    """Like `plan_write_file`, but atomic and durable. It also creates the file's directory."""
    argv = ("install", "-D", f"--mode={mode:04o}", "/dev/stdin", str(path))
    return Command(
        argv, input=text, writes=str(path), call=lambda: write_atomically(path, text, mode=mode)
    )


def run_plan(
    commands: Iterable[Command],
    runner: Callable[..., object] = run,
    *,
    undo: bool | Callable[[], bool] = True,
) -> None:
    """Run a plan. After a failure or Ctrl-C, undo the steps that have begun, in reverse order.

    `undo` can disable that; a function is evaluated after the failure. Raises CommandFailed,
    ToolMissing or PreconditionError.
    """
    run_id = f"slipway-{secrets.token_hex(6)}"
    started: list[_StartedStep] = []
    try:
        with ExitStack() as committed:
            for each in commands:
                raise_if_cancelled()
                step = _with_run_id(each, run_id)
                _check_preconditions(step, runner)
                if step.final:
                    committed.enter_context(uninterruptible())
                original = OriginalFileState.read(step.writes) if step.writes and undo else None
                # Recorded first, because a step that fails may have had a partial effect.
                started.append(_StartedStep(step, original))
                started[-1].run(runner)
    except BaseException:
        with uninterruptible():
            wanted = undo() if callable(undo) else undo
            for one in reversed(started if wanted else []):
                if one.command.final:
                    break
                one.undo(runner)
        raise


def _run(each: Command, runner: Callable[..., object]) -> None:
    def call() -> object:
        if each.call:
            return each.call()
        return runner(each.argv, input=each.input or None, env=each.env, check=not each.may_fail)

    try:
        with metering(each.meter) if each.meter else nullcontext():
            result = each.guard(call) if each.guard else call()
    except CommandFailed:
        if each.reached is None or each.reached.problem(runner):
            raise
    else:
        if each.warnings:
            _report_warnings(each.warnings, getattr(result, "stderr", ""))


def _report_warnings(pattern: str, output: str) -> None:
    found = [match[1] for line in output.splitlines() if (match := re.match(pattern, line))]
    for line in found[:MAX_WARNINGS]:
        warn(line)
    if len(found) > MAX_WARNINGS:
        warn(f"{len(found) - MAX_WARNINGS} more warnings are not shown")


def _check_preconditions(each: Command, runner: Callable[..., object]) -> None:
    for one in each.preconditions:
        if problem := one.problem(runner):
            where = shlex.join(each.argv)
            raise PreconditionError(
                one.otherwise or "the object has changed since the plan was made",
                where=where,
                hint=problem,
            )


def _with_run_id(each: Command, run_id: str) -> Command:
    """Return the command with THIS_RUN replaced by the run's unique id."""

    def words(argv: tuple[str, ...]) -> tuple[str, ...]:
        tagged = tuple(word.replace(THIS_RUN, run_id) for word in argv)
        # A library call keeps its function.
        return argv if tagged == argv else tagged

    def precondition(one: Precondition) -> Precondition:
        return replace(
            one,
            argv=words(one.argv),
            contains=one.contains and one.contains.replace(THIS_RUN, run_id),
        )

    return replace(
        each,
        argv=words(each.argv),
        undo=words(each.undo),
        preconditions=tuple(map(precondition, each.preconditions)),
        mine=each.mine and precondition(each.mine),
    )


@dataclass
class _StartedStep:
    """A step that has begun. `file` is the previous state of the file that it writes."""

    command: Command
    file: OriginalFileState | None
    succeeded: bool = False

    def run(self, runner: Callable[..., object]) -> None:
        """Run the step. Cancellation waits for a creation that only its success proves as ours."""
        must_finish = self.command.makes and not self.command.mine
        with uninterruptible() if must_finish else nullcontext():
            _run(self.command, runner)
            self.succeeded = True
        if must_finish:
            raise_if_cancelled()

    def undo(self, runner: Callable[..., object]) -> None:
        """Undo the part of the step that this run has done."""
        if self.file:
            self.file.restore()
        if self.command.undo_call and self._is_mine(runner):
            self.command.undo_call()
        elif self.command.undo and self._is_mine(runner):
            runner(self.command.undo, check=False)

    def _is_mine(self, runner: Callable[..., object]) -> bool:
        if self.command.mine:
            return not self.command.mine.problem(runner)
        return self.succeeded or not self.command.makes


def format_plan(commands: Iterable[Command]) -> str:
    """Format a plan as shell commands."""
    return "\n".join(map(str, commands))


def plan_write_secret(path: Path, content: bytes, about: str = "") -> Command:
    """Write a file that only root can read. After a failure it has its previous content."""
    argv = ("install", "-D", "--mode=0600", "/dev/stdin", str(path))
    return Command(argv, input=content, about_input=about, writes=str(path))
