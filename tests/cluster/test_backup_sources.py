"""A VM on Ceph and a running container with volumes are backed up to a repository, and restored."""

from __future__ import annotations

import json

import pytest

from tests.cluster.storage_host import address, ceph, host
from tests.lab.conftest import built_iso, guest_initrd
from tests.lab.containers import TEMPLATE
from tests.lab.guests import LOGS
from tests.lab.host import Host

__all__ = ["address", "built_iso", "ceph", "guest_initrd", "host"]

pytestmark = [pytest.mark.lab, pytest.mark.matrix, pytest.mark.usefixtures("vault")]
SECONDS = 600


def slipway(host: Host, words: str, status: int = 0) -> str:
    result = host.ssh.run(["slipway", *words.split()], limit=SECONDS, check=False)
    assert result.status == status, result.stderr
    return result.stdout + result.stderr


@pytest.fixture(scope="module")
def vault(host: Host) -> None:
    slipway(host, "backup repository create vault /srv/vault")


@pytest.mark.usefixtures("ceph")
def test_a_vm_on_ceph(host: Host) -> None:
    guests = host.guests
    guests.create("web", "pool=ceph,size=0.0625", "--check", "disk_size=off")
    guests.write("web", "first")
    guests.run("web", "echo far | dd of=/dev/vda bs=512 seek=99999 conv=sync; sync")
    assert "read 8.0 MiB" in slipway(host, "backup run web --to vault")
    guests.write("web", "second")
    assert "read 4.0 MiB" in slipway(host, "backup run web --to vault")
    guests.write("web", "stopped")
    slipway(host, "vm stop web --force")
    assert "read 8.0 MiB" in slipway(host, "backup run web --to vault")

    times = slipway(host, "backup list --from vault").split()[1::3]
    for time, word in zip(times, ("first", "second", "stopped"), strict=True):
        slipway(host, f"backup restore web --from vault --time {time} --as copy --storage ceph")
        assert "protocol='rbd'" in guests.virsh("dumpxml", "copy")
        # A restore omits the log file of the console.
        log = f"pty,log.file={LOGS}/copy.log"
        host.run("virt-xml", "copy", "--edit", "--serial", log)
        guests.start("copy")
        assert guests.read("copy") == word
        assert guests.run("copy", "dd if=/dev/vda bs=512 skip=99999 count=1").startswith("far")
        slipway(host, "vm stop copy --force")
        slipway(host, "vm delete copy --yes")
    slipway(host, "vm delete web --yes")


def test_a_running_container_with_volumes(host: Host) -> None:
    def inside(name: str, script: str) -> str:
        return host.run("slipway", "container", "exec", name, "--", "sh", "-c", script)

    slipway(host, "storage create directory files --path /var/lib/files")
    slipway(host, f"container create shop --template {TEMPLATE} --disk 1G --volume /cache:64M")
    slipway(host, "container disk add shop /srv 64M --storage files")
    slipway(host, "container start shop")
    inside("shop", "echo 1 >/root/a; echo 2 >/srv/b; echo 3 >/cache/c")
    assert "root disk cannot" in slipway(host, "container disk set shop rootfs --no-backup", 1)
    slipway(host, "container disk set shop /cache --no-backup")
    assert json.loads(slipway(host, "container show shop --json"))["pending"] == []
    assert "the excluded disk /cache" in slipway(host, "backup run shop --to vault")

    slipway(host, "backup extract shop /srv/b --from vault --output /root/b")
    assert host.run("cat", "/root/b") == "2"
    slipway(host, "container stop shop")
    replace = "backup replace shop --from vault --yes"
    assert "(was /cache), which the backup lacks" in slipway(host, f"{replace} --dry-run")
    slipway(host, "backup restore shop --from vault --as copy")
    disks = json.loads(slipway(host, "container show copy --json"))["disks"]
    assert [each["path"] for each in disks] == ["/", "/srv"]
    slipway(host, "container start copy")
    assert inside("copy", "cat /root/a /srv/b /etc/hostname; ls /cache").split() == [*"12", "copy"]

    slipway(host, "container disk set shop /cache --backup")
    slipway(host, "backup run shop --to vault")
    slipway(host, replace)
    slipway(host, "container start shop")
    assert inside("shop", "cat /root/a /srv/b /cache/c").split() == [*"123"]
