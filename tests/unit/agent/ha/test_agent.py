"""Pacemaker's agent for guests: what it adds to the usual one."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.core.process import ProcessResult, run
from agent.core.template import TEMPLATES

AGENT = TEMPLATES / "package/usr/lib/slipway/guest-agent"
# Says what it was asked, and with how much time; `running` is there while its guest is.
USUAL = """#!/bin/sh
echo "$1 $OCF_RESKEY_CRM_meta_timeout" >>"$OCF_ROOT/said"
case $1 in
monitor) [ -e "$OCF_ROOT/running" ] || exit 7 ;;
stop) rm -f "$OCF_ROOT/running"; [ ! -e "$OCF_ROOT/stuck" ] ;;
esac
"""
SLIPWAY = (
    '#!/bin/sh\n[ ! -e "$OCF_ROOT/running" ] || exit 1\necho "$*" >>"$OCF_ROOT/said"\nexit 1\n'
)
LXC_STOP = '#!/bin/sh\necho "lxc-stop $*" >>"$OCF_ROOT/said"\n'
CONFIG = "/var/lib/slipway/definitions/container-mail.conf"


@pytest.fixture
def root(tmp_path: Path) -> Path:
    programs = {"resource.d/heartbeat/lxc": USUAL, "bin/slipway": SLIPWAY, "bin/lxc-stop": LXC_STOP}
    for path, text in programs.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(text)
        (tmp_path / path).chmod(0o755)
    return tmp_path


def ask(root: Path, action: str, **more: str) -> ProcessResult:
    environment = {
        "OCF_ROOT": str(root),
        "PATH": f"{root}/bin:/usr/bin:/bin",
        "OCF_RESKEY_config": CONFIG,
        "OCF_RESKEY_CRM_meta_timeout": "900000",
    }
    return run(["sh", AGENT, "lxc", action], check=False, env=environment | more)


def said(root: Path) -> list[str]:
    return (root / "said").read_text().splitlines()


def test_a_guest_is_replicated_after_it_has_stopped(root: Path) -> None:
    (root / "running").touch()
    # A replica that cannot be had does not keep the guest from starting elsewhere.
    assert ask(root, "stop").status == 0
    assert said(root) == ["monitor 900000", "stop 300000", "replicate finish container-mail"]


def test_a_guest_that_was_not_here_is_not(root: Path) -> None:
    assert ask(root, "stop").status == 0
    assert said(root) == ["monitor 900000", "stop 300000"]


def test_all_else_is_as_usual(root: Path) -> None:
    assert ask(root, "monitor").status == 7
    (root / "stuck").touch()
    (root / "running").touch()
    assert ask(root, "stop").status == 1
    assert "replicate" not in " ".join(said(root))


def test_a_container_is_asked_to_stop_as_its_definition_says(root: Path) -> None:
    """It may name another signal than LXC's own."""
    (root / "running").touch()
    for _ in range(2):
        assert ask(root, "stop", OCF_RESKEY_container="mail").status == 0
    asked = f"lxc-stop --name mail --rcfile {CONFIG} --nowait"
    assert said(root)[1:3] == [asked, "stop 300000"] and said(root).count(asked) == 1


def test_a_suspended_container_counts_as_running(root: Path) -> None:
    for name, script in (
        ("lxc-info", "echo 'State: FROZEN'"),
        ("lxc-unfreeze", "touch $OCF_ROOT/running"),
    ):
        (root / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
        (root / "bin" / name).chmod(0o755)
    assert ask(root, "monitor", OCF_RESKEY_container="mail").status == 0
    assert ask(root, "stop", OCF_RESKEY_container="mail").status == 0
    assert said(root)[1].startswith("lxc-stop")
