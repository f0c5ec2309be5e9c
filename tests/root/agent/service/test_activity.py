"""A node reports the work on its guests when it begins and ends."""

import json

from agent.node.guest_lock import FOLDER, lock_guest
from tests.root.agent.service.clients import NOBODY, connect_as


def test_work_on_a_guest_is_reported_without_a_poll(service, monkeypatch):
    monkeypatch.setattr("agent.node.guest_lock.FOLDER", FOLDER)
    head = "POST /v1/operations/activity.follow HTTP/1.0\r\nContent-Length: 14\r\n\r\n"
    with connect_as(NOBODY, "slipway-viewers") as connection, connection.makefile("rb") as lines:
        connection.settimeout(120)
        connection.sendall(f'{head}{{"request":{{}}}}'.encode())
        replies = (json.loads(line) for line in lines if line.startswith(b'{"message'))
        activities = (json.loads(reply["message"]["text"]) for reply in replies)
        own = (activity["busy"] for activity in activities if activity["node"] == "node1")
        assert next(own) == {}
        with lock_guest("web", "backup run"):
            assert next(filter(None, own)) == {"web": {"what": "backup run", "task": ""}}
        assert {} in own
