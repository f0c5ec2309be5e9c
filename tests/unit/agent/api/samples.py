"""Operations and routes with which the tests exercise the API's own parts."""

import hashlib
import os
import signal
import time
from pathlib import Path
from typing import Annotated

from pydantic import Field

from agent.api.errors import ApiError
from agent.api.parameters import Flag, NodeParameters, Numbered, Parameters, Words
from agent.api.routing import Route, Upload, client_address
from agent.api.tasks import start_task
from agent.core.caller import Role, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import ChangeRequest, Secret, call_after_operation, operation
from agent.core.progress import report_note


class WriteRequest(ChangeRequest):
    path: Path
    word: str
    password: Secret | None = None


def append(request, text):
    with request.path.open("a") as file:
        file.write(f"{text}\n")


@operation("api-sample.write", role=Role.OPERATOR, changes=True, task=True)
def write_word(request: WriteRequest) -> None:
    if request.word == "refused" or (request.word == "fails" and not request.dry_run):
        raise SlipwayError(f"the word {request.word}", hint="Use another.")
    if not request.dry_run:
        report_note(f"writing {request.word}")
        secret = request.password.get_secret_value() if request.password else ""
        append(request, f"{request.word} {current_caller().name} {secret}".strip())
        call_after_operation(lambda: append(request, "cleaned"))
        time.sleep(600 if request.word == "waits" else 0)


@operation("api-sample.erase", role=Role.ADMINISTRATOR, changes=True)
def erase_words(request: WriteRequest) -> None:
    request.path.unlink()


class WriteParameters(NodeParameters):
    path: Path
    words: Words
    password: str | None = None
    kind: str = "qmstart"
    keep_going: Flag = False


def write(params: WriteParameters):
    steps = [
        (
            erase_words if word == "erase" else write_word,
            WriteRequest(path=params.path, word=word, password=params.password),
        )
        for word in params.words
    ]
    return start_task(params.kind, 100, params.node, steps, keep_going=params.keep_going)


class EchoParameters(Parameters):
    name: str = ""
    count: int = 0
    force_stop: Flag = Field(False, alias="force-stop")
    tags: Words = ()
    scsi: Annotated[dict[int, int], Numbered(4)] = {}


def echo(params: EchoParameters):
    return params.model_dump(exclude_defaults=True)


def fail(params: EchoParameters):
    if params.name == "killed":
        os.kill(os.getpid(), signal.SIGKILL)
    raise {
        "forbidden": SlipwayError("not yours", code=ErrorCode.FORBIDDEN),
        "failed": SlipwayError("the disk\nis full", where="/srv", hint="Free space."),
        "bug": KeyError("hunter2"),
    }.get(params.name, ApiError(500, params.name))


def hang(params: EchoParameters):
    Path(params.name).write_text(f"{os.getpid()}\n")
    time.sleep(600)


async def identify(_params: Parameters):
    return [current_caller().name, client_address.get(), os.getpid()]


def digest(params: EchoParameters, upload: Upload):
    if params.name:
        raise ApiError(400, params.name)
    return [upload.length, hashlib.file_digest(upload.stream, "sha256").hexdigest()]


ROUTES = [
    Route(method, path, function, Role.VIEWER, False, {})
    for method, path, function in (
        ("POST", "/nodes/{node}/write", write),
        ("GET", "/echo/{name:path}", echo),
        ("POST", "/echo/{name}", echo),
        ("POST", "/echo", echo),
        ("GET", "/echo/caller", identify),
        ("GET", "/fail", fail),
        ("GET", "/hang", hang),
        ("POST", "/digest", digest),
    )
]
