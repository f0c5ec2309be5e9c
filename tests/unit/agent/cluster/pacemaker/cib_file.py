"""A CIB in a file."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.cluster.pacemaker.cib import Cib
from agent.core import process

EMPTY = """<cib crm_feature_set="3.20.1" validate-with="pacemaker-3.10" epoch="1" num_updates="1"
admin_epoch="0"><configuration><crm_config/><nodes/><resources/><constraints/></configuration>
<status/></cib>"""


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Cib:
    file = tmp_path / "cib.xml"
    file.write_text(EMPTY)
    monkeypatch.setitem(process.ENVIRONMENT, "CIB_file", str(file))
    return Cib()
