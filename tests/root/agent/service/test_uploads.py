"""An upload is one stream, which only an administrator can send, and only to its hidden file."""

import json
import os
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from agent.core.files import temporary_path
from agent.guests.images.staging import Destination, verify_start
from agent.runtime.dispatch import protocol
from tests.root.agent.service.clients import NOBODY, connect_as
from tests.unit.agent.guests.images.samples import ISO

DATA = os.urandom((2 << 20) + 7)


@pytest.fixture
def partial(service):
    (path := temporary_path(Path("/var/lib/slipway/image"))).touch()
    return path


def upload(path, group, size=len(DATA)):
    """Return the last reply."""
    body = json.dumps({"request": {"partial": str(path), "size_bytes": size}})
    head = f"POST {protocol.UPLOAD_ROUTE} HTTP/1.0\r\nContent-Length: {len(body)}"
    with connect_as(NOBODY, group) as connection, connection.makefile("rb") as lines:
        connection.settimeout(120)
        connection.sendall(f"{head}\r\n\r\n{body}".encode())
        replies = (json.loads(line) for line in lines if line.startswith(b"{"))
        if (first := next(replies)).get("error"):
            return first
        connection.sendall(DATA)
        return [*replies][-1]


def test_the_data_arrives_unchanged(partial):
    assert upload(partial, "sudo") == {"result": None}
    assert partial.read_bytes() == DATA


def test_an_operator_and_another_file_are_refused(partial):
    assert upload(partial, "slipway-operators")["error"]["code"] == "forbidden"
    (other := partial.with_name("other")).touch()
    assert upload(other, "sudo")["error"]["code"] == "invalid"
    assert partial.read_bytes() == other.read_bytes() == b""


@pytest.mark.parametrize(("name", "start"), [("a.iso", DATA[:65536]), ("a.qcow2", ISO)], ids=len)
def test_the_start_reveals_a_wrong_format(name, start):
    with pytest.raises(SlipwayError, match="ISO"):
        verify_start(Destination(storage="local", kind="image", name=name), start)
