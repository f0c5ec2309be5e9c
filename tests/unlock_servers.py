"""What unlocks an encrypted node in tests: tangd, swtpm and a recovery certificate."""

from __future__ import annotations

import socket
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from agent.core.process import run
from image.tryout.install import find_free_port
from image.tryout.wait import wait_until

LOOPBACK = "127.0.0.1"


@contextmanager
def _running(argv, is_ready):
    with subprocess.Popen(argv, stderr=subprocess.DEVNULL) as process:
        try:
            wait_until(lambda: is_ready() or None, 60, f"{argv[0]} to start", where=argv[0])
            yield
        finally:
            process.terminate()


def _accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex((LOOPBACK, port)) == 0


@dataclass
class Tang:
    """A Tang server on the loopback address, with its keys in a directory."""

    keys: Path
    port: int = field(default_factory=find_free_port)

    def __post_init__(self):
        self.keys.mkdir(parents=True)
        run(["/usr/libexec/tangd-keygen", self.keys])

    @property
    def thumbprint(self):
        (signing,) = (x for x in self.keys.glob("[!.]*.jwk") if "verify" in x.read_text())
        return run(["jose", "jwk", "thp", "-a", "S256", "-i", signing]).stdout.strip()

    def entry(self, host=LOOPBACK):
        """Return its table for an answer file."""
        return {"url": f"http://{host}:{self.port}", "thumbprint": self.thumbprint}

    def rotate_keys(self):
        """Hide the current keys, which keep working until they are deleted."""
        run(["/usr/libexec/tangd-rotate-keys", "-d", self.keys])

    def serve(self):
        listen = ("systemd-socket-activate", "--inetd", "--accept", f"-l{LOOPBACK}:{self.port}")
        return _running([*listen, "/usr/libexec/tangd", self.keys], lambda: _accepts(self.port))


@dataclass
class Tpm:
    """A TPM 2.0 with its state in a directory."""

    state: Path

    def __post_init__(self):
        self.state.mkdir(parents=True)

    @property
    def tcti(self):
        """The value of TPM2TOOLS_TCTI for `serve`."""
        return f"swtpm:path={self.state / 'tpm'}"

    @property
    def qemu_arguments(self):
        """The device for `serve_qemu`."""
        return (
            *("-chardev", f"socket,id=tpm,path={self.state / 'tpm.ctrl'}"),
            *("-tpmdev", "emulator,id=tpm0,chardev=tpm", "-device", "tpm-tis,tpmdev=tpm0"),
        )

    def serve(self):
        server = ("--server", f"type=unixio,path={self.state / 'tpm'}")
        return self._run(*server, "--flags", "not-need-init,startup-clear")

    def serve_qemu(self):
        """Serve one boot of a VM."""
        return self._run()

    def erase(self):
        """Forget everything, like a TPM that the firmware has cleared."""
        (self.state / "tpm2-00.permall").unlink()

    def _run(self, *options):
        control = self.state / "tpm.ctrl"
        control.unlink(missing_ok=True)
        argv = ["swtpm", "socket", "--tpm2", "--tpmstate", f"dir={self.state}", *options]
        return _running([*argv, "--ctrl", f"type=unixio,path={control}"], control.exists)


@dataclass
class Administrator:
    """The owner of a recovery certificate."""

    key: Path
    algorithm: tuple[str, ...] = ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")

    def __post_init__(self):
        create = ("openssl", "req", "-x509", "-noenc", "-subj", "/CN=recovery", "-newkey")
        self.certificate = run([*create, *self.algorithm, "-keyout", self.key]).stdout

    def decrypt(self, sealed):
        """Return the recovery key, with the manual's command."""
        decrypt = ["openssl", "cms", "-decrypt", "-inform", "PEM", "-inkey", self.key]
        return run(decrypt, input=sealed).stdout.strip()
