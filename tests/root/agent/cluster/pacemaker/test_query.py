"""Questions to Pacemaker: within one look each program runs once."""

from __future__ import annotations

from pathlib import Path

from agent.cluster import floating_ip
from agent.cluster.pacemaker import sbd
from agent.cluster.pacemaker.cib import Cib, read_configuration
from agent.cluster.pacemaker.query import cached_queries
from agent.core import process
from tests.places import DATA
from tests.unit.agent.own_node import own_folders, stand_in


def test_one_look_asks_once(tmp_path: Path) -> None:
    with own_folders(tmp_path):
        real = process.run(["which", "cibadmin"]).stdout.strip()
        asked = Path("/etc/asked")
        recorded = DATA / "pacemaker/cib.xml"
        stand_in("cibadmin", f'echo "$*" >>{asked}\nCIB_file={recorded} {real} "$@"')

        def look() -> object:
            resources = len(read_configuration().findall("configuration/resources/primitive"))
            return (
                resources,
                Cib().texts(),
                floating_ip.read_virtual_ip(),
                sbd.read_fencing_timeout(),
            )

        apart = look()
        assert len(asked.read_text().splitlines()) == 4
        asked.unlink()
        with cached_queries():
            assert look() == look() == apart == (4, {}, None, 0)
        assert asked.read_text() == "--query --scope configuration\n"
        assert look() == apart
        assert len(asked.read_text().splitlines()) == 5
