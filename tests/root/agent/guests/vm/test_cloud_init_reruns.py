"""The real cloud-init boots from successive seeds, in folders and a network of its own."""

import json
import shutil
from pathlib import Path

import pytest

from agent.core.process import run
from agent.guest_model.cloud_init import CloudInit, render_seed
from agent.guest_model.vm import Vm
from tests.unit.agent.own_node import mount, own_folders, own_network

ONE, TWO = (f"11111111-2222-4333-8444-55555555555{n}" for n in (1, 2))
SEED, NOTE = Path("/var/lib/cloud/seed/nocloud"), Path("/etc/note")
KEY = Path("/etc/ssh/ssh_host_ed25519_key.pub")
SETTINGS = {
    "datasource_list": ["NoCloud"],
    "network": {"config": "disabled"},
    "preserve_hostname": True,
    "def_log_file": "/var/tmp/cloud-init.log",
    "ssh_genkeytypes": ["ed25519"],
    "disable_root": False,
    "cloud_init_modules": ["bootcmd", "write_files", "ssh"],
    "system_info": {"distro": "debian"},
}
OWN = "#cloud-config\nbootcmd: ['true']\nwrite_files: [{path: /etc/note, content: größer}]\n"


@pytest.fixture(autouse=True)
def guest(tmp_path):
    with own_folders(tmp_path), own_network():
        mount("tmpfs", "/root", "tmpfs", options="mode=700")
        shutil.rmtree("/etc/cloud")
        for folder in (SEED, Path("/etc/cloud")):
            folder.mkdir(parents=True)
        Path("/etc/cloud/cloud.cfg").write_text(json.dumps(SETTINGS))
        yield


def boot(uuid=ONE, vendor_file=None, **values):
    """Return the host key and the user's file afterwards."""
    vm = Vm(f"<domain><name>web</name><uuid>{uuid}</uuid><devices/></domain>")
    seed = {"vendor-data": ""} | render_seed(vm, CloudInit(renews_machine_id=False, **values))
    for name, text in (seed | ({"vendor-data": vendor_file} if vendor_file else {})).items():
        (SEED / name).write_text(text)
    mount("tmpfs", "/run", "tmpfs")
    # The local stage does this.
    Path("/var/lib/cloud/instance").unlink(missing_ok=True)
    run(["cloud-init", "init"])
    return KEY.read_text(), NOTE.read_text()


def test_only_new_user_data_runs_and_only_a_clone_gets_new_keys():
    # As Slipway 0.4.0 has created it.
    key, note = boot(user_data=OWN, vendor_file=f"#cloud-config\nbootcmd: [machine-id-of-{ONE}]\n")
    assert note == "größer"
    NOTE.write_text("edited")
    assert boot(user_data=OWN, ssh_keys=(key.strip(),)) == (key, "edited")
    assert key.split()[1] in Path("/root/.ssh/authorized_keys").read_text()
    changed = OWN.replace("größer", "second")
    assert boot(user_data=changed) == (key, "second")
    assert boot() == (key, "second")
    other, note = boot(TWO, user_data=OWN)
    assert other != key and note == "größer"


def test_the_users_vendor_data_runs_once_too():
    key, note = boot(vendor_data=OWN)
    assert note == "größer"
    NOTE.write_text("edited")
    assert boot(vendor_data=OWN, nameservers=("192.0.2.53",)) == (key, "edited")
    assert boot(TWO, vendor_data=OWN)[0] != key
