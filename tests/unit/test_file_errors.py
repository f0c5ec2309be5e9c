"""A refused file's error names the cause."""

import pytest

from agent.core.errors import SlipwayError
from agent.guests.vm.user_data import check_user_data
from agent.node.ovs.model import parse_config
from agent.storage.registry import parse_file
from installer.inventory.files import read_inventory_file


@pytest.mark.parametrize(
    "read, text, cause",
    [
        (check_user_data, "```yaml\n#cloud-config\n```\n", "Markdown code fence"),
        (check_user_data, "---\n#cloud-config\n", "put it above ---"),
        (parse_file, 'server = "nas"\n', "the key 'kind' is missing"),
        (parse_config, '[[bridges]]\nname = "br0"\nmtu = "9000"\n', "without quotes"),
    ],
)
def test_a_text(read, text, cause):
    with pytest.raises(SlipwayError, match=cause):
        read(text)


@pytest.mark.parametrize(
    "content, cause",
    [
        (b"```json\n{}\n```\n", "Markdown code fence"),
        (b"{\n// a server\n}\n", "no such comments"),
        (b'{"schema_version": "1"}', "without quotes"),
        (b'{"cpu_model": "\xe9"}', "Save it as UTF-8"),
    ],
)
def test_an_inventory(tmp_path, content, cause):
    (tmp_path / "inventory").write_bytes(content)
    with pytest.raises(SlipwayError, match=cause):
        read_inventory_file(tmp_path / "inventory")
