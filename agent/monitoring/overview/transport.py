"""Requests a status report from the service of this node, or of another member."""

from __future__ import annotations

import socket
from http import HTTPStatus
from http.client import HTTPException

from pydantic import ValidationError

from agent.core.errors import SlipwayError
from agent.monitoring.overview.model import NodeReport, ReportSubject
from agent.runtime.dispatch import client, protocol
from agent.runtime.dispatch.member_streams import connect_promptly, find_member

THIS_NODE = "127.0.0.1"
# The server collects for at most 30 seconds.
REQUEST_TIMEOUT = 35.0
NO_RESPONSE = "does not respond"


def fetch(host: str, subject: ReportSubject) -> NodeReport:
    """Request a report, as root. A failure is returned in the report's `error`.

    `host` is THIS_NODE, or a member's name or address. The member's links are tried in order.
    """
    path = protocol.REPORT_ROUTE.format(subject=subject)
    try:
        with client.open_document(_connect(host), path, REQUEST_TIMEOUT) as response:
            if response.status == HTTPStatus.OK:
                return NodeReport.model_validate_json(response.read())
    except TimeoutError:
        return NodeReport(error=f"{NO_RESPONSE} within {REQUEST_TIMEOUT:g} seconds")
    except (SlipwayError, OSError, HTTPException, ValidationError):
        pass
    return NodeReport(error=NO_RESPONSE)


def _connect(host: str) -> socket.socket:
    if host == THIS_NODE:
        return client.connect_locally()
    node = find_member(host)
    if node is None:
        raise client.ServiceUnreachable(f"{host} is not a member of this node's cluster")
    return connect_promptly(node)
