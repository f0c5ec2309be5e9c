"""rsync sends a stopped VM's volume into the target's file or device, and nowhere else."""

import os
from contextlib import ExitStack
from pathlib import Path

import pytest

from agent.core.process import run
from agent.guests.vm.migration.offline import LocalVolume, build_rsync_argv
from agent.guests.vm.migration.uploads import RSYNC_MODULE, render_rsync_config
from agent.ha.transfers.model import Route

SIZE = 8 << 20


def send(tmp_path, source, target, name=""):
    config, shell = tmp_path / "rsyncd.conf", tmp_path / "shell"
    config.write_text(render_rsync_config(target))
    shell.write_text(f"exec rsync --server --daemon --config={config} .\n")
    volume = LocalVolume("local", source.name, source, SIZE, source.is_file())
    argv = (*build_rsync_argv(volume, Route("", 100)), f"--rsh=sh {shell}")
    return run((*argv, f"node2::{RSYNC_MODULE}/{name or target.name}"), check=False)


@pytest.fixture
def files(tmp_path):
    source, target = tmp_path / "source", tmp_path / "wéb [1].qcow2"
    source.write_bytes(os.urandom(4096))
    run(["truncate", f"--size={SIZE}", source, target])
    return source, target


def test_a_file_stays_sparse(tmp_path, files):
    source, target = files
    before = target.stat()
    assert send(tmp_path, source, target).stderr == ""
    assert target.read_bytes() == source.read_bytes()
    assert target.stat().st_ino == before.st_ino and target.stat().st_blocks * 512 < SIZE // 8
    assert send(tmp_path, source, target, "other").status and not (tmp_path / "other").exists()


def test_a_device_is_overwritten(tmp_path, files):
    files[1].write_bytes(b"x" * SIZE)
    with ExitStack() as stack:
        devices = []
        for file in files:
            devices.append(Path(run(["losetup", "--find", "--show", file]).stdout.strip()))
            stack.callback(run, ["losetup", "--detach", devices[-1]])
        (link := tmp_path / "link").symlink_to(devices[0])
        assert send(tmp_path, link, devices[1]).stderr == ""
        assert devices[1].is_block_device() and devices[1].read_bytes() == files[0].read_bytes()
