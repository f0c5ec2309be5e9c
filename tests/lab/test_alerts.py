"""An installed node tells what no node in namespaces has: pools, and a clock of its own.

How many of its own seconds the last mail took is in its seconds.json.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from image.tryout.answers import GATEWAY, PASSWORD
from image.tryout.install import WEB_PORT, find_free_port
from tests.cluster.cockpit import browsing
from tests.lab.host import InstalledHost
from tests.lab.mail import LIMIT, Mailbox

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

# A mirror of each kind, with one half on a USB disk, and a small thin pool.
MAKE = """
loop() { truncate --size="$2" "/srv/$1.img"; losetup --find --show "/srv/$1.img"; }
udevadm wait --settle /dev/sda
printf 'size=130M,name=half%s\\n' 1 2 3 | sfdisk --lock --quiet --label gpt /dev/sda
udevadm settle
udevadm wait "$part"{1,2,3}
mdadm --create /dev/md9 --run --assume-clean -l1 -n2 "${part}1" "$(loop md 130M)"
zpool create -o cachefile=none pair mirror "${part}2" "$(loop zfs 130M)"
mkfs.btrfs --quiet --label pair --data raid1 --metadata raid1 "${part}3" "$(loop btrfs 130M)"
mount "${part}3" /mnt
vgcreate --yes small "$(loop thin 400M)"
lvcreate --yes --type thin-pool --extents 100%FREE --name data small
slipway storage create lvm-thin small --volume-group small --thin-pool data
"""
FILL = """
lvcreate --yes --virtualsize 1G --thinpool small/data --name filler
free=$(lvs --noheadings --nosuffix --units m -o lv_size,data_percent small/data |
    awk '{ print int($1 * (0.97 - $2 / 100)) }')
dd if=/dev/zero of=/dev/small/filler bs=1M count="$free" oflag=direct
"""
MEND = """
udevadm wait --settle "$part"{1,2,3}
grep -q UU /proc/mdstat || mdadm /dev/md9 --remove detached --add "${part}1"
zpool online pair "${part}2"
zpool clear pair
umount /mnt
btrfs device scan
mount "${part}3" /mnt
"""
REMOVE = """
umount /mnt
zpool destroy pair
mdadm --stop /dev/md9
slipway storage delete small
vgremove --yes --force small
losetup --detach-all
rm /srv/{md,zfs,btrfs,thin}.img
"""
POOLS = tuple(f"{pool} is degraded" for pool in ("md pool md9", "zfs pool pair", "btrfs pool pair"))
FULL, CLOCK = "the storage small is 9", "the clock was stepped"


def type_in(host: InstalledHost, script: str) -> None:
    host.run("bash", "-euc", f"part=/dev/disk/by-partlabel/half\n{script}", limit=600)


@pytest.fixture
def mailbox(home_host: InstalledHost, folder: Path) -> Iterator[Mailbox]:
    port = find_free_port()
    with Mailbox(folder / "mail", f"127.0.0.1:{port}").served() as made:
        home_host.run("slipway", "alerts", "set", "smarthost", f"{GATEWAY}:{port}")
        yield made


@pytest.fixture
def disk(home_host: InstalledHost, folder: Path) -> Iterator[Path]:
    """The USB disk, in use."""
    image = folder / "usb.img"
    image.touch()
    os.truncate(image, 400 << 20)
    home_host.machine.plug_usb("half", image, writable=True)
    type_in(home_host, MAKE)
    yield image
    type_in(home_host, REMOVE)
    home_host.machine.unplug_usb("half")


def test_pools_and_the_clock(home_host: InstalledHost, mailbox: Mailbox, disk: Path) -> None:
    host, everything = home_host, (*POOLS, FULL, CLOCK)

    def wait_for_mail(heading: str) -> None:
        with host.timed(f"mail: {heading}"):
            for words in everything:
                mailbox.wait_for(words, heading)

    def shown() -> set[bool]:
        """Whether they are on the list and on the page."""
        with browsing("localhost", host.logs, host.node.spec.forwarded(WEB_PORT)) as page:
            page.sign_in(password=PASSWORD)
            page.go("storage")
            page.shows("page", "small", LIMIT)
            page.go("")
            page.shows("problems", "Alerts", LIMIT)
            page.screenshot(f"problems-{len(host.seconds)}")
            on_page = page.expand("problems")
        texts = (on_page, host.run("slipway", "status"))
        return {words in text for words in everything for text in texts}

    type_in(host, f"{FILL}date --set '5 minutes'")
    host.machine.unplug_usb("half")
    wait_for_mail("New")
    assert shown() == {True}
    host.machine.plug_usb("half", disk, writable=True)
    type_in(host, f"{MEND}lvremove --yes small/filler; date --set '5 minutes ago'")
    wait_for_mail("Resolved")
    assert shown() == {False}
    assert {
        len(mailbox.having(x, heading)) for x in everything for heading in ("New", "Resolved")
    } == {1}
