"""DRBD's own behaviour under Slipway's steps. Each test leaves two current copies.

tests/lab/test_two_nodes.py adds Pacemaker and power cuts.
"""

import subprocess

import pytest

from agent.cluster.paths import SHARED_SECRET
from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.core.wait import wait_until
from agent.node.config import ROLLBACK_SNAPSHOT_MARKER
from agent.node.encryption import keyring
from agent.node.encryption.policy import UnlockPolicy
from agent.storage import activation
from agent.storage.drbd import device, link, operations
from agent.storage.drbd.health import assess_copy
from agent.storage.drbd.state import STAND_ALONE, UNCONFIGURED, locate_marker
from agent.storage.partitions import PARTITIONS
from agent.storage.volumes.query import read_storages
from tests.kernel import KERNEL
from tests.kernel.inside import on_node2
from tests.kernel.mirror import (
    NAME,
    advance,
    advance_both,
    configure,
    load,
    on,
    prepare_side,
    read,
    settle,
    stop,
)
from tests.kernel.node import add_storage, sh, slipway
from tests.root.agent.guests.container.real_node import inside

pytestmark = [*KERNEL, pytest.mark.matrix]
PATH = f"/dev/drbd-{NAME}/note"
WRITE = "echo {} | dd of=" + PATH + " bs=4096 conv=sync oflag=direct status=none"


@pytest.fixture(autouse=True)
def note():
    add_storage(NAME)
    settle()
    if (volume := read_storages().get_volume(NAME, "note")).inspect() is None:
        run_plan(volume.plan_allocate(1 << 20))
    yield
    settle()


def open_note():
    run_plan(read_storages().get_volume(NAME, "note").plan_open())


def write(text):
    open_note()
    sh(WRITE.format(text))


def recall():
    open_note()
    return sh(f"dd if={PATH} bs=4096 count=1 iflag=direct status=none | tr -d '\\0'")


def shut_down():
    sh(f"rm -f {activation.CLAIMS}/*")
    stop()


def overrule():
    device.overrule_peer(load())


def leave_node2_behind():
    write("old")
    on_node2(shut_down)
    write("new")
    shut_down()
    on_node2(advance)
    assert not read(2).is_primary and "may lack writes" in assess_copy(NAME, read(2)).what


def test_no_write_is_acknowledged_while_the_link_is_cut():
    write("before")
    sh("ip link set peer0 down")
    try:
        writer = subprocess.Popen(WRITE.format("during"), shell=True)
        wait_until(lambda: read(1).is_frozen and read(2).is_frozen, 60, "both hosts", pause=1)
        # There is no Pacemaker that could exclude the other host.
        slipway(f"drbd fence-peer {NAME}", 1)
        assert writer.poll() is None and "holds all writes" in assess_copy(NAME, read(1)).what
    finally:
        sh("ip link set peer0 up")
    settle()
    assert writer.wait(60) == 0 and on_node2(recall) == "during"


def show(prefix=""):
    return " ".join(sh(f"{prefix} drbdsetup show").split())


def test_only_a_host_with_the_secret_connects():
    for option in ("connect-int 5", "ping-int 5", "ping-timeout 30", "timeout 40", "ko-count 15"):
        assert f" {option};" in show()
    assert "max-buffers 8192;" in show() and "protocol" not in show()
    secret = show().partition('shared-secret "')[2].partition('"')[0]
    unprivileged = show("setpriv --reuid=65534 --inh-caps=-all")
    assert len(secret) == link.MAX_SECRET_CHARACTERS
    assert "cram-hmac-alg" in unprivileged and secret not in unprivileged
    assert not sh(f"grep -rl {secret} /etc/drbd.d /run/slipway/drbd /var/lib/slipway/drbd || :")
    key = SHARED_SECRET.read_text()
    on_node2(shut_down)
    on_node2(sh, f"echo another >{SHARED_SECRET}")
    try:
        advance()
        on_node2(advance, read(1).model_dump())
        states = lambda: (read(1).connection, read(2).connection)  # noqa: E731
        wait_until(lambda: STAND_ALONE in states(), 60, "the rejection", pause=1)
        assert not read(2).is_connected and read(1).is_serving
    finally:
        on_node2(sh, f"printf '{key}' >{SHARED_SECRET}")


def forget_secret():
    locate_marker(load(), "secret").unlink()


def test_a_mirror_in_use_gets_its_secret_once_no_rollback_is_possible():
    ROLLBACK_SNAPSHOT_MARKER.parent.mkdir(parents=True, exist_ok=True)
    ROLLBACK_SNAPSHOT_MARKER.touch()
    try:
        forget_secret()
        on_node2(shut_down)
        settle()
        assert "cram-hmac-alg" not in show() + on_node2(show)
    finally:
        ROLLBACK_SNAPSHOT_MARKER.unlink()
    assert advance_both() and all("cram-hmac-alg" in on(number, show) for number in (1, 2))
    write("converted")
    assert on_node2(recall) == "converted"
    on_node2(shut_down)
    advance()
    assert read(1).uses_secret


def test_an_old_copy_waits_for_the_current_one():
    leave_node2_behind()
    link = PARTITIONS / load().partitions[0]
    hidden = link.rename(link.with_name("hidden"))
    try:
        for _ in range(2):
            advance_both()
        assert (read(2).connection, read(2).disk) == ("StandAlone", "Outdated")
    finally:
        hidden.rename(link)
    advance()
    assert recall() == "new"
    settle()
    assert on_node2(recall) == "new"


def test_the_administrator_accepts_the_loss():
    leave_node2_behind()
    on_node2(overrule)
    on_node2(advance)
    assert on_node2(recall) == "old"
    on_node2(write, "chosen")
    settle()
    assert recall() == "chosen" and not read(2).overrules


def test_a_verification_finds_a_difference_and_a_reboot_repairs_it():
    disk = PARTITIONS / load().partitions[1]
    on_node2(sh, f"dd if=/dev/urandom of={disk} bs=4096 seek=70000 count=1 oflag=direct")
    device.start_verification(load())
    wait_until(lambda: read(1).connection == "Connected", 300, "the verification", pause=1)
    assert read(1).out_of_sync_bytes == 4096 and "differ" in assess_copy(NAME, read(1)).what
    on_node2(shut_down)
    settle()
    assert on_node2(sh, f"dd if={disk} bs=4096 skip=70000 count=1 iflag=direct | md5sum") == sh(
        "dd if=/dev/drbd100 bs=4096 skip=70000 count=1 iflag=direct | md5sum"
    )


def test_the_shutdown_waits_until_a_volume_is_closed(monkeypatch):
    open_note()
    sh(f"rm -f {activation.CLAIMS}/*")
    with open(PATH, "rb") as user:
        monkeypatch.setattr(operations, "report_output", lambda _: user.close())
        operations.stop_mirrors(Request())
    assert read(1).connection == UNCONFIGURED and not read(2).is_frozen


def test_a_container_is_renamed_and_starts_on_the_other_host():
    slipway(f"container create first --template tiny --disk 64M --storage {NAME} --start")
    inside("first", "echo from node1 >/srv/state")
    with pytest.raises(SlipwayError):
        shut_down()
    for line in ("stop first --force", "rename first mirrored"):
        slipway(f"container {line}")
    assert "container" not in sh("dmsetup ls | grep drbd || :")
    definition = sh("tar --create --gzip /var/lib/lxc/mirrored | base64 --wrap=0")
    on_node2(sh, f"echo {definition} | base64 --decode | tar --extract --gzip --directory /")
    on_node2(slipway, "container start mirrored")
    assert on_node2(inside, "mirrored", "cat /srv/state") == "from node1"
    on_node2(slipway, "container stop mirrored --force")
    slipway("container delete mirrored")


def encrypt_node():
    keyring.save(
        keyring.create_keyring("slipway-test", UnlockPolicy(unlock="passphrase"), None, "")
    )


def test_an_encrypted_disk_replaces_one_in_use_at_a_limited_rate():
    write("confidential")
    on_node2(encrypt_node)
    partitions = load().partitions[0], on(2, prepare_side)["partition"]
    configure(load().model_copy(update={"partitions": partitions, "resync_mib": 1}))
    advance_both()
    wait_until(lambda: read(2).percent is not None, 60, "the resynchronisation", pause=1)
    assert "c-max-rate 1024k" in " ".join(on_node2(sh, "drbdsetup show").split())
    assert on_node2(recall) == "confidential" and not read(2).is_current
    configure(load().model_copy(update={"resync_mib": 100}))
    settle()
    shut_down()
    assert on_node2(recall) == "confidential"
    search = "head -c 40M {} | grep -ac confidential || :"
    assert [on(n, sh, search.format(PARTITIONS / partitions[n - 1])) for n in (1, 2)] == ["1", "0"]
