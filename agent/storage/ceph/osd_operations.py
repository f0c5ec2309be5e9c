"""The operations of `slipway ceph osd`."""

from __future__ import annotations

import re
from typing import Annotated

from pydantic import AfterValidator

from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.operation import ChangeRequest, Plan, operation
from agent.core.progress import report_output
from agent.core.request_fields import Option
from agent.core.wait import poll_until
from agent.storage.ceph import availability, client, disks, osds, query, sync
from agent.storage.ceph.member_operations import explain_unsafe_osd_stop
from agent.storage.ceph.model import Osd

START_SECONDS = 300.0


def _parse_class(text: str) -> str:
    if not re.fullmatch(r"[a-z][a-z0-9]{0,15}", text.lower()):
        raise ValueError("a class has up to 16 letters and digits, such as ssd")
    return text.lower()


def _parse_osd(text: str) -> str:
    if not (found := re.fullmatch(r"(?:osd\.)?([0-9]{1,9})", text)):
        raise ValueError("name an OSD such as osd.3")
    return f"osd.{found[1]}"


DeviceClass = Annotated[str, AfterValidator(_parse_class)]


class OsdRequest(ChangeRequest):
    """An OSD, as `osd.NUMBER`."""

    osd: Annotated[str, AfterValidator(_parse_osd)]


class ForceRequest(OsdRequest):
    """An OSD that Ceph must do without."""

    force: Annotated[bool, Option("do it even if guests would have to wait for their data")] = False


class ClassRequest(OsdRequest):
    """An OSD whose class Ceph has not detected correctly."""

    device_class: Annotated[DeviceClass, Option("such as ssd or hdd", "CLASS", name="class")]


def _find(request: OsdRequest) -> Osd:
    return disks.find_disk(request.osd, disks.read_known_disks())


def _locate(request: OsdRequest) -> str:
    return _find(request).node


def locate_server(_request: ChangeRequest) -> str:
    """Return an online server, or "" if this node is one."""
    members = query.read_members()
    servers = members.list_online_servers()
    return "" if members.own in servers else "".join(servers[:1])


def _find_own(request: OsdRequest) -> Osd:
    if (osd := _find(request)).uuid not in osds.list_local_osds():
        hint = "Add its disk again: slipway ceph add-disk DISK"
        raise SlipwayError(f"{osd.name} is not set up on its node", hint=hint)
    return osd


def wait_until_up(osd: Osd) -> None:
    """Wait until the monitors report the OSD as up. Raises TransientError."""

    def is_up() -> bool:
        with client.connect() as ceph:
            return any(each.id == osd.id and each.is_up for each in query.read_osds(ceph))

    if not poll_until(bool, is_up, START_SECONDS, 1):
        hint = f"See on {osd.node}: journalctl --unit ceph-osd@{osd.id}"
        raise TransientError(f"{osd.name} has not started", hint=hint)


@operation("ceph.osd.start", role=Role.ADMINISTRATOR, changes=True, task=True, locate=_locate)
def start_osd(request: OsdRequest) -> Plan:
    """Start an OSD that was stopped, or that has failed too often."""
    osd = _find_own(request)
    if request.dry_run or osd.is_up:
        return Plan(commands=() if osd.is_up else (f"# {osd.node}: start {osd.name}",))
    with sync.lock_node():
        osds.set_stopped(osd.id, stopped=False)
    wait_until_up(osd)
    report_output(f"{osd.name} is up")
    return Plan()


@operation("ceph.osd.stop", role=Role.ADMINISTRATOR, changes=True, locate=_locate)
def stop_osd(request: ForceRequest) -> Plan:
    """Stop an OSD until it is started again, also across reboots."""
    osd = _find_own(request)
    with sync.lock_node(), client.connect() as ceph:
        if not request.force and (reason := explain_unsafe_osd_stop(ceph, [osd])):
            message = f"{osd.name} must not stop now: {reason}"
            hint = "Start the disks that are down, and wait for the recovery."
            raise SlipwayError(message, hint=hint, code=ErrorCode.CONFLICT)
        if request.dry_run:
            return Plan(commands=(f"# {osd.node}: stop {osd.name}",))
        osds.set_stopped(osd.id, stopped=True)
    report_output(f"{osd.name} is stopped")
    return Plan()


@operation("ceph.osd.out", role=Role.ADMINISTRATOR, changes=True, locate=locate_server)
def mark_out(request: ForceRequest) -> Plan:
    """Have Ceph move an OSD's data to the other disks."""
    osd = _find(request)
    if osd.is_up and osd.is_in and not request.force:
        disks.check_data_fits_without(osd, availability.read_status())
    return _mark(request, osd, "out")


@operation("ceph.osd.in", role=Role.ADMINISTRATOR, changes=True, locate=locate_server)
def mark_in(request: OsdRequest) -> Plan:
    """Have Ceph place data on an OSD again."""
    if (osd := _find(request)).is_retiring:
        hint = "To keep it, add its disk again: slipway ceph add-disk DISK"
        raise SlipwayError(f"{osd.name} is being removed", hint=hint, code=ErrorCode.CONFLICT)
    return _mark(request, osd, "in")


def _mark(request: OsdRequest, osd: Osd, state: str) -> Plan:
    if request.dry_run:
        return Plan(commands=(f"ceph osd {state} {osd.id}",))
    with client.connect() as ceph:
        ceph.ask(f"osd {state}", ids=[str(osd.id)])
    return Plan()


@operation("ceph.osd.set", role=Role.ADMINISTRATOR, changes=True, locate=locate_server)
def set_class(request: ClassRequest) -> Plan:
    """Change an OSD's device class. Its data moves to the other disks of its old class."""
    osd, status = _find(request), availability.read_status()
    if osd.device_class == request.device_class:
        return Plan()
    if any(pool.device_class == osd.device_class for pool in status.pools):
        disks.check_data_fits_without(osd, status)
    if request.dry_run:
        return Plan(commands=(f"# give {osd.name} the class {request.device_class}",))
    disks.write_class(osd, request.device_class)
    return Plan()
