"""Imports guests from Proxmox VE backups, OVA, OVF and VMX files, and bare disk images.

A parser per format turns the source's settings into a neutral description (`model`), and `domain`
turns that into libvirt's XML. Sources are not trusted: only known settings with valid values are
carried over, and none of them can name a file or device of the node.
"""
