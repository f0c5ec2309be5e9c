"""Emulated servers for `slipway try` and the integration tests.

A `VmSpec` describes a QEMU VM, `qemu_arguments` turns it into a command line, and `Machine`
runs it. The other modules install a node on the VM and observe it through its serial console, its
monitor (QMP) and SSH. The package runs in the tools tree of build.sh.
"""
