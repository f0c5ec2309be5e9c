"""The operations that a migration's source calls on its target."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Literal

from pydantic import NonNegativeInt

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.core.caller import Role, current_caller
from agent.core.command_plan import run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import check_free_space
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Request, operation
from agent.guests.vm.migration import certificates, site_tls, uploads
from agent.guests.vm.migration.site_tls import SiteCertificates
from agent.runtime.dispatch.ssh_sessions import PublicKey, SessionOffer
from agent.storage.volumes.files import FileVolume
from agent.storage.volumes.query import read_storages


class TrustRequest(ChangeRequest):
    """The CA of the calling member's QEMU, as PEM. A dry run has none."""

    ca: str = ""


class TrustReply(LenientModel):
    """The CA of this node's QEMU. Only 0.4.0 replies that it cannot encrypt."""

    encrypts: bool
    ca: str = ""


class UploadRequest(Request):
    """Names an arriving VM, its new volume, and the key whose holder may fill it."""

    vm: str
    storage: str
    name: str
    key: PublicKey


class VolumeRequest(Request):
    """A new volume for an arriving VM. `size` is in bytes."""

    storage: str
    name: str
    format: Literal["raw", "qcow2"]
    size: NonNegativeInt


class UploadOffer(SessionOffer):
    """Also names the volume's file or device, without symbolic links."""

    path: Path


@operation("migrate.check", role=Role.ADMINISTRATOR, changes=False)
def check_room(_request: Request) -> None:
    """Refuse a VM whose state and logs libvirt could not write on this node."""
    try:
        check_free_space(Path("/var/lib/libvirt"))
    except OSError as error:
        raise SlipwayError(
            f"the system disk cannot take the VM's state: {error.strerror}",
            hint="Free some space there, or choose another node.",
            code=ErrorCode.CONFLICT,
        ) from error


@operation("migrate.trust", role=Role.ADMINISTRATOR, changes=True)
def exchange_certificates(request: TrustRequest) -> TrustReply:
    """Make this node's QEMU trust that of the calling member."""
    source, cluster = current_caller().origin, corosync_conf.read_corosync_conf()
    if not source or cluster is None:
        raise SlipwayError("only another member can begin a migration", code=ErrorCode.FORBIDDEN)
    _require_client_verification()
    if site_tls.has_site_settings():
        # After any reply without a CA, a source that runs 0.4.0 would migrate unencrypted.
        raise refuse_clear_text(f"{local_node_name()} has its own TLS settings for QEMU")
    if request.dry_run:
        return TrustReply(encrypts=True)
    ca = certificates.ensure_identity(local_node_name())
    certificates.trust_member(source, request.ca, [node.name for node in cluster.nodes])
    return TrustReply(encrypts=True, ca=ca)


@operation("migrate.certificates", role=Role.ADMINISTRATOR, changes=False)
def read_site_certificates(_request: Request) -> SiteCertificates:
    """Return the certificates that the site has given to this node's QEMU."""
    _require_client_verification()
    return site_tls.read_certificates()


def _require_client_verification() -> None:
    if not site_tls.verifies_clients():
        raise refuse_clear_text(f"tls_x509_verify is 0 for QEMU on {local_node_name()}")


def refuse_clear_text(reason: str) -> SlipwayError:
    """Return the error for a migration that cannot use mutual TLS."""
    return SlipwayError(
        f"the migration cannot be encrypted and authenticated: {reason}",
        hint="On both nodes, remove the site's TLS settings from /etc/libvirt/qemu.conf, "
        "/etc/pki/qemu and /etc/pki/libvirt-migrate, and restart libvirtd; or give QEMU "
        "certificates with the nodes' names from one CA. A stopped VM can always be migrated.",
        code=ErrorCode.CONFLICT,
    )


@operation("migrate.upload", role=Role.ADMINISTRATOR, changes=True)
def offer_upload(request: UploadRequest) -> UploadOffer:
    """Accept one SSH connection that fills a volume."""
    path = uploads.find_unused_volume(request.storage, request.name, request.vm)
    return UploadOffer(path=path, **uploads.offer_upload(path, request.key).model_dump())


@operation("migrate.allocate", role=Role.ADMINISTRATOR, changes=True)
def allocate_volume(request: VolumeRequest) -> None:
    """Create a volume that reads as zeros, unless one of that name exists."""
    volume = read_storages().get_volume(request.storage, request.name, request.format)
    run_plan(volume.plan_allocate(request.size))
    if isinstance(volume, FileVolume) and request.format == "raw":
        # It may take the bytes of a file whose length is no multiple of a sector.
        os.truncate(volume.path, request.size)
