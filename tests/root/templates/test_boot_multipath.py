"""The boot parameter slipway.multipath= in the initrd."""

import pytest

from agent.core.process import run
from agent.core.template import TEMPLATES

SCRIPT = TEMPLATES / "initramfs/etc/initramfs-tools/scripts/init-top/00-slipway-multipath"
WWID = "35000c50012345678"
# The script may use no other programs: an initrd without BusyBox has few.
PROGRAMS = """PATH=/nowhere
modprobe() { :; }
mkdir() { /usr/bin/mkdir "$@"; }
cat() { /usr/bin/cat; }
"""


def run_script(folder, parameters):
    (folder / "cmdline").write_text(f"{parameters}\n")
    script = SCRIPT.read_text().replace("/proc/", f"{folder}/")
    for top in ("/etc/", "/run/"):
        script = script.replace(top, f"{folder}{top}")
    assert run(["sh", "-c", PROGRAMS + script]).stderr == ""


@pytest.mark.parametrize("rest", ["", " console=tty0 panic=60", '" RUN+="x'])
def test_the_paths_of_the_lun_are_claimed(tmp_path, rest):
    run_script(tmp_path, f"root=/dev/slipway/root slipway.multipath={WWID}{rest}")
    assert (tmp_path / "etc/multipath/wwids").read_text() == f"/{WWID}/\n"
    (rules,) = (tmp_path / "run/udev/rules.d").iterdir()
    assert f'ENV{{ID_SERIAL}}=="{WWID}", ' in rules.read_text()


@pytest.mark.parametrize("parameters", ["root=/dev/slipway/root ro", "slipway.multipath= ro"])
def test_nothing_happens_without_a_lun(tmp_path, parameters):
    run_script(tmp_path, parameters)
    assert [path.name for path in tmp_path.iterdir()] == ["cmdline"]
