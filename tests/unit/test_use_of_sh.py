"""The builder and the installer start their programs with `sh`; a node's commands avoid it."""

import sys

import pytest

from agent.core.process import run
from image.__main__ import main as builder
from installer.__main__ import main as installer
from tests.places import TOP


@pytest.mark.parametrize(("main", "command"), [(builder, "inspect"), (installer, "validate")])
def test_the_builder_and_the_installer_use_sh(main, command, monkeypatch, tmp_path):
    main([command, str(tmp_path / "missing")])
    monkeypatch.setattr("sh.Command", None)
    with pytest.raises(TypeError, match="not callable"):
        run(["true"])


def test_other_programs_do_not_import_it():
    code = "import sys, agent.core.process as p; p.run(['true']); print('sh' in sys.modules)"
    assert run([sys.executable, "-c", code], cwd=TOP).stdout == "False\n"
