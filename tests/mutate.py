"""Makes small changes in a folder's source, one at a time, and lists those that no test notices:

    ./build.sh run -- python3 -m tests.mutate agent/backup --count 100 --seed 1

It runs the quick tests of the mirrored folders under tests/unit and tests/root, and those of every
--also. The latter run for every change, as they may start the source as a program. It works on a
copy, without disks and with a loopback of its own, because a changed program may do anything.
"""

from __future__ import annotations

import argparse
import ast
import gc
import json
import os
import random
import select
import shutil
import signal
import sys
import threading
import time
import warnings
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import redirect_stderr, redirect_stdout, suppress
from copy import deepcopy
from dataclasses import dataclass
from inspect import CO_OPTIMIZED
from pathlib import Path
from types import CodeType, FunctionType

import pytest

from agent.core.process import run
from tests.places import TOP

OURS = ("agent", "installer", "image", "tests")
OPPOSITE: dict[type[ast.cmpop], type[ast.cmpop]] = {
    ast.Eq: ast.NotEq,
    ast.NotEq: ast.Eq,
    ast.Lt: ast.LtE,
    ast.LtE: ast.Lt,
    ast.Gt: ast.GtE,
    ast.GtE: ast.Gt,
    ast.In: ast.NotIn,
    ast.NotIn: ast.In,
    ast.Is: ast.IsNot,
    ast.IsNot: ast.Is,
}
# What people or the type checker read, and no program.
LOGS = {"debug", "info", "warning", "error", "exception"}
WORDS = {"help", "description", "title", "metavar", "epilog"}
TYPES = {"Literal", "TypeVar", "cast"}
# A test that takes so many times longer than any does without a change is in an endless loop.
PATIENCE = 10
# What pytest may take before the first test.
START_SECONDS = 30


@dataclass(frozen=True)
class Change:
    """Some bytes of a file, and what takes their place. `lines` are those of the statement."""

    path: str
    lines: range
    start: int
    end: int
    old: str
    new: str

    def __str__(self) -> str:
        old, new = (" ".join(text.split()) for text in (self.old, self.new))
        return f"{self.path}:{self.lines.start}: {old}  ->  {new}"

    def apply(self, source: bytes) -> bytes:
        """The file with this change."""
        return source[: self.start] + self.new.encode() + source[self.end :]


@dataclass(frozen=True)
class Reached:
    """What the tests do without a change: each test file's seconds, those of its longest test, and
    the lines that it runs.

    Lines that run while the tests are imported are those of the file "".
    """

    seconds: dict[str, float]
    longest: dict[str, float]
    lines: dict[str, dict[str, list[int]]]

    def tests(self, change: Change) -> list[str]:
        """The test files that may notice a change, quick ones first."""
        every = self.at_import(change)
        found = [test for test in self.seconds if every or self._in(test, change)]
        return sorted(found, key=self.seconds.__getitem__)

    def below(self, places: Sequence[str]) -> list[str]:
        """The test files in these folders or files, quick ones first."""
        found = [test for test in self.seconds if test.startswith(tuple(places))]
        return sorted(found, key=self.seconds.__getitem__)

    def at_import(self, change: Change) -> bool:
        """Whether it matters to all that import the module."""
        return self._in("", change)

    def _in(self, test: str, change: Change) -> bool:
        return not set(change.lines).isdisjoint(self.lines.get(test, {}).get(change.path, ()))


class Program(ast.NodeVisitor):
    """Finds the changes of one file."""

    def __init__(self, path: str, source: bytes) -> None:
        self.path, self.source = path, source
        self.starts = [0]
        for line in source.splitlines(keepends=True):
            self.starts.append(self.starts[-1] + len(line))
        self.lines = range(0)
        self.found: list[Change] = []
        self.visit(ast.parse(source))

    def change(self, first: ast.AST, new: str, after: ast.AST | None = None) -> None:
        """Replace a node, or all that follows another one up to its end."""
        start = self._offset(after, "end_") if after else self._offset(first)
        end = self._offset(first, "end_")
        old = self.source[start:end].decode()
        # What follows stays on its line, so that functions are found by theirs.
        lines = "\n" * (old.count("\n") - new.count("\n"))
        new = f"({new}{lines})" if isinstance(first, ast.expr) and not after else new + lines
        self.found.append(Change(self.path, self.lines, start, end, old, new))

    def _offset(self, node: ast.AST, side: str = "") -> int:
        line, column = getattr(node, f"{side}lineno"), getattr(node, f"{side}col_offset")
        return self.starts[line - 1] + int(column)

    def visit(self, node: ast.AST) -> None:
        if isinstance(node, ast.stmt):
            body = getattr(node, "body", None)
            end = body[0].lineno - 1 if body else node.end_lineno or 0
            self.lines = range(node.lineno, max(end, node.lineno) + 1)
        super().visit(node)

    def generic_visit(self, node: ast.AST) -> None:
        if test := getattr(node, "test", None):
            self.condition(test)
        super().generic_visit(node)

    def condition(self, test: ast.expr) -> None:
        """The other branch is taken. A comparison's opposite is found where it is compared."""
        if isinstance(test, ast.UnaryOp) and isinstance(test.op, ast.Not):
            self.change(test, ast.unparse(test.operand))
        elif not isinstance(test, ast.Compare) or isinstance(
            test.ops[0], ast.Lt | ast.LtE | ast.Gt | ast.GtE
        ):
            self.change(test, f"not ({ast.unparse(test)})")

    def visit_If(self, node: ast.If) -> None:
        if ast.unparse(node.test) not in ("TYPE_CHECKING", "__name__ == '__main__'"):
            self.generic_visit(node)

    def visit_comprehension(self, node: ast.comprehension) -> None:
        for test in node.ifs:
            self.condition(test)
        self.generic_visit(node)

    def visit_Compare(self, node: ast.Compare) -> None:
        for place, operator in enumerate(node.ops):
            new = deepcopy(node)
            new.ops[place] = OPPOSITE[type(operator)]()
            self.change(node, ast.unparse(new))
        self.generic_visit(node)

    def visit_BoolOp(self, node: ast.BoolOp) -> None:
        operator = ast.Or() if isinstance(node.op, ast.And) else ast.And()
        self.change(node, ast.unparse(ast.BoolOp(operator, node.values)))
        self.generic_visit(node)

    def visit_Constant(self, node: ast.Constant) -> None:
        if isinstance(node.value, bool):
            self.change(node, str(not node.value))
        elif isinstance(node.value, int | float):
            self.change(node, str(node.value + 1))
        elif isinstance(node.value, str | bytes) and node.value:
            self.change(node, repr(type(node.value)()))

    def visit_JoinedStr(self, node: ast.JoinedStr) -> None:
        for part in node.values:
            if isinstance(part, ast.FormattedValue):
                self.visit(part.value)

    def visit_Expr(self, node: ast.Expr) -> None:
        if isinstance(node.value, ast.Constant) or _name(node.value) in LOGS:
            return
        self.change(node, "pass")
        if isinstance(node.value, ast.Call):
            self.arguments(node.value)

    def visit_Call(self, node: ast.Call) -> None:
        if _name(node) in TYPES:
            return
        if len(node.args) == 1 and not node.keywords:
            self.change(node, ast.unparse(node.args[0]))
        self.arguments(node)

    def arguments(self, node: ast.Call) -> None:
        """Without one of its named arguments a call takes the default."""
        for place, keyword in enumerate(node.keywords):
            if keyword.arg in WORDS:
                continue
            if keyword.arg:
                new = deepcopy(node)
                del new.keywords[place]
                self.change(node, ast.unparse(new))
            self.visit(keyword.value)
        for part in (node.func, *node.args):
            self.visit(part)

    def visit_Subscript(self, node: ast.Subscript) -> None:
        if _name(node) not in TYPES:
            self.generic_visit(node)

    def visit_Return(self, node: ast.Return) -> None:
        if node.value and ast.unparse(node.value) != "None":
            self.change(node.value, "None")
        self.generic_visit(node)

    def visit_Raise(self, node: ast.Raise) -> None:
        self.change(node, "pass")

    def removable(self, node: ast.stmt) -> None:
        self.change(node, "pass")
        self.generic_visit(node)

    visit_AugAssign = visit_Delete = visit_Continue = visit_Break = removable

    def visit_Assign(self, node: ast.Assign) -> None:
        if isinstance(node.targets[0], ast.Attribute | ast.Subscript):
            self.change(node, "pass")
        self.visit(node.value)

    def visit_AnnAssign(self, node: ast.AnnAssign) -> None:
        if node.value:
            self.visit(node.value)

    def visit_Assert(self, node: ast.Assert) -> None:
        """Tells the type checker what cannot be otherwise."""

    def visit_FunctionDef(self, node: ast.FunctionDef | ast.AsyncFunctionDef) -> None:
        positional = node.args.posonlyargs + node.args.args
        defaults = [None] * (len(positional) - len(node.args.defaults)) + node.args.defaults
        named = zip(
            positional + node.args.kwonlyargs, defaults + node.args.kw_defaults, strict=True
        )
        for argument, default in named:
            if default:
                self.change(default, "", after=argument)
                self.visit(default)
        for statement in node.body:
            self.visit(statement)

    visit_AsyncFunctionDef = visit_FunctionDef

    def visit_ClassDef(self, node: ast.ClassDef) -> None:
        for statement in node.body:
            self.visit(statement)


def _name(node: ast.AST) -> str:
    """The last word of what is called, or has an index."""
    while isinstance(node, ast.Call | ast.Subscript):
        node = node.func if isinstance(node, ast.Call) else node.value
    return getattr(node, "attr", getattr(node, "id", ""))


def choose(found: list[Change], count: int, seed: int) -> Iterator[Change]:
    """Some of the changes, which hardly differ when the source or its tests do."""

    def lot(change: Change) -> float:
        return random.Random(f"{seed} {change.path} {change.old} {change.new}").random()

    for change in sorted(found, key=lot):
        if not count:
            return
        with suppress(SyntaxError):
            compile(change.apply(Path(change.path).read_bytes()), change.path, "exec")
            count -= 1
            yield change


class Watch:
    """A plugin of pytest that sees which lines each test file runs."""

    def __init__(self, folder: Path) -> None:
        self.folder = f"{folder}/"
        self.test = ""
        self.seconds: dict[str, float] = defaultdict(float)
        self.longest: dict[str, float] = defaultdict(float)
        self.lines: dict[str, dict[str, list[int]]] = defaultdict(lambda: defaultdict(list))
        events = sys.monitoring
        events.use_tool_id(events.COVERAGE_ID, "mutate")
        events.register_callback(events.COVERAGE_ID, events.events.LINE, self.line)
        events.set_events(events.COVERAGE_ID, events.events.LINE)

    def line(self, code: CodeType, number: int) -> object:
        if code.co_filename.startswith(self.folder):
            path = os.path.relpath(code.co_filename)
            # Outside of functions a line runs once, for whoever imports its module first.
            test = self.test if code.co_flags & CO_OPTIMIZED else ""
            self.lines[test][path].append(number)
        return sys.monitoring.DISABLE

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        test = nodeid.partition("::")[0]
        if test != self.test:
            self.test = test
            sys.monitoring.restart_events()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self.seconds[self.test] += report.duration
        self.longest[self.test] = max(self.longest[self.test], report.duration)

    def pytest_sessionfinish(self) -> None:
        Path("reached.json").write_text(json.dumps([self.seconds, self.longest, self.lines]))


def apart() -> Path:
    """A copy, from where no change reaches this machine: no disk, nothing to write but memory."""
    folder = Path("/run/copy")
    os.unshare(os.CLONE_NEWNS | os.CLONE_NEWNET)
    run(["mount", "--make-rprivate", "/"])
    run(["mount", "--options", "remount,bind,ro=recursive", "/"])
    run(["mount", "--types", "tmpfs", "tmpfs", "/run"])
    ignored = shutil.ignore_patterns("out", ".git")
    shutil.copytree(TOP, folder, symlinks=True, ignore=ignored)
    run(["mount", "--types", "tmpfs", "tmpfs", "/tmp"])
    for device in Path("/dev").rglob("*"):
        if device.is_block_device() and not _is_free_loop(device):
            run(["mount", "--bind", "/dev/null", device])
    run(["ip", "link", "set", "lo", "up"])
    return folder


def _is_free_loop(device: Path) -> bool:
    """Tests make their own disks of these."""
    known = Path("/sys/block", device.resolve().name)
    return known.name.startswith("loop") and known.exists() and not (known / "loop").exists()


def status(tests: Callable[[], int], limit: float | None = None) -> int | None:
    """What tests end with, in a process of their own; None when none has ended for so long."""
    Path("output").touch()
    for thread in threading.enumerate()[1:]:
        thread.join()
    os.unshare(os.CLONE_NEWPID)
    child = os.fork()
    if not child:
        _end_with(tests)
    with open("/proc/self/ns/pid", "rb") as own:
        os.setns(own.fileno(), os.CLONE_NEWPID)
    with open(os.pidfd_open(child), "rb") as ended:
        while not select.select([ended], [], [], 1)[0]:
            if limit and time.time() - Path("output").stat().st_mtime > limit:
                os.kill(child, signal.SIGKILL)
                os.waitpid(child, 0)
                return None
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def _end_with(tests: Callable[[], int]) -> None:
    """Does not return. All processes that the tests leave behind end with this one."""
    result = 1
    try:
        os.unshare(os.CLONE_NEWNS)
        run(["mount", "--types", "proc", "proc", "/proc"])
        child = os.fork()
        result = _reap_until(child) if child else tests()
    finally:
        os._exit(result)


def _reap_until(child: int) -> int:
    """As every first process must: libvirt waits a minute for a QEMU that nobody has buried."""
    while (ended := os.wait())[0] != child:
        pass
    return os.waitstatus_to_exitcode(ended[1])


def run_tests(*arguments: str, plugins: Sequence[object] = ()) -> int:
    """What pytest says. Its words go to the file `output`."""
    quiet = ["-W", "ignore::pytest.PytestAssertRewriteWarning", "--hypothesis-seed=1"]
    quick = ["--quick"]
    with open("output", "w") as output, redirect_stdout(output), redirect_stderr(output):
        return pytest.main(["-x", "-q", *quiet, *quick, *arguments], plugins=plugins)


def forget_modules() -> None:
    """The project's modules are imported anew."""
    for name in [name for name in sys.modules if name.partition(".")[0] in OURS]:
        del sys.modules[name]


class Imported:
    """The functions of a folder whose modules are imported already, with all that they need."""

    def __init__(self, folder: Path) -> None:
        self.functions = [
            thing
            for thing in gc.get_objects()
            if isinstance(thing, FunctionType)
            and Path(thing.__code__.co_filename).is_relative_to(folder)
        ]

    def change(self, path: Path) -> None:
        """Have the functions of a file do what it says by now."""
        new = {(x.co_qualname, x.co_firstlineno): x for x in _codes(path.read_bytes(), path)}
        try:
            with warnings.catch_warnings(action="error"):
                for function in self.functions:
                    if function.__code__.co_filename == str(path):
                        code = function.__code__
                        function.__code__ = new[code.co_qualname, code.co_firstlineno]
        except (KeyError, ValueError, DeprecationWarning):
            # It has other functions, or they are of another kind or use other variables.
            forget_modules()


def _codes(source: bytes, path: Path) -> Iterator[CodeType]:
    waiting = [compile(source, path, "exec", dont_inherit=True)]
    while waiting:
        yield (code := waiting.pop())
        waiting += [constant for constant in code.co_consts if isinstance(constant, CodeType)]


def main() -> None:
    """Copy, run the tests once as they are, and then once for each change."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("folder", type=Path, help="what to change, as agent/backup")
    parser.add_argument("--count", type=int, default=100)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--also", action="append", default=[], help="more tests", metavar="TESTS")
    options = parser.parse_args()
    copy = apart()
    os.chdir(copy)
    forget_modules()
    sys.path[0] = str(copy)
    os.environ.pop("SLIPWAY_OUT", None)
    os.environ["PYTHONPYCACHEPREFIX"] = sys.pycache_prefix = f"{copy}/out/python"
    own = [x for kind in ("unit", "root") if Path(x := f"tests/{kind}/{options.folder}").exists()]
    # Of a folder that is named with one of its files, pytest takes that file alone.
    others = (place for place in options.also if not any(map(Path(place).is_relative_to, own)))
    mutate(options.folder, [*own, *others], options)


def mutate(folder: Path, tests: list[str], options: argparse.Namespace) -> None:
    """Print what survives."""
    place = Path.cwd() / folder
    if status(lambda: run_tests(*tests, plugins=[Watch(place)])):
        sys.exit(Path("output").read_text() + "These tests fail without any change.")
    # A changed file can have the size and the time of the one before.
    sys.dont_write_bytecode = True
    run_tests("--collect-only", *tests)
    reached, imported = Reached(*json.loads(Path("reached.json").read_text())), Imported(place)
    found = [
        change
        for path in sorted(folder.rglob("*.py"))
        for change in Program(str(path), path.read_bytes()).found
    ]
    chosen, noticed = list(choose(found, options.count, options.seed)), 0
    for change in chosen:
        asked = list(dict.fromkeys([*reached.tests(change), *reached.below(options.also)]))
        if not asked:
            print(f"{change}  (no test gets there)", flush=True)
        elif survives(change, asked, reached, imported):
            print(change, flush=True)
        else:
            noticed += 1
    print(f"{noticed} of {len(chosen)} changes noticed")


def survives(change: Change, tests: list[str], reached: Reached, imported: Imported) -> bool:
    """Whether all these tests still pass."""
    path = Path.cwd() / change.path
    before, times = path.read_bytes(), path.stat()

    def attempt() -> int:
        if reached.at_import(change):
            forget_modules()
        else:
            imported.change(path)
        return run_tests(*tests)

    path.write_bytes(change.apply(before))
    try:
        limit = START_SECONDS + PATIENCE * max(reached.longest[test] for test in tests)
        return status(attempt, limit) == 0
    finally:
        path.write_bytes(before)
        os.utime(path, ns=(times.st_atime_ns, times.st_mtime_ns))


if __name__ == "__main__":
    main()
