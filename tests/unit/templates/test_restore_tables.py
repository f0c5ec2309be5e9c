"""A restart of nftables.service does not leave the node without Slipway's tables."""

import os

from agent.core.process import run
from agent.core.template import TEMPLATES

PACKAGE = TEMPLATES / "package"
UNITS = PACKAGE / "usr/lib/systemd/system"
SCRIPT = "usr/lib/slipway/restore-tables"


def restore(folder, active):
    """Run the script while these units are active, and return the commands that it runs."""
    scripts = {
        "systemctl": f'[ "$2" != is-active ] || exec expr "{active}" : ".*$3" >/dev/null',
        "nft": "",
    }
    for name, script in scripts.items():
        (folder / name).write_text(f'#!/bin/sh\n{script}\necho {name} "$@"\n')
        (folder / name).chmod(0o755)
    return run([PACKAGE / SCRIPT], env={"PATH": f"{folder}:{os.environ['PATH']}"}).stdout


def test_every_unit_that_loads_a_table_runs_again(tmp_path):
    drop_in = (UNITS / "nftables.service.d/slipway.conf").read_text().splitlines()
    assert {f"ExecStartPost=-/{SCRIPT}", f"ExecReload=-/{SCRIPT}"} <= set(drop_in)
    loaders = {x.name for x in UNITS.glob("*.service") if "nftables.service" in x.read_text()}
    # The second unit also loads the table that the first one loads at boot.
    loaders ^= {"slipway-firewall-node.service", "slipway-firewall-sync.service"}
    words = restore(tmp_path, "basic.target stunnel@slipway.service").split()
    assert {*loaders, "/etc/slipway/tunnel.nft"} <= set(words)


def test_nothing_is_loaded_before_its_time(tmp_path):
    assert restore(tmp_path, "") == ""
    assert "tunnel" not in restore(tmp_path, "basic.target")
