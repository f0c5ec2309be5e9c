"""An HA-managed container is not asked to stop while it could not unmount its disk."""

import pytest

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.guests import power
from agent.guests.container import driver
from agent.storage.ceph import availability
from agent.storage.ceph.model import POOL, CephProblem, CephStatus


@pytest.mark.parametrize(
    ("pool", "problem", "is_refused"),
    [(POOL, "OSD_FULL", True), (POOL, "OSD_NEARFULL", False), ("other", "OSD_FULL", False)],
)
def test_a_stop_waits_for_space(tmp_path, monkeypatch, pool, problem, is_refused):
    (copy := tmp_path / "copy").write_text(f'# slipway-disks: {{"pool": "{pool}"}}\n')
    status = CephStatus(problems=[CephProblem(name=problem, level="critical", what="")])
    monkeypatch.setattr(driver, "definition_copy_path", lambda _key: copy)
    monkeypatch.setattr(availability, "RULES", copy)
    monkeypatch.setattr(availability, "read_status", lambda: status)
    monkeypatch.setattr(power, "_find_existing", lambda *_: "container-web")
    if is_refused:
        with pytest.raises(SlipwayError, match="its node would be fenced"):
            power.plan_stop("container", "web", power.Shutdown(), ClusterSnapshot())
    else:
        assert (
            "Stopped"
            in power.plan_stop("container", "web", power.Shutdown(), ClusterSnapshot())[0].argv
        )
