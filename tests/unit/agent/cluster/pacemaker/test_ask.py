"""Questions to Pacemaker: within one look each program runs once."""

from __future__ import annotations

from pathlib import Path

from agent.cluster import address
from agent.cluster.pacemaker import sbd
from agent.cluster.pacemaker.ask import one_look
from agent.cluster.pacemaker.cib import Cib, read
from agent.core import command
from tests.places import DATA
from tests.unit.agent.own_node import own_folders, stand_in


def test_one_look_asks_once(tmp_path: Path) -> None:
    with own_folders(tmp_path):
        real = command.run(["which", "cibadmin"]).stdout.strip()
        asked = Path("/etc/asked")
        recorded = DATA / "pacemaker/cib.xml"
        stand_in("cibadmin", f'echo "$*" >>{asked}\nCIB_file={recorded} {real} "$@"')

        def look() -> object:
            resources = len(read().findall("configuration/resources/primitive"))
            return resources, Cib().texts(), address.read(), sbd.fencing_seconds()

        apart = look()
        assert len(asked.read_text().splitlines()) == 4
        asked.unlink()
        with one_look():
            assert look() == look() == apart == (4, {}, None, 0)
        assert asked.read_text() == "--query --scope configuration\n"
        assert look() == apart
        assert len(asked.read_text().splitlines()) == 5
