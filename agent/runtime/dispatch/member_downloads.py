"""Downloads templates and releases from the template stores of other members."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from http import HTTPStatus
from http.client import HTTPException
from urllib.parse import urlsplit

import requests
import urllib3

from agent.cluster.pacemaker.corosync_conf import CorosyncNode
from agent.cluster.previous_release import channels
from agent.core.http_client import HttpError, TransientHttpError
from agent.core.http_download import STATUSES, Downloader
from agent.runtime.dispatch import client, protocol
from agent.runtime.dispatch.member_streams import connect_promptly, find_member


def format_store_url(node: str, path: str = "") -> str:
    """Return the URL at which a MemberDownloader finds a path of a member's template store."""
    return f"member://{node}/{path}".removesuffix("/")


class MemberDownloader(Downloader):
    """Takes the URLs of `format_store_url`. A member of the previous release has another port."""

    @contextmanager
    def _get(self, url: str, headers: dict[str, str]) -> Iterator[requests.Response]:
        parts = urlsplit(url)
        path, node = parts.path.removeprefix("/"), find_member(parts.netloc)
        if node is None:
            raise HttpError(f"{parts.netloc} is not a member of this node's cluster")
        with _open_file(node, path, headers) as response:
            if response.status_code in STATUSES:
                yield response
                return
        if response.status_code != HTTPStatus.NOT_FOUND or not channels.is_served():
            raise HttpError(f"HTTP status {response.status_code}")
        with super()._get(channels.format_template_url(node.addresses[0], path), headers) as old:
            yield old


@contextmanager
def _open_file(
    node: CorosyncNode, path: str, headers: dict[str, str]
) -> Iterator[requests.Response]:
    route, seconds = protocol.TEMPLATE_ROUTE + path, client.SILENCE_SECONDS
    with ExitStack() as stack:
        try:
            connection = connect_promptly(node)
            got = stack.enter_context(client.open_document(connection, route, seconds, headers))
        except (client.ServiceUnreachable, OSError, HTTPException) as error:
            raise TransientHttpError(str(error).partition("\n")[0]) from None
        response = requests.Response()
        response.url, response.status_code = route, got.status
        response.headers.update(got.getheaders())
        # urllib3 notices a short body, and its errors differ from those of the caller's disk.
        response.raw = urllib3.HTTPResponse(got, dict(response.headers), preload_content=False)
        try:
            yield response
        except urllib3.exceptions.HTTPError:
            raise TransientHttpError("the response was truncated") from None
