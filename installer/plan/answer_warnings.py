"""Warnings about an answer that is valid but probably does not do what its author expects."""

from __future__ import annotations

import ssl
from collections.abc import Iterator

from agent.core.tls_client import create_client_context
from agent.node.boot.layout import strip_quotes
from installer.answers.schema import Answer
from installer.plan.join import list_required_dns_names


def collect_answer_warnings(answer: Answer) -> Iterator[str]:
    """Yield the warnings that hold on every server."""
    if names := list_required_dns_names(answer.cluster):
        yield (
            f"the join token has only host names, so the node joins only if DNS resolves "
            f"{names[0]}; a kit created with --addresses needs no DNS"
        )
    for parameter in answer.system.kernel_parameters:
        if strip_quotes(parameter) != parameter:
            yield (
                f"the kernel parameter {parameter} reaches the kernel as "
                f"{strip_quotes(parameter)}, because GRUB cannot pass quotes or backslashes"
            )
    cas = {f"templates.sources.{source.name}.ca": source.ca for source in answer.templates.sources}
    if answer.sign_in.directory:
        cas["sign-in.directory.ca"] = answer.sign_in.directory.ca
    for key, ca in cas.items():
        if ca and not _is_readable(ca):
            yield f"{key} is not a complete PEM certificate, so TLS connections will fail"


def _is_readable(ca: str) -> bool:
    """Whether OpenSSL accepts the certificates. It ignores comments, whatever they contain."""
    try:
        create_client_context(ca=ca)
    except ssl.SSLError:
        return False
    return True
