"""A stack's unit names are checked against real squashfs images."""

from __future__ import annotations

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node.stack import Role, SoftwareStack
from image.rootfs.unit_names import check_unit_names

FILES = (
    "base/etc/init.d/tunnel",
    "node/etc/systemd/system/site.timer",
    "node/etc/systemd/system/multi-user.target.wants/removed.service",
    "node/usr/lib/systemd/system/nfs-server.service",
    "node/usr/lib/systemd/system/report@.service",
    "node/usr/lib/systemd/user/desktop.service",
    "zfs/usr/lib/systemd/system/zfs-zed.service",
)


@pytest.fixture(scope="module")
def check(tmp_path_factory):
    folder = tmp_path_factory.mktemp("images")
    for name in FILES:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()
    images = [folder / "node.squashfs", folder / "zfs.squashfs"]
    for image in images:
        run(["mksquashfs", image.with_suffix(""), image])

    def check_role(**lists):
        roles = (Role(name="site", summary="", **lists),)
        stack = SoftwareStack(
            name="acme", summary="", suite="", components=(), kernel="", roles=roles
        )
        check_unit_names(stack, images, folder / "base")

    return check_role


def test_units_of_all_images_instances_and_disabled_init_scripts_are_accepted(check):
    units = ("nfs-server.service", "site.timer", "report@a.b.service", "zfs-zed.service")
    check(units=units, disabled=(*units, "tunnel.service"))


@pytest.mark.parametrize(
    "name",
    ["site.service", "removed.service", "desktop.service", "tunnel.service", "site@a.timer"],
)
def test_a_unit_that_a_node_cannot_start_is_refused(check, name):
    with pytest.raises(SlipwayError, match=f"{name} in `units` of the role site"):
        check(units=(name,))


def test_all_misspelled_names_are_reported_at_once(check):
    with pytest.raises(SlipwayError) as raised:
        check(units=("nfs-sever.service",), disabled=("other.socket",))
    assert raised.value.message.endswith(
        ": nfs-sever.service in `units` of the role site (did you mean nfs-server.service?); "
        "other.socket in `disabled` of the role site"
    )
