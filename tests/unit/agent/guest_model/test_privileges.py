"""Whether a container's root is the node's root."""

import pytest

from agent.guest_model.container import ContainerConfig


@pytest.mark.parametrize(
    "mappings, expected",
    [
        ((), True),
        (("u 0 100000 65536", "g 0 100000 65536"), False),
        (("u 0 0 1", "u 1 100000 65535"), True),
        (("u 0 100000 65536", ""), True),
        (("", "u 0 100000 65536"), False),
    ],
)
def test_root_must_be_mapped_to_another_user(mappings, expected):
    text = "".join(f"lxc.idmap = {each}\n" for each in mappings)
    assert ContainerConfig(text).is_privileged == expected
