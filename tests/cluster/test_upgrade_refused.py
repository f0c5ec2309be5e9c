"""A member that would skip the previous release refuses the upgrade before anything changes."""

import shutil

import pytest

from agent.core.process import run
from agent.lifecycle.upgrade.releases import REPOSITORY
from image.packaging.agent_deb import agent_deb_path
from tests.cluster.ceph_steps import sh
from tests.cluster.laboratory import laboratory
from tests.cluster.members import define, domain, start_hosts
from tests.cluster.released import PREVIOUS, released_layer, released_scripts
from tests.cluster.upgrades import publish_build

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

OLD = "0.3.0"
STATE = "dpkg --list; dpkg --verify slipway; virsh domid web; slipway upgrade status"


def test_the_refusal_names_the_previous_release(tmp_path):
    with laboratory("refuse", released=released_layer(OLD)) as lab:
        lab.scripts = released_scripts(OLD)
        node = lab.create(1)
        start_hosts([node])
        define(node, domain("web"))
        sh(node, "virsh start web")
        publish_build(tmp_path, 1)
        run(["cp", "--recursive", tmp_path / REPOSITORY, node.root / "srv"])
        shutil.copy(agent_deb_path(tmp_path / "build1"), node.root / "root/new.deb")
        before = sh(node, STATE)
        accepted = "--accept space --accept members --accept guests --accept release"
        for line in (
            f"slipway upgrade check --from /srv/{REPOSITORY}",
            f"slipway upgrade start --from /srv/{REPOSITORY} {accepted}",
            "dpkg --install new.deb",
        ):
            refused = node.run(line.split(), check=False)
            output = (refused.stdout + refused.stderr).lower().replace("-", " ")
            assert refused.status == 1 and f"upgrade to {PREVIOUS} first" in output, refused
            assert sh(node, STATE) == before
        assert sh(node, "slipway --version") == f"slipway {OLD}"
