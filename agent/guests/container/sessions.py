"""The operations that give a client a container's console, or run a command in it."""

from __future__ import annotations

import secrets
from typing import Annotated

from pydantic import AfterValidator, SecretStr

from agent.access.scopes import CONTAINER
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role, current_caller
from agent.core.model import LenientModel
from agent.core.operation import Secret, operation
from agent.core.request_fields import Open
from agent.guest_model.lxc.state import RUNNING
from agent.guests.container import power
from agent.guests.container.definition import locate_container, read_container
from agent.guests.container.model import ContainerRequest
from agent.runtime.dispatch.ssh_sessions import PublicKey, SessionOffer, offer_session

CONNECT_SECONDS = 120
# The container must not see the node's environment.
ATTACH_OPTIONS = ("--clear-env", "--keep-var", "TERM", "--set-var", "HOME=/root")


def _check_argument(word: SecretStr) -> SecretStr:
    if "\0" in word.get_secret_value():
        raise ValueError("an argument cannot contain a null character")
    return word


class ConsoleRequest(ContainerRequest):
    """Names a container, and holds the client's key for this session."""

    key: Open[PublicKey]


class ExecRequest(ConsoleRequest):
    """Also holds the command. Without one, root's shell runs."""

    command: Open[tuple[Annotated[Secret, AfterValidator(_check_argument)], ...]] = ()


class Session(LenientModel):
    """A program that the client runs: through SSH if there is an offer, and otherwise itself."""

    argv: tuple[str, ...]
    offer: SessionOffer | None = None


@operation(
    "container.console",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_container,
    scope=CONTAINER,
)
def open_console(request: ConsoleRequest) -> Session:
    """Offer the login prompt of a running container."""
    return _offer(request, ("lxc-console", "--name", request.name, "--tty", "0"))


@operation(
    "container.exec",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_container,
    scope=CONTAINER,
)
def open_command(request: ExecRequest) -> Session:
    """Offer to run a command as root of a running container."""
    command = tuple(word.get_secret_value() for word in request.command)
    return _offer(request, make_attach_argv(request.name, command))


def make_attach_argv(name: str, command: tuple[str, ...], *options: str) -> tuple[str, ...]:
    """Return the command line that runs a command, or else root's shell, in a container."""
    return "lxc-attach", "--name", name, *ATTACH_OPTIONS, *options, "--", *command


def _offer(request: ConsoleRequest, argv: tuple[str, ...]) -> Session:
    power.check_state(read_container(request.name, ClusterSnapshot()), RUNNING)
    if request.dry_run or current_caller().role is Role.ROOT:
        return Session(argv=argv)
    name = secrets.token_hex(8)
    offer = offer_session(name, request.key, argv, seconds=CONNECT_SECONDS, once=True)
    return Session(argv=argv, offer=offer)
