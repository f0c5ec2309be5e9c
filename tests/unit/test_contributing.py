"""The first tests of CONTRIBUTING.md need only the packages that its commands install."""

import re
import sys

from agent.core.process import run
from tests.places import TOP

# The tools tree has these modules, but the extra `test` does not install them.
ABSENT = """
_ped dns gi httpx jwt libvirt parted prometheus_client pydbus qrcode starlette sushy urwid uvicorn
yaml
""".split()


def test_the_first_tests_are_collected_without_the_packages_of_a_node():
    (path,) = re.findall(r"(?m)^pytest (\S+)$", (TOP / "CONTRIBUTING.md").read_text())
    hide = f"import sys; sys.modules.update(dict.fromkeys({ABSENT}))"
    collect = "import pytest; sys.exit(pytest.main())"
    argv = [sys.executable, "-c", f"{hide}; {collect}", "--collect-only", "-qq", path]
    done = run(argv, cwd=TOP, check=False)
    assert done.status == 0, done.stdout
