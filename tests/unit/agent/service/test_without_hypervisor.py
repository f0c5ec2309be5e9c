"""A node of the stack `storage` lacks the hypervisor's Python packages."""

import sys

from agent.core.process import run
from tests.places import TOP

SERVE = f"""import sys
sys.path.insert(0, "{TOP}")
sys.modules.update(dict.fromkeys(["libvirt", "nbd", "pyfuse3", "virt"]))
from agent.__main__ import main
from agent.service import resident
resident.take_sockets = lambda unit: []
resident._start_server = lambda sockets: sys.exit(print("serving"))
main(["api", "serve"])"""


def test_the_service_starts():
    assert run([sys.executable, "-c", SERVE]).stdout == "serving\n"
