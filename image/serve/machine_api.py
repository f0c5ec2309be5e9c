"""The HTTP API for machines: boot decisions, answer files, events and logs."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from sqlite3 import Connection
from typing import TypeVar
from urllib.parse import quote

from starlette.requests import Request
from starlette.responses import JSONResponse, PlainTextResponse, Response
from starlette.routing import Route

from agent.core.errors import SlipwayError
from agent.core.template import render
from image.serve import (
    address_probe,
    allocation,
    answer_access,
    bmc_access,
    boot,
    facts,
    kits,
    machines,
    netboot_scripts,
    reports,
    tokens,
)
from image.serve.answer_access import ApprovalPendingError, RequestDeniedError
from image.serve.answers import AnswerRenderError, BmcOffer, withdraw_unsent_answer
from image.serve.boot import BootDecision
from image.serve.documents import parse_json
from image.serve.facts import MachineFacts
from image.serve.load_site import LoadedSite
from image.serve.match import AmbiguousMatchError
from image.serve.store import StateDatabase
from image.serve.web import BadRequest, client_address, read_bearer_token, read_body
from installer.answers.fetch import ALREADY_INSTALLED_STATUS, BOOT_FROM_DISK_BODY

IDENTITY_BYTES = 1 << 20
EVENTS_BYTES = 4 << 20
LOG_BYTES = 4 << 20

T = TypeVar("T")

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class ServerUrls:
    """The URLs at which machines reach the server.

    Attributes:
        http, https: The base URLs, without a trailing slash.
        static: The URL of the netboot tree.
        fingerprint: The SHA-256 fingerprint of the certificate.
    """

    http: str
    https: str
    static: str
    fingerprint: str


class MachineApi:
    """The request handlers for boot loaders, installers and agents."""

    def __init__(
        self,
        store: StateDatabase,
        loaded: LoadedSite,
        addresses: ServerUrls,
        netboot: Path,
        find_bmc: Callable[[MachineFacts], Mapping[str, str] | None] = lambda _: None,
    ) -> None:
        self._find_bmc = find_bmc
        self._store = store
        self._loaded = loaded
        self._addresses = addresses
        self._netboot = netboot
        self._clusters = kits.map_groups_to_clusters(loaded.site.groups)

    def routes(self) -> list[Route]:
        """Return the routes of the handlers."""
        return [
            Route("/boot/ipxe", self.ipxe),
            Route("/boot/grub", self.grub),
            Route("/grub/grub.cfg", self.grub_first),
            Route("/answer", self.answer, methods=["POST"]),
            Route("/bmc", self.bmc, methods=["POST"]),
            Route("/events", self.events, methods=["POST"]),
            Route("/logs", self.logs, methods=["POST"]),
        ]

    async def ipxe(self, request: Request) -> Response:
        """Serve the iPXE script. Without a query, it is one that asks again with the MAC
        address.
        """
        if not request.query_params:
            return PlainTextResponse(render("serve/first.ipxe", http=self._addresses.http))
        decision = await self._decide(request)
        if decision.boot == "disk":
            return PlainTextResponse(netboot_scripts.render_ipxe_disk_boot_script())
        if decision.boot == "hold":
            # iPXE leaves characters of a serial number unescaped that its scripts cannot contain.
            query = quote(request.scope["query_string"], safe="=&%+:")
            again = f"{self._addresses.http}/boot/ipxe?{query}"
            return PlainTextResponse(netboot_scripts.render_ipxe_wait_script(again))
        return PlainTextResponse(
            netboot_scripts.render_ipxe_install_script(self._tree(), self._parameters(decision))
        )

    async def grub(self, request: Request) -> Response:
        """The script for GRUB."""
        decision = await self._decide(request)
        if decision.boot == "disk":
            return PlainTextResponse(netboot_scripts.render_grub_disk_boot_script())
        if decision.boot == "hold":
            new = decision.machine.state == "seen"
            return PlainTextResponse(netboot_scripts.render_grub_wait_script(node=new))
        return PlainTextResponse(
            netboot_scripts.render_grub_install_script(self._tree(), self._parameters(decision))
        )

    async def grub_first(self, _request: Request) -> Response:
        """GRUB's first configuration, which asks for the script."""
        return PlainTextResponse(netboot_scripts.render_grub_bootstrap_config(self._addresses.http))

    async def answer(self, request: Request) -> Response:
        """The answer of the machine whose identity is posted."""
        token = read_bearer_token(request)
        known = facts.parse_installer_host_facts(_parse(await read_body(request, IDENTITY_BYTES)))
        hook = (f"{self._addresses.https}/events", self._addresses.fingerprint)
        try:
            content = await self._serve(known, token, client_address(request), hook)
        except (
            RequestDeniedError,
            ApprovalPendingError,
            AnswerRenderError,
            AmbiguousMatchError,
        ) as error:
            why = ": ".join(filter(None, (error.message, error.hint)))
            await self._change(lambda db: _explain(db, token, why))
            raise
        if content is None:
            return JSONResponse(BOOT_FROM_DISK_BODY, ALREADY_INSTALLED_STATUS)
        return Response(content, media_type="application/json")

    async def _serve(
        self, known: MachineFacts, token: str, address: str, hook: tuple[str, str]
    ) -> bytes | None:
        """Render an answer whose IP addresses are unused; None if the machine keeps its node."""
        table = self._find_bmc(known)
        bmc = BmcOffer(table, netboot_scripts.has_old_installer(self._netboot)) if table else None

        def give(db: Connection, others: Collection[str]) -> tuple[bytes | None, frozenset[str]]:
            machine = tokens.check_token(db, token, "answer").machine
            if others:
                allocation.exclude_conflicting_addresses(db, others)
                withdraw_unsent_answer(db, machine)
            content = answer_access.serve_answer(db, self._loaded, known, token, address, hook, bmc)
            return content, allocation.list_allocated_addresses(db, machine)

        others: frozenset[str] = frozenset()
        while True:
            content, given = await self._change(partial(give, others=others))
            if content is None:
                return None
            others = await address_probe.addresses_in_use(given, known.macs)
            if not others:
                return content
            log.warning(
                "%s is in use by another host; the machine gets another address", ", ".join(others)
            )

    async def bmc(self, request: Request) -> Response:
        """The BMC of a node that has joined its cluster."""
        token, address = read_bearer_token(request), client_address(request)
        known = await self._change(lambda db: bmc_access.admit_request(db, token, address))
        if not (table := self._find_bmc(known)):
            raise AnswerRenderError("the site file has no BMC that is known to fence this machine")
        return JSONResponse(dict(table))

    async def events(self, request: Request) -> Response:
        """Receive the reports of an installer or an agent."""
        token = read_bearer_token(request)
        news = reports.parse_reports(await read_body(request, EVENTS_BYTES))
        await self._change(lambda db: reports.apply_reports(db, token, news, self._clusters))
        return Response(status_code=204)

    async def logs(self, request: Request) -> Response:
        """Receive a log as text. The `source` parameter names the program that wrote it."""
        token = read_bearer_token(request)
        text = (await read_body(request, LOG_BYTES)).decode(errors="replace")
        source = request.query_params.get("source", "installer")[:40]
        await self._change(lambda db: reports.add_log(db, token, source, text))
        return Response(status_code=204)

    async def _decide(self, request: Request) -> BootDecision:
        known = facts.parse_boot_query(request.query_params)
        return await self._change(
            lambda db: boot.decide_boot(db, self._loaded, known, client_address(request))
        )

    async def _change(self, change: Callable[[Connection], T]) -> T:
        return await asyncio.wrap_future(self._store.change(change))

    def list_kernel_parameters(self, decision: BootDecision, further: Sequence[str]) -> list[str]:
        """Return the whole kernel command line of a machine that is to install."""
        return list(self._tree().with_parameters((*self._parameters(decision), *further)))

    def _tree(self) -> netboot_scripts.NetbootTree:
        try:
            return netboot_scripts.read_netboot_tree(self._netboot, self._addresses.static)
        except OSError as error:
            raise SlipwayError(
                f"cannot be read: {error.strerror}",
                where=str(error.filename),
                hint="Build the netboot files with: slipway build",
            ) from None

    def _parameters(self, decision: BootDecision) -> tuple[str, ...]:
        """Return the kernel parameters that point the installer to this server."""
        here, fingerprint = self._addresses.https, self._addresses.fingerprint
        return (
            f"slipway.answer={here}/answer",
            f"slipway.answer-token={decision.answer_token.get_secret_value()}",
            f"slipway.answer-timeout={self._loaded.site.server.answer_timeout}",
            f"slipway.events={here}/events",
            f"slipway.events-token={decision.events_token.get_secret_value()}",
            f"slipway.answer-fingerprint={fingerprint}",
            f"slipway.events-fingerprint={fingerprint}",
        )


def _parse(content: bytes) -> object:
    try:
        return parse_json(content)
    except ValueError:
        raise BadRequest("the body is not JSON") from None


def _explain(db: Connection, token: str, why: str) -> None:
    """Show on the page why the machine has no answer."""
    try:
        number = tokens.check_token(db, token, "answer").machine
    except tokens.InvalidTokenError:
        return
    machines.record_refusal(db, machines.read_machine(db, number), why)
