"""The request handlers of the web UI and its JSON API."""

from __future__ import annotations

import asyncio
import functools
import json
import re
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from urllib.parse import parse_qsl

import jinja2
from starlette.datastructures import ImmutableMultiDict
from starlette.requests import Request
from starlette.responses import (
    HTMLResponse,
    JSONResponse,
    PlainTextResponse,
    RedirectResponse,
    Response,
    StreamingResponse,
)
from starlette.routing import BaseRoute, Mount, Route
from starlette.staticfiles import StaticFiles

from agent.core.rate_limit import RateLimit
from image.serve import machines
from image.serve.machines import Machine, MachineNotFoundError
from image.serve.page import buttons, metrics, overview, power
from image.serve.page.listing import list_machines
from image.serve.page.session import COOKIE, LOGIN_RATE, SESSION_SECONDS, Sessions
from image.serve.rack.servers import Rack
from image.serve.store import StateDatabase
from image.serve.web import (
    BadRequest,
    NotAuthorizedError,
    TooManyAttemptsError,
    client_address,
    read_body,
)

HERE = Path(__file__).parent
# Room for a button that is pressed for all machines.
FORM_BYTES = 1 << 20
# The polling interval for changes, and the keep-alive interval of the event stream.
LIVE_SECONDS = 1.0
QUIET_SECONDS = 15.0
HEADERS = {
    "Content-Security-Policy": "default-src 'none'; style-src 'self'; script-src 'self'; "
    "connect-src 'self'; img-src 'self'; form-action 'self'; frame-ancestors 'none'; "
    "base-uri 'none'",
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
}

Handler = Callable[["WebUiHandlers", Request], Awaitable[Response]]


def _row_number(request: Request) -> int:
    """The number in the path. Raises MachineNotFoundError if it is beyond SQLite's range."""
    text = request.path_params["number"]
    if not re.fullmatch("[0-9]{1,18}", text):
        raise MachineNotFoundError("there is no such number")
    return int(text)


def require_session(handler: Handler) -> Handler:
    """Require a session, and redirect other clients to the login."""

    @functools.wraps(handler)
    async def guarded(page: WebUiHandlers, request: Request) -> Response:
        if not page.cookie(request):
            return RedirectResponse("/login", 303)
        return await handler(page, request)

    return guarded


class WebUiHandlers:
    """The web UI. Reads use their own connection, which never waits for the writer."""

    def __init__(self, store: StateDatabase, sessions: Sessions, rack: Rack | None = None) -> None:
        self._store = store
        self._rack = rack if rack and rack.servers else None
        self._sessions = sessions
        self._guesses = RateLimit(*LOGIN_RATE)
        self._templates = jinja2.Environment(
            loader=jinja2.FileSystemLoader(HERE / "templates"),
            autoescape=True,
            undefined=jinja2.StrictUndefined,
            trim_blocks=True,
            lstrip_blocks=True,
        )

    def routes(self) -> list[BaseRoute]:
        """Return the routes of the handlers."""
        return [
            Route("/", self.index),
            Route("/login", self.login_form),
            Route("/login", self.login, methods=["POST"]),
            Route("/logout", self.logout, methods=["POST"]),
            Route("/machines/{number}", self.machine),
            Route("/machines/{button}", self.press, methods=["POST"]),
            Route("/machines/{number}/{button}", self.command, methods=["POST"]),
            Route("/power", self.show_power),
            Route("/power/{button}", self.press_power, methods=["POST"]),
            Route("/logs/{number}", self.log),
            Route("/live", self.live),
            Route("/api/machines", self.api),
            Route("/metrics", self.metrics),
            Mount("/static", StaticFiles(directory=HERE / "static")),
        ]

    def cookie(self, request: Request) -> str:
        """Return the request's session cookie if it is valid, and otherwise an empty string."""
        cookie = request.cookies.get(COOKIE, "")
        return cookie if cookie and self._sessions.valid(cookie) else ""

    @require_session
    async def index(self, request: Request) -> Response:
        """List the machines that match the filter; with `since`, only those that changed."""
        query = request.query_params
        state, words = query.get("state", ""), query.get("words", "")
        found = list_machines(self._store.reader, state, words, _seconds(query.get("since")))
        found = found if "since" in query else found.beginning()
        return self._html(
            request,
            "machines.html",
            listing=found,
            state=state,
            words=words,
            labels={x: text for x, text in buttons.LABELS.items() if x != "forget"},
        )

    @require_session
    async def machine(self, request: Request) -> Response:
        """One machine: its history, logs, and what was served to it."""
        db = self._store.reader
        number = _row_number(request)
        rows = [row for row in overview.read_machine_rows(db) if row.machine.id == number]
        if not rows:
            raise MachineNotFoundError("there is no such machine")
        served = db.execute(
            "SELECT at, client, site_group, site_machine, digest, answer FROM served "
            "WHERE machine = ? ORDER BY id DESC LIMIT 1",
            (number,),
        ).fetchone()
        entries = overview.history(db, rows[0].machine)
        return self._html(request, "machine.html", row=rows[0], served=served, entries=entries)

    @require_session
    async def log(self, request: Request) -> Response:
        """A machine's log, as text."""
        row = self._store.reader.execute(
            "SELECT text FROM logs WHERE id = ?", (_row_number(request),)
        ).fetchone()
        if row is None:
            raise MachineNotFoundError("there is no such log")
        return PlainTextResponse(row["text"], headers=HEADERS)

    async def login_form(self, request: Request) -> Response:
        """The login."""
        return self._html(request, "login.html", wrong=False)

    async def login(self, request: Request) -> Response:
        """Handle a login attempt."""
        password = (await _form(request)).get("password", "")
        if not await self._guess(request, self._sessions.right, password):
            return self._html(request, "login.html", 403, wrong=True)
        response = RedirectResponse("/", 303)
        response.set_cookie(
            COOKIE,
            self._sessions.new(),
            max_age=SESSION_SECONDS,
            secure=True,
            httponly=True,
            samesite="strict",
        )
        return response

    @require_session
    async def logout(self, request: Request) -> Response:
        """End the session."""
        self._check_form(request, await _form(request))
        self._sessions.end(self.cookie(request))
        response = RedirectResponse("/login", 303)
        response.delete_cookie(COOKIE, secure=True, httponly=True, samesite="strict")
        return response

    @require_session
    async def press(self, request: Request) -> Response:
        """Handle a button for one or more machines, asking for confirmation where needed."""
        form = await _form(request)
        self._check_form(request, form)
        button = _button(request)
        chosen = self._chosen(button, frozenset(form.getlist("machine")))
        rows = await self._read_power_rows() if button == "retry" else []
        servers = {x.machine.id: x.server for x in rows if x.machine and x.machine in chosen}
        more = dict.fromkeys(servers, power.RESET_WARNING)
        if not form.get("sure") and (
            asked := buttons.list_required_confirmations(self._store.reader, button, chosen, more)
        ):
            action = buttons.format_action(buttons.LABELS[button], sum(x.erases for x in asked))
            return self._html(request, "question.html", button=button, action=action, asked=asked)
        who = client_address(request)
        change = self._store.change(lambda db: buttons.apply_to_selected(db, button, chosen, who))
        applied = await asyncio.wrap_future(change)
        for server in (x for number, x in servers.items() if number in applied):
            self._require_rack().boot(server, may_reset=True)
        return RedirectResponse("/", 303)

    @require_session
    async def show_power(self, request: Request) -> Response:
        """List the servers that have a BMC."""
        rows = await self._read_power_rows()
        return self._html(request, "power.html", rows=rows, labels=power.LABELS)

    @require_session
    async def press_power(self, request: Request) -> Response:
        """Handle a button for one or more BMCs, asking for confirmation where needed."""
        form, rack, button = (
            await _form(request),
            self._require_rack(),
            request.path_params["button"],
        )
        self._check_form(request, form)
        if button not in power.LABELS:
            raise BadRequest(f"there is no command {button}")
        keys = frozenset(form.getlist("server"))
        rows = [
            x
            for x in await self._read_power_rows()
            if keys & {x.key, x.exact_key} and button in x.list_buttons()
        ]
        if not form.get("sure") and any(row.describe_risk(button) for row in rows):
            erased = [row for row in rows if button == power.INSTALL and row.erases]
            return self._html(
                request,
                "power-question.html",
                button=button,
                action=buttons.format_action(power.LABELS[button], len(erased)),
                erased=erased,
                rows=[*erased, *(row for row in rows if row not in erased)],
            )
        who = client_address(request)
        for row in rows:
            if button != power.INSTALL:
                rack.act(row.server, power.ACTIONS[button])
                continue
            await asyncio.wrap_future(self._store.change(functools.partial(row.approve, who=who)))
            rack.boot(row.server, may_reset=row.server.power == "on")
        return RedirectResponse("/power", 303)

    def _require_rack(self) -> Rack:
        if self._rack is None:
            raise BadRequest("the site file names no BMC")
        return self._rack

    async def _read_power_rows(self) -> list[power.PowerRow]:
        found = await asyncio.to_thread(self._rack.read_machines) if self._rack else {}
        return [power.PowerRow(*each) for each in found.items()]

    def _chosen(self, button: buttons.Button, given: frozenset[str]) -> list[Machine]:
        """Return the selected machines, except those whose state has changed since."""
        return [
            machine
            for machine in machines.all_machines(self._store.reader)
            if given & {machine.key, machine.exact_key} and buttons.is_applicable(button, machine)
        ]

    @require_session
    async def command(self, request: Request) -> Response:
        """Handle a program's command for one machine. One that erases a node needs `erase=yes`."""
        form = await _form(request)
        self._check_form(request, form)
        number, button, who = _row_number(request), _button(request), client_address(request)
        erase = form.get("erase") == "yes"
        change = self._store.change(
            lambda db: buttons.apply_button(
                db, button, machines.read_machine(db, number), who, erase=erase
            )
        )
        await asyncio.wrap_future(change)
        return RedirectResponse("/", 303)

    async def live(self, request: Request) -> Response:
        """Server-sent events: a line whenever something changed."""
        if not self.cookie(request):
            raise NotAuthorizedError("log in first")
        return StreamingResponse(
            self._changes(request),
            media_type="text/event-stream",
            headers={"Cache-Control": "no-store"},
        )

    async def _changes(self, request: Request) -> AsyncIterator[str]:
        before, quiet = -1, 0.0
        while self.cookie(request) and not await request.is_disconnected():
            # Counts the commits of all other connections, that is, of the writer.
            version = self._store.reader.execute("PRAGMA data_version").fetchone()[0]
            version += self._rack.version if self._rack else 0
            quiet += LIVE_SECONDS
            if version != before:
                yield f"data: {version}\n\n"
                before, quiet = version, 0.0
            elif quiet >= QUIET_SECONDS:
                yield ": still here\n\n"
                quiet = 0.0
            await asyncio.sleep(LIVE_SECONDS)

    async def api(self, request: Request) -> Response:
        """All machines as JSON."""
        header = request.headers.get("authorization", "")
        if not self.cookie(request) and not (
            header and await self._guess(request, self._sessions.right_header, header)
        ):
            return JSONResponse(
                {"error": "log in first"}, 401, {"WWW-Authenticate": 'Basic realm="Slipway"'}
            )
        found = [
            overview.machine_to_json(row) for row in overview.read_machine_rows(self._store.reader)
        ]
        return JSONResponse({"machines": found}, headers={"Cache-Control": "no-store"})

    async def _guess(self, request: Request, check: Callable[[str], bool], given: str) -> bool:
        """Check any of the passwords, with rate limiting. Raises TooManyAttemptsError."""
        who = client_address(request)
        if seconds := self._guesses.wait(who):
            raise TooManyAttemptsError(
                "too many wrong passwords", hint=f"Wait {seconds:.0f} seconds."
            )
        right = await asyncio.to_thread(check, given)
        if right:
            self._guesses.reset(who)
        return right

    async def metrics(self, _request: Request) -> Response:
        """Prometheus metrics: counts only, so without a login."""
        return PlainTextResponse(
            metrics.render_metrics(self._store.reader), media_type=metrics.CONTENT_TYPE
        )

    def _check_form(self, request: Request, form: ImmutableMultiDict[str, str]) -> None:
        expected = self._sessions.form_token(self.cookie(request))
        if form.get("token") != expected:
            raise NotAuthorizedError(
                "this form is not of this session", hint="Load the page again."
            )

    def _html(self, request: Request, name: str, status: int = 200, **values: object) -> Response:
        cookie = self.cookie(request)
        token = self._sessions.form_token(cookie) if cookie else ""
        text = self._templates.get_template(name).render(
            token=token,
            duration=overview.format_duration,
            json=json,
            has_bmcs=bool(self._rack),
            **values,
        )
        return HTMLResponse(text, status, HEADERS)


async def _form(request: Request) -> ImmutableMultiDict[str, str]:
    content = await read_body(request, FORM_BYTES)
    return ImmutableMultiDict(parse_qsl(content.decode(errors="replace")))


def _button(request: Request) -> buttons.Button:
    """Return the button that the URL names. Raises BadRequest."""
    button: buttons.Button = request.path_params["button"]
    if button not in buttons.LABELS:
        raise BadRequest(f"there is no command {button}")
    return button


def _seconds(text: str | None) -> float:
    """A time of this server; 0 for anything else."""
    try:
        return float(text or 0)
    except ValueError:
        return 0.0
