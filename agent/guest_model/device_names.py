"""How users name a node's devices and directories, and the mappings that stand for them. Pure."""

from __future__ import annotations

import re
from typing import Annotated, NamedTuple

from pydantic import AfterValidator, Field

MAPPING = r"[A-Za-z][A-Za-z0-9_-]{0,31}"
# Without its function, an address stands for all functions of the device.
PCI_ADDRESS = r"(?:[0-9a-fA-F]{4}:)?[0-9a-fA-F]{2}:[01][0-9a-fA-F](?:\.[0-7])?"
MDEV_TYPE = r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}"
USB_IDS = r"[0-9a-fA-F]{4}:[0-9a-fA-F]{4}"
USB_PORT = r"[1-9][0-9]{0,2}-[1-9][0-9]{0,2}(?:\.[1-9][0-9]{0,2}){0,6}"
DIRECTORY = r"/[^\x00-\x1f\x7f:,;\\]{1,1024}"
# The suffix of a PCI device whose option ROM the guest does not see.
NO_ROM = ":no-rom"
# libvirt's cache mode for each option of a shared directory.
SHARE_CACHES = {"cached": "always", "uncached": "none"}


def is_mapping(name: str) -> bool:
    """Return whether a name is that of a mapping, and not an address, a port or a path."""
    return re.fullmatch(MAPPING, name) is not None


def parse_pci(text: str) -> str:
    """Return the usual spelling of ADDRESS or MAPPING, with /TYPE or NO_ROM. Raises ValueError."""
    found = re.fullmatch(f"(?:({PCI_ADDRESS})|{MAPPING})(/{MDEV_TYPE}|{NO_ROM})?", text)
    if not found:
        raise ValueError("name a PCI address such as 3b:00.0, or a mapping")
    if not found[1]:
        return text
    return "0000:" * (found[1].count(":") == 1) + found[1].lower() + (found[2] or "")


def get_pci_device(name: str) -> str:
    """Return the address or the mapping in the result of `parse_pci`."""
    return name.removesuffix(NO_ROM).partition("/")[0]


def parse_usb(text: str) -> str:
    """Return the usual spelling of VENDOR:PRODUCT, a port or a mapping. Raises ValueError."""
    if not re.fullmatch(f"{USB_IDS}|{USB_PORT}|{MAPPING}", text):
        raise ValueError("name IDs such as 046d:c52b, a port such as 1-1.2, or a mapping")
    return text if is_mapping(text) else text.lower()


def parse_directory(text: str) -> str:
    """Return the usual spelling of a directory's path, or of a mapping. Raises ValueError."""
    if is_mapping(text):
        return text
    names = [name for name in text.split("/") if name not in ("", ".")]
    if not re.fullmatch(DIRECTORY, text) or not text.isprintable() or not names or ".." in names:
        raise ValueError("name a mapping, or an absolute path without the characters : , ; \\")
    return "/" + "/".join(names)


class Share(NamedTuple):
    """A VM's shared directory. `cache` is empty, or one of SHARE_CACHES."""

    tag: str
    source: str
    read_only: bool = False
    cache: str = ""

    def __str__(self) -> str:
        name = self.source if self.tag == self.source else f"{self.tag}={self.source}"
        return ":".join(filter(None, (name, "ro" * self.read_only, self.cache)))


def split_share(text: str) -> Share:
    """Parse [TAG=]SOURCE with its options. Raises ValueError."""
    name, *options = text.split(":")
    tag, source = re.findall(f"(?s)^(?:({MAPPING})=)?(.*)", name)[0]
    source, caches = parse_directory(source), sorted(set(options) - {"ro"})
    if len(caches) > 1 or not SHARE_CACHES.keys() >= set(caches):
        raise ValueError("the options are :ro, and :cached or :uncached")
    if not is_mapping(tag := tag or source.rpartition("/")[2]):
        raise ValueError("write TAG=PATH, with up to 32 letters, digits, - and _ as the tag")
    return Share(tag, source, "ro" in options, *caches)


MappingName = Annotated[str, Field(pattern=f"^{MAPPING}$")]
PciName = Annotated[str, AfterValidator(parse_pci)]
UsbName = Annotated[str, AfterValidator(parse_usb)]
ShareName = Annotated[str, AfterValidator(lambda text: str(split_share(text)))]
