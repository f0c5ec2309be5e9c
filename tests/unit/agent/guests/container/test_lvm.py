"""A copy of a volume, by the real dd."""

from __future__ import annotations

from pathlib import Path

from agent.core.process import run
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.node.storage import LvmThin

SIZE = 12 << 20


def test_a_clone_without_a_thin_pool_has_nothing_of_an_earlier_volume(tmp_path: Path) -> None:
    source, clone = tmp_path / "container-web", tmp_path / "container-copy"
    source.write_bytes(b"web".ljust(SIZE, b"\0"))
    clone.write_bytes(b"x" * SIZE)
    volumes = ContainerVolumes(LvmThin(volume_group="vg"))
    commands = volumes["copy"].plan_copy(volumes["web"], SIZE)
    (argv,) = (each.argv for each in commands if each.argv[0] == "dd")
    # As a device, the file keeps what is not written.
    run([*(word.replace("/dev/vg", str(tmp_path)) for word in argv), "conv=notrunc"])
    assert run(["cmp", source, clone], check=False).status == 0
