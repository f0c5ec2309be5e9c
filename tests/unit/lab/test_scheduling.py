"""The order of tests, with real workers in a small tree."""

import re

import pytest

from agent.core.process import run
from tests.places import TOP


@pytest.mark.parametrize("folders", [("lab", "unit"), ("lab",)])
def test_two_workers_run_all_integration_tests_after_the_others(tmp_path, folders):
    for folder in folders:
        (tmp_path / "tests" / folder).mkdir(parents=True)
        tests = "".join(f"def test_{number}(): pass\n" for number in range(12))
        (tmp_path / f"tests/{folder}/test_{folder}.py").write_text(tests)
    (tmp_path / "image.py").write_text("print('built')")
    argv = "python3 -m pytest -v -p xdist.plugin -p tests.build -n auto --dist loadgroup".split()
    settings = {"PYTHONPATH": str(TOP), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    said = run(argv, cwd=tmp_path, env=settings, timeout=300).stdout
    passed = re.findall(r"\[(gw\d)\].* PASSED tests/(\w+)/", said)
    assert len(passed) == 12 * len(folders) and said.count("built") == 1
    assert len({worker for worker, folder in passed if folder == "lab"}) <= 2
    for worker in dict(passed):
        own = [folder for each, folder in passed if each == worker]
        assert own == sorted(own, reverse=True)
