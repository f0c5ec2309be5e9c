"""A client that calls the application in this process.

api.get("/version").data                      # fails the test unless the status is 200
api.post("/pools", poolid="a").status         # also .message, .errors and .reason
api.post(path, {"ssh-public-keys": key})      # for names that are not identifiers
api.finish(api.post(path))                    # fails the test unless the task ends with OK
api.exit_status(api.post(path))
api.as_caller(Caller("eve", Role.VIEWER))     # with None, the headers are authenticated
api.send("POST", path, files=..., headers=...)  # takes httpx's arguments
"""

import asyncio
import io
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partialmethod

import httpx

from agent.api import workers
from agent.api.application import REASON_HEADER, Application
from agent.api.authentication.credentials import authenticate
from agent.api.routing import PREFIX, load_routes
from agent.core.caller import Caller, Role

ADMINISTRATOR = Caller("alice", Role.ADMINISTRATOR)


async def exchange_in_this_process(function, body, _must_finish):
    chunks = [chunk async for chunk in body] if body else []
    return workers.pickle_outcome(function, io.BytesIO(b"".join(chunks)))


class Answer:
    def __init__(self, response):
        self.response, self.status, self.body = response, response.status_code, response.json()
        self.message, self.errors = self.body.get("message", ""), self.body.get("errors", {})
        self.reason = response.headers.get(REASON_HEADER, "")

    @property
    def data(self):
        assert self.status == 200, self
        return self.body["data"]

    def __repr__(self):
        return f"{self.status} {self.body}"


@dataclass(frozen=True)
class Client:
    runner: asyncio.Runner
    routes: list
    caller: Caller | None = ADMINISTRATOR

    @classmethod
    @contextmanager
    def open(cls):
        with asyncio.Runner() as runner:
            yield cls(runner, load_routes())

    def as_caller(self, caller):
        return replace(self, caller=caller)

    def send(self, method, path, **arguments):
        async def name_caller(*_):
            return self.caller

        identify = name_caller if self.caller else authenticate
        transport = httpx.ASGITransport(Application(self.routes, identify))

        async def exchange():
            async with httpx.AsyncClient(transport=transport, trust_env=False) as client:
                return await client.request(method, f"https://node{PREFIX}{path}", **arguments)

        return Answer(self.runner.run(exchange()))

    def request(self, method, path, values=(), /, **more):
        place = "params" if method in ("GET", "DELETE") else "data"
        return self.send(method, path, **{place: {**dict(values), **more} or None})

    get = partialmethod(request, "GET")
    post = partialmethod(request, "POST")
    put = partialmethod(request, "PUT")
    delete = partialmethod(request, "DELETE")

    def exit_status(self, answer):
        upid = answer.data if isinstance(answer, Answer) else answer
        return self.get(f"/nodes/{upid.split(':')[1]}/tasks/{upid}/status").data["exitstatus"]

    def finish(self, answer):
        status = self.exit_status(answer)
        assert status == "OK", status
