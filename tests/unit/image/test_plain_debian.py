"""The presets that keep a node's packages from enabling services on a plain Debian."""

from __future__ import annotations

import shutil
from pathlib import Path

from agent.core.process import run
from image.core.stack_source import DEFAULT_STACK, find_stack_file, read_stack_source
from image.packaging.plain_debian import write_presets

UNITS = Path("/usr/lib/systemd/system")


def test_a_responder_of_sssd_does_not_enable_its_socket(tmp_path):
    """Debian's package applies the presets to each responder's service and socket."""
    write_presets(read_stack_source(find_stack_file(DEFAULT_STACK)).stack, tmp_path)
    (units := tmp_path / "usr/lib/systemd/system").mkdir()
    names = [Path(shutil.copy(x, units)).name for x in UNITS.glob("sssd-nss.*")]
    assert len(names) == 2
    for name in names:
        run(["systemctl", f"--root={tmp_path}", "--preset-mode=enable-only", "preset", name])
    assert not list(tmp_path.glob("etc/systemd/system/*/*"))
