"""The endpoint's HTTP application, which validates and rate-limits requests and forwards them.

* GET /v1/ca returns the CA certificate to any client, which compares it with its token.
* POST /v1/enrol exchanges a token's secret for a certificate.
* POST /v1/guests checks for guest names that the cluster already uses.
* POST /v1/kit tells a node whether its kit still admits it; see agent.cluster.forming.inquiry.
* POST /v1/ready, with the node's certificate, requests that the node be added.
* POST /v1/renew, with the node's certificate, renews it.
* PCS_ASKS are the local pcs's requests for the quorum device; see
agent.cluster.qdevice_certificates.
"""

from __future__ import annotations

import asyncio
import base64
import logging
from collections.abc import Awaitable, Callable
from typing import TypeVar

from pydantic import ValidationError
from starlette.applications import Starlette
from starlette.requests import ClientDisconnect, Request
from starlette.responses import JSONResponse, PlainTextResponse, Response
from starlette.routing import Route

from agent.cluster.enrolment_protocol import (
    KIT_PATH,
    MAXIMUM_BYTES,
    AddNodeCommand,
    CheckGuestNamesCommand,
    EnrolCommand,
    EnrolmentMessage,
    EnrolmentResponse,
    EnrolRequest,
    GuestNameCheckRequest,
    KitInquiry,
    KitInquiryCommand,
    QdeviceCertificateCommand,
    ReadyToJoinRequest,
    RenewCommand,
    RenewRequest,
)
from agent.cluster.qdevice_certificates import LOOPBACK, CertificateRole
from agent.cluster.trust import authority
from agent.core.errors import SlipwayError
from agent.core.rate_limit import RateLimit

# The timeout for receiving a request's body.
BODY_SECONDS = 10.0
# The numbers of concurrent and of waiting requests in each queue.
WORKERS, WAITING = 2, 8
# A source's burst, and its requests per second. A joining node sends two or three, and retries
# after 1, 2, 4 … 30 s.
RATE = (20, 1)
# The cost of a rejected token. After three, a source waits five seconds for each further attempt.
REFUSED_COST = 5.0
# The ASGI scope's key for the certificate that TLS has verified, DER.
PEER = "slipway.peer"

# The requests that pcs sends to the quorum device's pcsd. The second carries a signing request,
# which is ignored because the cluster already has its certificate.
PCS_ASKS: dict[tuple[str, str], CertificateRole] = {
    ("GET", "/remote/qdevice_net_get_ca_certificate"): "authority",
    ("POST", "/remote/qdevice_net_sign_node_certificate"): "cluster",
}

Ask = Callable[[EnrolmentMessage], Awaitable[EnrolmentResponse]]
AnyMessage = TypeVar("AnyMessage", bound=EnrolmentMessage)

log = logging.getLogger(__name__)


class ConcurrencyLimiter:
    """Limits the number of concurrent and of waiting requests."""

    def __init__(self) -> None:
        self._workers = asyncio.Semaphore(WORKERS)
        self._inside = 0

    async def run(self, work: Awaitable[EnrolmentResponse]) -> EnrolmentResponse:
        """Return the work's response, or status 503 if the queue is full."""
        if self._inside >= WORKERS + WAITING:
            asyncio.ensure_future(work).cancel()
            return EnrolmentResponse(status=503, error="too many requests at once; try again")
        self._inside += 1
        try:
            async with self._workers:
                return await work
        finally:
            self._inside -= 1


class EnrolmentEndpoint:
    """The request handlers. `certificate` is the CA's (PEM); `ask` calls the privileged helper."""

    def __init__(self, certificate: str, ask: Ask, limit: RateLimit) -> None:
        self._certificate = certificate
        self._ask = ask
        self._limit = limit
        # A separate queue keeps unauthenticated clients from crowding out enrolled nodes.
        self._unauthenticated = ConcurrencyLimiter()
        self._known = ConcurrencyLimiter()
        # pcs calls while a node is being added, which already occupies a worker of that queue.
        self._pcs = ConcurrencyLimiter()

    def application(self) -> Starlette:
        """The ASGI application."""
        routes = [
            Route("/v1/ca", self._limited(self._authority), methods=["GET"]),
            Route("/v1/enrol", self._limited(self._enrol), methods=["POST"]),
            Route("/v1/guests", self._limited(self._guests), methods=["POST"]),
            Route(KIT_PATH, self._limited(self._kit), methods=["POST"]),
            Route("/v1/ready", self._limited(self._ready), methods=["POST"]),
            Route("/v1/renew", self._limited(self._renew), methods=["POST"]),
            *(Route(path, self._limited(self._device), methods=[how]) for how, path in PCS_ASKS),
        ]
        return Starlette(routes=routes)

    def _limited(
        self, handler: Callable[[Request], Awaitable[Response]]
    ) -> Callable[[Request], Awaitable[Response]]:
        async def limited(request: Request) -> Response:
            seconds = self._limit.wait(_host(request))
            if seconds:
                return _refuse(429, "too many requests", {"Retry-After": f"{seconds:.0f}"})
            try:
                return await handler(request)
            except _Refused as refused:
                return refused.response
            except ClientDisconnect:
                return Response(status_code=400)
            except SlipwayError as error:
                log.error("%s", error)
                return _refuse(503, "the member could not handle the request; see its journal")

        return limited

    async def _authority(self, _request: Request) -> Response:
        return PlainTextResponse(self._certificate, media_type="application/x-pem-file")

    async def _enrol(self, request: Request) -> Response:
        asked = await _read(request, EnrolRequest)
        try:
            key = authority.public_pem(authority.verify_signing_request(asked.request))
        except SlipwayError as error:
            raise _Refused(_refuse(400, error.message)) from error
        command = EnrolCommand(
            id=asked.id, secret=asked.secret, node=asked.node, addresses=asked.addresses, key=key
        )
        return await self._ask_unauthenticated(command, request)

    async def _guests(self, request: Request) -> Response:
        asked = await _read(request, GuestNameCheckRequest)
        return await self._ask_unauthenticated(
            CheckGuestNamesCommand(**asked.model_dump()), request
        )

    async def _kit(self, request: Request) -> Response:
        asked = await _read(request, KitInquiry)
        return await self._ask_unauthenticated(KitInquiryCommand(**asked.model_dump()), request)

    async def _ask_unauthenticated(self, command: EnrolmentMessage, request: Request) -> Response:
        answer = await self._unauthenticated.run(self._ask(command))
        if answer.status == 403:
            self._limit.charge(_host(request), REFUSED_COST)
        return _respond(answer)

    async def _ready(self, request: Request) -> Response:
        certificate = _peer(request)
        asked = await _read(request, ReadyToJoinRequest)
        command = AddNodeCommand(id=asked.id, pcsd_token=asked.pcsd_token, certificate=certificate)
        return _respond(await self._known.run(self._ask(command)))

    async def _renew(self, request: Request) -> Response:
        certificate = _peer(request)
        await _read(request, RenewRequest)
        return _respond(await self._known.run(self._ask(RenewCommand(certificate=certificate))))

    async def _device(self, request: Request) -> Response:
        if _host(request) != LOOPBACK:
            raise _Refused(Response(status_code=404))
        which = PCS_ASKS[request.method, request.url.path]
        answer = await self._pcs.run(self._ask(QdeviceCertificateCommand(which=which)))
        if not answer.certificate:
            return _respond(answer)
        return PlainTextResponse(base64.b64encode(answer.certificate.encode()))


class _Refused(Exception):
    def __init__(self, response: Response) -> None:
        super().__init__()
        self.response = response


async def _read(request: Request, kind: type[AnyMessage]) -> AnyMessage:
    body = b""
    try:
        async with asyncio.timeout(BODY_SECONDS):
            async for chunk in request.stream():
                body += chunk
                if len(body) > MAXIMUM_BYTES:
                    raise _Refused(_refuse(413, "the request is too large"))
        return kind.model_validate_json(body)
    except TimeoutError:
        raise _Refused(_refuse(408, "the request timed out")) from None
    except ValidationError as error:
        # Report only the fields' names, because their values may be secret.
        places = {".".join(map(str, problem["loc"])) or "body" for problem in error.errors()}
        text = f"the request is not valid: {', '.join(sorted(places))}"
        raise _Refused(_refuse(400, text[:300])) from None


def _peer(request: Request) -> str:
    der = request.scope.get(PEER)
    if der is None:
        raise _Refused(_refuse(401, "a certificate of the cluster is needed"))
    return authority.der_to_pem(der)


def _respond(answer: EnrolmentResponse) -> Response:
    content = answer.model_dump(exclude_none=True, exclude={"status"})
    return JSONResponse(content, answer.status, {"Connection": "close"})


def _refuse(status: int, error: str, headers: dict[str, str] | None = None) -> Response:
    return JSONResponse({"error": error}, status, {"Connection": "close", **(headers or {})})


def _host(request: Request) -> str:
    # The socket serves both IP versions, and shows IPv4 addresses in their IPv6 form.
    return request.client.host.removeprefix("::ffff:") if request.client else ""
