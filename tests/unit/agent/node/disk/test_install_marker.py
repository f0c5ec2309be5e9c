"""A node that has started is finished: nobody may take its disks for empty."""

from __future__ import annotations

import json

import pytest

from agent.core import process
from agent.node import ceph
from agent.node.disk import install_marker


@pytest.mark.parametrize(
    ("kind", "name"), [(None, "system"), (ceph.PARTITION_TYPE, ceph.PARTITION_NAME)]
)
def test_the_mark_goes_and_nothing_else(tmp_path, monkeypatch, kind, name):
    image = tmp_path / "disk"
    image.write_bytes(b"")
    process.run(["truncate", "--size=64M", image])
    table = 'label: gpt\nsize=8M, name="esp"\nname="slipway-unfinished-0123456789-1"\n'
    process.run(["sfdisk", "--quiet", image], input=table)
    parts = [
        {"partlabel": None, "partn": None, "pkname": None},
        {"partlabel": "esp", "partn": 1, "pkname": "sda"},
        {"partlabel": "slipway-unfinished-0123456789-1", "partn": 2, "pkname": "sda"},
    ]
    parts = [part | {"parttype": kind} for part in parts]

    def run(argv):
        if argv[0] == "lsblk":
            # The real one knows these columns too.
            assert "blockdevices" in json.loads(process.run(argv).stdout)
            return process.ProcessResult(tuple(argv), 0, json.dumps({"blockdevices": parts}), "")
        return process.run([str(image) if word == "/dev/sda" else word for word in argv])

    monkeypatch.setattr(install_marker, "run", run)
    install_marker.clear_markers()
    found = json.loads(process.run(["sfdisk", "--json", image]).stdout)["partitiontable"]
    assert [part["name"] for part in found["partitions"]] == ["esp", name]
