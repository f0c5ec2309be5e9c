"""Check that an answer file fits the stack on the installation medium."""

from __future__ import annotations

from collections.abc import Iterator

from agent.core.errors import SlipwayError
from agent.node.stack import CLUSTER, HYPERVISOR, SIGN_IN, STORAGE, SoftwareStack
from installer.answers.schema import Answer


def check_answer_fits_stack(answer: Answer, stack: SoftwareStack) -> None:
    """Raise SlipwayError if the answer names another stack, or needs a role that this one lacks."""
    if "profile" in answer.stack.model_fields_set and answer.stack.profile != stack.name:
        raise SlipwayError(
            f"the answer file is for the stack {answer.stack.profile}, and this installation "
            f"medium has the stack {stack.name}",
            where="answer file, stack.profile",
            hint="No disk was changed. Boot the medium that was built for that stack.",
        )
    for table, role in _list_needed_roles(answer):
        if not stack.has_role(role):
            raise SlipwayError(
                f"this table needs the role {role}, which the stack {stack.name} does not have",
                where=f"answer file, {table}",
                hint="No disk was changed. Remove the table, or boot another stack's medium.",
            )


def _list_needed_roles(answer: Answer) -> Iterator[tuple[str, str]]:
    if answer.cluster.mode != "none":
        yield "cluster", CLUSTER
    if answer.disk_setup.ceph or answer.disk_setup.mirrors:
        yield "disk-setup.data", HYPERVISOR
    if answer.disk_setup.multipath:
        yield "disk-setup.multipath", STORAGE
    if answer.storage:
        yield "storage", HYPERVISOR
    if any(bridge.kind == "openvswitch" for bridge in answer.network.bridges):
        yield "network.bridges", HYPERVISOR
    # Only the firewall is of use without guests.
    yield from ((name, HYPERVISOR) for name in answer.sections if name != "firewall")
    if answer.templates.fetch:
        yield "templates", HYPERVISOR
    if answer.sign_in.directory or answer.sign_in.second_factor == "totp":
        yield "sign-in", SIGN_IN
