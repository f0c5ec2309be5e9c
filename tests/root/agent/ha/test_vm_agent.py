"""What Pacemaker's agent adds for VMs: it ends libvirt's jobs, and has changes recorded."""

import hashlib
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from uuid import UUID
from xml.etree.ElementTree import tostring

import pytest

from agent.cluster.pacemaker.guard import add_property
from agent.core.lock import file_lock
from agent.core.process import run
from agent.core.template import TEMPLATES
from agent.core.wait import wait_until
from agent.guests.vm.snapshots.power import RESUME_DIR, RESUMED
from tests.generated_cib import build_cib
from tests.image_lock import holding_write_lock
from tests.unit.agent.own_node import own_folders, stand_in

AGENT = TEMPLATES / "package/usr/lib/slipway/guest-agent"
ROOT = Path("/var/tmp")
JOB, SAID, BUSY = ROOT / "job", ROOT / "said", ROOT / "busy"
# Like libvirt, it neither migrates nor shuts down during a job. A busy VM's migration never ends.
USUAL = f"""#!/bin/sh
[ "$1" != monitor ] || exit 0
[ ! -e {JOB} ] || {{ echo "$1 locked out" >>{SAID}; exit 1; }}
echo "$1 $OCF_RESKEY_migrate_options$OCF_RESKEY_migrateuri" >>{SAID}
[ "$1" = migrate_to ] && [ -e {BUSY} ] || exit 0
touch {JOB}
while [ -e {JOB} ]; do sleep 0.1; done
exit 1
"""
VIRSH = f"""[ "$2" = web ] || exit 1
case $1 in
domjobinfo) [ -e {JOB} ] && echo 'Job type:    Unbounded' || echo 'Job type:    None' ;;
domjobabort) rm {JOB} && echo aborted >>{SAID} ;;
esac"""
RUNNING_UUID = "6695eb01-f6a4-8304-79aa-97f2502e193f"
PREPARE = '[ "$2 $3 $5" = "prepare-migration node2 --resource=vm-web" ] && echo "${4#--options=}"'


@pytest.fixture(autouse=True)
def node(tmp_path):
    with own_folders(tmp_path):
        usual = ROOT / "resource.d/heartbeat/VirtualDomain"
        usual.parent.mkdir(parents=True)
        usual.write_text(USUAL)
        usual.chmod(0o755)
        (ROOT / "vm-web.xml").write_text("<domain>\n  <name>web</name>\n</domain>\n")
        stand_in("virsh", VIRSH)
        for name in ("slipway", "systemctl"):
            stand_in(name, f'echo "$*" >>{SAID}')
        yield


def ask(action, seconds=900, **parameters):
    SAID.write_text("")
    environment = {
        "OCF_ROOT": str(ROOT),
        "OCF_RESKEY_config": f"{ROOT}/vm-web.xml",
        "OCF_RESKEY_migrate_options": "--p2p",
        "OCF_RESKEY_CRM_meta_timeout": f"{seconds}000",
        "OCF_RESKEY_CRM_meta_migrate_target": "node2",
        **{f"OCF_RESKEY_{name}": value for name, value in parameters.items()},
    }
    done = run(["sh", AGENT, "VirtualDomain", action], check=False, env=environment, timeout=120)
    return done.status, SAID.read_text().splitlines()


@pytest.mark.parametrize(("status", "first"), [(0, "start"), (105, "guest sync")])
def test_a_copy_that_no_claim_names_is_refreshed_before_the_start(status, first):
    digest = hashlib.sha256((ROOT / "vm-web.xml").read_bytes()).hexdigest()
    stand_in("cibadmin", f'case "$*" in *guest-vm-web*{digest}*) exit {status} ;; esac; exit 1')
    assert ask("start")[1][0].startswith(first)


@pytest.mark.parametrize(
    ("device", "digests", "job", "commands"),
    [
        ("", "{}", "web2", []),
        ("", "{}", "web", ["replicate finish vm-web"]),
        ("<tpm/>", "{}", "web2", ["guest publish vm-web"]),
        ("", "0" * 64, "web2", ["guest publish vm-web"]),
        ("", "{}," + "0" * 64, "web2", ["guest publish vm-web"]),
    ],
)
def test_a_stop_starts_slipway_only_if_it_has_work(device, digests, job, commands):
    text = f"<domain>\n  <name>web</name>\n{device}</domain>\n"
    (ROOT / "vm-web.xml").write_text(text)
    cib = build_cib(1, [])
    claim = f"node1:1:{digests.format(hashlib.sha256(text.encode()).hexdigest())}::sealed"
    for name, value in (("guest-vm-web", claim), (f"replica-vm-{job}", "900:node1,node2")):
        add_property(cib.find("configuration/crm_config"), f"slipway-{name}", value)
    (ROOT / "cib.xml").write_bytes(tostring(cib))
    stand_in("cibadmin", f'CIB_file={ROOT}/cib.xml exec /usr/sbin/cibadmin "$@"')
    assert ask("stop") == (0, ["stop --p2p", *commands])


@pytest.mark.parametrize(("uuid", "status"), [(UUID(int=1), 7), (RUNNING_UUID, 0)])
def test_a_name_is_not_taken_for_the_id_of_another_vm(uuid, status):
    """The only VM of libvirt's test driver runs with the ID 1."""
    config = ROOT / "vm-1.xml"
    config.write_text(f"<domain>\n  <name>1</name>\n  <uuid>{uuid}</uuid>\n</domain>\n")
    stand_in("virsh", 'exec /usr/bin/virsh "$@"')
    parameters = {"OCF_RESKEY_config": str(config), "OCF_RESKEY_hypervisor": "test:///default"}
    environment = {"OCF_ROOT": "/usr/lib/ocf", **parameters}
    assert run([AGENT, "VirtualDomain", "monitor"], check=False, env=environment).status == status


def test_such_a_vm_starts_with_the_uuid_of_its_refreshed_copy():
    config, usual = ROOT / "vm-1.xml", ROOT / "resource.d/heartbeat/VirtualDomain"
    usual.write_text("#!/bin/sh\nvirsh migrate-setspeed 1 1\n")
    stand_in("cibadmin", "exit 105")
    stand_in("slipway", f"echo '<uuid>{RUNNING_UUID}</uuid>' >{config}")
    stand_in("virsh", f'echo "$*" >>{SAID}')
    assert ask("start", config=str(config))[1] == [f"migrate-setspeed {RUNNING_UUID} 1"]


def test_memory_is_restored_only_while_its_rollback_waits():
    request = RESUME_DIR / "vm-web"
    stand_in("virsh", f'echo "$*" >>{SAID}')
    with file_lock(request):
        request.write_text("/var/tmp/memory\n")
        assert ask("start")[1] == ["restore --running --file /var/tmp/memory", "start --p2p"]
        assert request.read_text().strip() == RESUMED
    request.write_text("/var/tmp/memory\n")
    assert ask("start")[1] == ["start --p2p"]


def test_only_a_start_that_meets_a_lock_is_repeated():
    disk, usual = ROOT / "disk", ROOT / "resource.d/heartbeat/VirtualDomain"
    usual.write_text(f"#!/bin/sh\necho $1 >>{SAID}\nqemu-io -c flush {disk}\n")
    assert ask("start", 30) == (1, ["start"])
    run(["qemu-img", "create", "-f", "qcow2", disk, "1M"])
    with ThreadPoolExecutor() as pool, ExitStack() as holder:
        holder.enter_context(holding_write_lock(disk))
        assert ask("start", 1)[0] == 1
        SAID.write_text("")
        start = pool.submit(ask, "start", 59)
        wait_until(lambda: SAID.read_text().count("start") > 2, 30, "more attempts", pause=0.05)
        holder.close()
        assert start.result()[0] == 0


def test_a_backup_is_aborted_before_a_migration():
    JOB.touch()
    stand_in("slipway", PREPARE)
    assert ask("migrate_to", 11) == (0, ["aborted", "migrate_to --p2p --auto-converge"])


def test_a_migration_gets_the_prepared_options():
    uri = {"migrateuri": " tcp://%n"}
    stand_in("slipway", f"{PREPARE} --tls")
    assert ask("migrate_to", **uri)[1] == ["migrate_to --p2p --auto-converge --tls tcp://%n"]
    stand_in("slipway", f"{PREPARE} --migrateuri=tcp://a")
    assert ask("migrate_to", **uri)[1] == ["migrate_to --p2p --auto-converge --migrateuri=tcp://a"]


def test_only_a_tunnelled_migration_proceeds_without_preparation():
    stand_in("slipway", "exit 1")
    assert ask("migrate_to") == (1, [])
    tunnelled = ask("migrate_to", migrate_options="--tunnelled")
    assert tunnelled == (0, ["migrate_to --tunnelled --auto-converge"])


def test_a_migration_that_does_not_converge_is_cancelled():
    BUSY.touch()
    stand_in("slipway", PREPARE)
    assert ask("migrate_to", 1) == (1, ["migrate_to --p2p --auto-converge", "aborted"])


def test_a_job_does_not_turn_a_shutdown_into_a_power_off():
    JOB.touch()
    after = ["guest publish vm-web", "replicate finish vm-web"]
    assert ask("stop") == (0, ["aborted", "stop --p2p", *after])


def test_a_vm_that_has_arrived_is_published():
    assert ask("migrate_from") == (0, ["migrate_from --p2p", "guest publish vm-web"])


def test_a_monitor_has_only_changes_recorded():
    recording = (0, ["start --no-block slipway-guests.service"])
    assert ask("monitor") == recording
    watched, listed = ROOT / "my vars.fd", Path("/run/slipway/recorded/vm-web")
    listed.parent.mkdir()
    watched.touch()
    listed.write_text(f"/missing\n{watched}\n")
    assert ask("monitor") == (0, [])
    os.utime(listed, (0, 0))
    assert ask("monitor") == recording
