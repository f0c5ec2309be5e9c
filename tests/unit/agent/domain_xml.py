"""Definitions of virtual machines, written by libvirt itself."""

from __future__ import annotations

import libvirt


def machine(*disks: str) -> str:
    """A machine with these disks. Each is an element of XML, as a person would write it."""
    asked = f"""<domain type='test'><name>web</name><memory>65536</memory>
<os><type>hvm</type></os><devices>{"".join(disks)}</devices></domain>"""
    defined = libvirt.open("test:///default").defineXML(asked)
    return str(defined.XMLDesc(libvirt.VIR_DOMAIN_XML_INACTIVE))
