"""Check that an answer's cluster can have its mirrors, and plan the files for their disks."""

from __future__ import annotations

from collections.abc import Iterator

from agent.core.errors import SlipwayError
from installer.answers.schema import Answer
from installer.plan.ceph import check_address_in_network
from installer.plan.kit import decode_kit
from installer.plan.model import OfferMirrorDisk, StoragePlan


def check_mirrors(answer: Answer) -> None:
    """Raise SlipwayError if the answer has a mirror that can work on no server."""
    for entry in answer.disk_setup.mirrors:
        where, kit = f"answer file, disk-setup.data.{entry.pool_name}", decode_kit(answer.cluster)
        is_unfit = kit and (len(kit.nodes) < 2 or not (kit.ha or answer.cluster.ha))
        if answer.cluster.mode == "none" or is_unfit:
            hint = "Add the [cluster] table that `slipway kit --ha` writes for two nodes."
            raise SlipwayError("a mirror needs two members, and fencing", where=where, hint=hint)
        check_address_in_network(answer, entry, where)


def plan_mirror_offers(answer: Answer, storage: StoragePlan) -> Iterator[OfferMirrorDisk]:
    """Yield an action for each disk of a mirror."""
    disks = {
        x.name: disk.path for disk in storage.disks for x in disk.partitions if x.type == "drbd"
    }
    for entry in answer.disk_setup.mirrors:
        name = entry.pool_name
        yield OfferMirrorDisk(name=name, disk=disks[name], network=entry.network)
