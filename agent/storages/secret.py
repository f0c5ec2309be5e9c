"""The libvirt secret that authenticates the node to a storage server."""

from __future__ import annotations

from xml.etree.ElementTree import Element, SubElement

from agent.node.storage import StorageKind, xml_element, xml_text
from agent.storages.model import needs_secret, secret_id


def secret_xml(name: str, storage: StorageKind) -> str:
    """Return the secret's XML definition; empty if libvirt needs no secret for this storage."""
    about = storage.SECRET
    if about is None or not about.usage or not needs_secret(storage):
        return ""
    secret = Element("secret", ephemeral="no", private="yes")
    secret.append(xml_element("uuid", secret_id(name)))
    secret.append(xml_element("description", f"storage {name}"))
    usage = SubElement(secret, "usage", type=about.usage)
    usage.append(xml_element(about.holder, f"slipway {name}"))
    return xml_text(secret)
