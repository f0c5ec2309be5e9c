"""Synchronizes this member's definitions, copies and claims, on a timer and after changes."""

from __future__ import annotations

import logging
from dataclasses import dataclass
from pathlib import Path

from agent.cluster.names import own_name
from agent.cluster.network import csync2
from agent.cluster.network.csync2 import COPIES
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.trust.records import Texts
from agent.core.command import run
from agent.core.errors import Retry
from agent.core.files import write_atomically
from agent.guest_model.firmware import has_state
from agent.guest_model.vm import Vm
from agent.guests.containers.model import CONFIGURATION, folder_of
from agent.guests.definitions import history, look, running
from agent.guests.definitions.firmware_state import FirmwareState
from agent.guests.definitions.history import set_aside
from agent.guests.definitions.model import (
    WANTED,
    claim_names,
    copy_of,
    digest,
    guest,
    title,
)
from agent.guests.definitions.plan import (
    Action,
    Clear,
    Copy,
    Forget,
    HandBack,
    Note,
    Say,
    Send,
    Start,
    Want,
    Withdraw,
    plan,
)
from agent.guests.definitions.start import REFUSED, say
from agent.node import hypervisor

START_SECONDS = 300
# A changed definition takes two rounds, and other members may request copies meanwhile.
LOOKS = 20
log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Executor:
    """Executes planned actions.

    Attributes:
        folder: The directory of the copies.
        refused: The directory of the markers for refused starts.
        noted: The directory of the markers for HA-managed guests.
        earlier: The archive of replaced and deleted definitions.
    """

    own: str
    shared: Texts
    folder: Path = COPIES
    refused: Path = REFUSED
    noted: Path = look.NOTED
    earlier: Path = history.FOLDER

    def do(self, action: Action) -> None:
        """Execute one action. Raises SlipwayError, OSError, and Retry after a concurrent change."""
        match action:
            case Say(guest=name, claim=claim):
                say(self.shared, name, claim)
            case Copy(guest=name, digest=announced):
                text = look.definitions().get(name, "")
                if digest(text) != announced:
                    raise Retry(f"{title(name)} has changed meanwhile")
                set_aside(copy_of(name, self.folder), self.earlier)
                write_atomically(copy_of(name, self.folder), text, mode=0o600)
            case Send(guests=names, nodes=nodes):
                csync2.send(self.own, [copy_of(name, self.folder) for name in names], nodes)
            case Withdraw(guest=name):
                log.info("%s no longer exists", title(name))
                for text in claim_names(self.shared.texts(), name):
                    self.shared.delete(text)
            case Forget(guest=name):
                set_aside(copy_of(name, self.folder), self.earlier)
                copy_of(name, self.folder).unlink(missing_ok=True)
            case Want(wanted=True):
                self.shared.replace(WANTED + self.own, "yes")
            case Want():
                self.shared.delete(WANTED + self.own)
            case Note(guest=name, managed=True):
                write_atomically(self.noted / name, "")
            case Note(guest=name):
                (self.noted / name).unlink(missing_ok=True)
            case HandBack(guest=name):
                self._hand_back(name)
            case Start(guest=name):
                self._start(name)
            case Clear(guest=name):
                (look.LIBVIRT / f"{guest(name)[1]}.xml").unlink(missing_ok=True)

    def _hand_back(self, name: str) -> None:
        kind, plain = guest(name)
        log.info("%s is no longer HA-managed, and is defined on this node again", title(name))
        if kind == "vm":
            run(["virsh", "define", copy_of(name, self.folder)])
            vm = Vm(copy_of(name, self.folder).read_text())
            if has_state(vm) and plain not in hypervisor.active():
                FirmwareState(vm, self.own).install()
        else:
            text = copy_of(name, self.folder).read_text()
            write_atomically(folder_of(plain) / CONFIGURATION, text, mode=0o640)

    def _start(self, name: str) -> None:
        kind, plain = guest(name)
        argv = ["virsh", "start", plain] if kind == "vm" else ["lxc-start", "--name", plain]
        log.info("starting %s", title(name))
        (self.refused / name).unlink(missing_ok=True)
        done = run(argv, check=False, timeout=START_SECONDS)
        if done.status != 0:
            log.error("%s did not start: %s", title(name), done.stderr.strip())


def sync() -> None:
    """Read, plan and execute until nothing is left to do and nothing changed during the last read.

    This loops because systemd does not restart the service for changes made while it runs. Raises
    SlipwayError, OSError, and Retry without quorum.
    """
    executor = Executor(own_name(), Cib())
    for _ in range(LOOKS):
        before = look.stamps(look.WATCHED)
        state = look.read_definitions(REFUSED)
        if state is None:
            raise Retry("this node is in no cluster with quorum")
        if running.record_all(state, executor.shared):
            continue
        actions = plan(state)
        if not actions and look.stamps(look.WATCHED) == before:
            history.forget_old()
            return
        for action in actions:
            executor.do(action)
    raise Retry("guest definitions keep changing during synchronization")
