"""The results file and `./build.sh test --stale`, with the real pytest on a small project."""

import sys
from dataclasses import replace

import pytest

from agent.core.process import run
from tests.places import TOP
from tests.results.store import RESULTS, Result, read_results, write_results
from tests.results.table import PAGE, render_page

OUTCOMES = """import pytest
@pytest.fixture
def leaking():
    yield
    raise OSError
def test_short(): pass
@pytest.mark.matrix
@pytest.mark.xdist_group("group")
class Test:
    @pytest.mark.parametrize("user", ["root@pam"])
    def test_good(self, user): pass
    def test_bad(self): assert False
    def test_leak(self, leaking): pass
    def test_need(self): pytest.skip("needs a GPU")
"""
STEPS = """import pathlib, pytest
@pytest.fixture(scope="module", params=["old", "new", "failed", "slow", "never"])
def node(request):
    with open("order", "a") as log: print(request.param, file=log)
    return []
def test_first(node): node.append(1)
@pytest.mark.matrix
def test_second(node): assert node
@pytest.mark.matrix(minutes=61)
def test_soak(): pass
"""
KILLED = """import os, pytest
pytestmark = pytest.mark.matrix
def test_before(): pass
def test_killed(): os.kill(os.getpid(), 9)
def test_after(): pass
"""


@pytest.fixture
def project(tmp_path):
    (tmp_path / RESULTS).parent.mkdir(parents=True)
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers = matrix\n")
    (tmp_path / ".gitignore").write_text("__pycache__\n")
    return tmp_path


def run_module(project, *argv):
    # pytest closes its temporary root to other users, which would lock out other tests' nginx.
    env = {"PYTHONPATH": str(TOP), "PYTEST_DEBUG_TEMPROOT": str(project.parent)}
    return run([sys.executable, "-m", *argv], cwd=project, env=env, check=False)


def test_only_a_test_that_passed_in_every_phase_is_recorded_as_passed(project):
    (project / "test_a.py").write_text(OUTCOMES)
    git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org"]
    for words in (["init"], ["add", "."], ["commit", "--message=first"]):
        run([*git, *words], cwd=project)
    head = run([*git, "rev-parse", "HEAD"], cwd=project).stdout[:8]
    write_results(project, {})
    run_module(project, "pytest", "-p", "tests.build", "-n1", "--dist=loadgroup")
    (project / "change").touch()
    run_module(project, "pytest", "-p", "tests.build", "-k", "bad")
    found = read_results(project).values()
    assert {x.test.split("::")[2]: (x.outcome, x.reason, x.commit) for x in found} == {
        "test_good[root@pam]": ("passed", "", head),
        "test_bad": ("failed", "", f"{head}+"),
        "test_leak": ("failed", "", head),
        "test_need": ("skipped", "needs a GPU", head),
    }


def test_the_stalest_batches_that_fit_run_with_their_earlier_steps(project):
    (project / "tests/test_a.py").write_text(STEPS)
    name, passed = "tests/test_a.py::test_second[{}]".format, Result("", "passed", time="2002")
    known = [
        replace(passed, test=name("new")),
        replace(passed, test=name("old"), time="2001"),
        replace(passed, test=name("slow"), time="2000", seconds=3601),
        replace(passed, test=name("failed"), time="2003", outcome="failed"),
        replace(passed, test=name("deleted")),
        Result("tests/test_other.py::test_it"),
    ]
    write_results(project, {each.test: each for each in known})
    done = run_module(project, "tests.results.stale", "--stale", "--minutes=60", "tests/test_a.py")
    assert done.status == 0, done
    assert (project / "order").read_text().split() == ["never", "failed", "old", "new"]
    assert done.stdout.endswith("4 of 6 batches ran; 5 of 7 long tests have passed\n")


@pytest.mark.parametrize(
    ("source", "status"),
    [("import absent", 1), ("import pytest; pytest.importorskip('absent')", 0)],
)
def test_a_module_that_cannot_be_imported_loses_no_result(project, source, status):
    (project / "tests/test_a.py").write_text(source)
    write_results(project, known := {"tests/test_a.py::test": Result("tests/test_a.py::test")})
    done = run_module(project, "tests.results.stale", "--stale")
    assert done.status == status and ("absent" in done.stderr) == bool(status)
    assert read_results(project) == known


@pytest.mark.parametrize(("minutes", "status"), [(0, 0), (-1, 2)])
def test_only_negative_minutes_are_rejected(project, minutes, status):
    write_results(project, {})
    done = run_module(project, "tests.results.stale", "--stale", f"--minutes={minutes}")
    assert done.status == status and ("cannot be negative" in done.stderr) == bool(status)


def test_a_test_that_is_killed_has_failed(project):
    (project / "tests/test_a.py").write_text(KILLED)
    tests = [f"tests/test_a.py::test_{name}" for name in ("before", "killed", "after")]
    write_results(project, {test: Result(test, "passed", time="2001") for test in tests})
    done = run_module(project, "tests.results.stale", "--stale")
    assert done.status == 1 and "pytest was killed by signal 9" in done.stdout
    found = [read_results(project)[test] for test in tests]
    assert [(each.outcome, each.time == "2001") for each in found] == [
        ("passed", False),
        ("failed", False),
        ("passed", True),
    ]


@pytest.mark.parametrize("line", ["<<<<<<< HEAD", "b\tpased\t\t\t\t1", "b\tpassed\t\t\t\t1\tmore"])
def test_a_damaged_line_is_named(project, line):
    write_results(project, known := {"a": Result("a")})
    text = (project / RESULTS).read_text()
    (project / RESULTS).write_text(text, "utf-8-sig", newline="\r\n")
    assert read_results(project) == known
    (project / RESULTS).write_text(f"{text}{line}\n")
    with pytest.raises(SystemExit, match="latest.tsv:3: "):
        read_results(project)


def test_both_firmwares_are_listed_whichever_this_commit_installs(project):
    imports = "import sys; from tests.results.stale import Path, collect_batches"
    collect = "collect_batches(Path(sys.argv[1]), [Path('tests/lab/test_secrets.py')])"
    run([sys.executable, "-c", f"{imports}; {collect}", project], cwd=TOP)
    assert {test.partition("[")[2] for test in read_results(project)} == {"bios]", "uefi]"}


def test_the_table_counts_no_skipped_test_as_passed():
    tests = {x: f"tests/kernel/test_drbd.py::{x}" for x in ("passed", "skipped", "failed")}
    page = render_page(PAGE.read_text(), {y: Result(y, x) for x, y in tests.items()})
    assert "| Mirrors (DRBD) |  |  | 1 of 3, **1 failed** |  |\n" in page


def test_the_manual_shows_the_recorded_results():
    hint = "run: ./build.sh run -- python3 -m tests.results.table"
    assert render_page(PAGE.read_text(), read_results(TOP)) == PAGE.read_text(), hint
