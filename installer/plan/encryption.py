"""Check that an encrypted node will reach its Tang servers, and plan the sealing of its keys."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from pydantic import SecretStr

from agent.core.errors import SlipwayError
from agent.network.node.planning.model import NetworkPlan
from agent.node.encryption.names import ROOT_PARAMETER, read_parameter
from agent.node.encryption.network import ROUTE_HINT, has_route
from agent.node.encryption.policy import check_tang_is_outside
from installer.answers.schema import Answer
from installer.plan.join import list_member_hosts
from installer.plan.kit import decode_kit
from installer.plan.model import SealKeys, StoragePlan, WriteKeys

WHERE = "answer file, disk-setup.encryption.tang"
RECOVERY_KEY = "recovery key"


def check_encryption(answer: Answer, addresses: Sequence[str] = ()) -> None:
    """Raise SlipwayError if all Tang servers are on members. `addresses` are this node's leases."""
    if encryption := answer.disk_setup.encryption:
        kit = decode_kit(answer.cluster)
        members = {*answer.network.static_addresses, *(x.partition("/")[0] for x in addresses)}
        members.update(each for node in (kit.nodes.values() if kit else ()) for each in node)
        members.update(list_member_hosts(answer.cluster))
        check_tang_is_outside(encryption, members, WHERE)


def plan_unlock_parameters(answer: Answer, network: NetworkPlan) -> tuple[str, ...]:
    """Return the initrd's network, which every encrypted node gets so that it can adopt Tang later.

    Raises SlipwayError if that network has no route to a Tang server.
    """
    encryption = answer.disk_setup.encryption
    if encryption is None:
        return ()
    check_encryption(answer, network.addresses)
    for server in encryption.tang:
        if not has_route(network.unlock_parameters, server):
            raise SlipwayError(
                f"{network.management_interface} has no route to the Tang server {server.url}",
                where=WHERE,
                hint=ROUTE_HINT,
            )
    return network.unlock_parameters


def plan_sealing(answer: Answer, storage: StoragePlan) -> Iterator[SealKeys]:
    """Yield the action that tries the TPM and the Tang servers, before any disk is erased."""
    if encryption := answer.disk_setup.encryption:
        (root,) = read_parameter(storage.kernel_root, ROOT_PARAMETER)
        yield SealKeys(
            label=root.partition(",")[0],
            policy=encryption.policy,
            certificate=encryption.recovery_certificate or "",
            secret=RECOVERY_KEY if encryption.recovery_key else "",
        )


def plan_key_file(answer: Answer) -> Iterator[WriteKeys]:
    """Yield the action that stores the keys on the encrypted root."""
    if answer.disk_setup.encryption:
        yield WriteKeys()


def collect_encryption_secrets(answer: Answer) -> Mapping[str, SecretStr | None]:
    """Return the administrator's recovery key by the name that SealKeys uses."""
    encryption = answer.disk_setup.encryption
    return {RECOVERY_KEY: encryption.recovery_key} if encryption else {}
