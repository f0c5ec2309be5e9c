"""The routes for containers, with real containers, as Ansible and Terraform call them."""

import re
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest

from agent.__main__ import main
from agent.api import volume_ids
from agent.api.lifecycle import guest
from agent.api.lxc import config_routes
from agent.backup import local_guests
from agent.configuration import read_section
from agent.core.caller import Caller, Role
from agent.core.command_plan import plan_call
from agent.core.process import run
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import container_dir
from agent.guests import power
from agent.guests.container import definition
from agent.ha.replication import jobs
from agent.network.firewall.section import SECTION as FIREWALL
from agent.node import hypervisor
from agent.runtime.tasks import runner
from tests.root.agent.guests.container.real_node import (
    DISKS,
    container,
    inside,
    make_name,
    omit_host_features,
    real_node,
)
from tests.unit.agent.access.conftest import accounts, create_pool, grant  # noqa: F401

LXC = "/nodes/node1/lxc"
TEMPLATE = "local:vztmpl/tiny.tar"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 41 + "+/ test@example.org"
NET = "name=eth0,bridge=vmbr0,ip=192.0.2.51/24,gw=192.0.2.1"
PASSWORD = "only-for-this-test"
NUMBERS = count(7101)


@pytest.fixture(scope="module", autouse=True)
def node(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(hypervisor, "list_domain_definitions", lambda **_: ())
        patched.setattr(local_guests, "list_vms", lambda: ())
        # Without libvirt, the node cannot list its storages. None is named local-lvm.
        patched.setattr(volume_ids, "call", lambda *_: ())
        with real_node(tmp_path_factory.mktemp("node"), tmp_path_factory.mktemp("nas")):
            yield


def create(api, **values):
    """Return the new container's path and name."""
    vmid = next(NUMBERS)
    name = make_name(f"ct{vmid}-")
    api.finish(api.post(LXC, {"vmid": vmid, "ostemplate": TEMPLATE, "hostname": name} | values))
    return f"{LXC}/{vmid}", name


def has_properties(text, wanted):
    """This is how Ansible compares them."""
    return set(wanted.split(",")) <= set(text.split(","))


def test_only_one_of_two_changes_with_the_same_digest_is_made(api, monkeypatch):
    path, name = create(api)
    seen = config_routes.read_details(SimpleNamespace(name=name))
    digest = api.get(f"{path}/config").data["digest"]
    with monkeypatch.context() as patch:
        # Both requests have read the container before either has changed it.
        patch.setattr(config_routes, "read_details", lambda _guest: seen)
        assert api.put(f"{path}/config", digest=digest, net0=NET).data is None
        assert "modified" in api.put(f"{path}/config", digest=digest, memory=64).message
    assert api.get(f"{path}/config").data["memory"] == 512


def test_a_repeated_change_of_an_ha_managed_container_is_published(api, monkeypatch):
    path, name = create(api)
    before, published = api.get(f"{path}/config").data, []
    managed = config_routes.read_details(SimpleNamespace(name=name)).model_copy(update={"ha": True})
    monkeypatch.setattr(
        definition, "plan_announce", lambda x: plan_call(lambda: published.append(x.name))
    )
    assert api.put(f"{path}/config", memory=512).data is None and published == []
    with monkeypatch.context() as patch:
        patch.setattr(config_routes, "read_details", lambda _guest: managed)
        assert api.put(f"{path}/config", memory=512, digest=before["digest"]).data is None
    assert published == [name] and api.get(f"{path}/config").data == before


def test_the_cpu_weight_is_a_real_setting(api):
    path, name = create(api, cpuunits=2)
    assert "lxc.cgroup2.cpu.weight = 2\n" in query.read_configuration(name)
    assert api.get(f"{path}/config").data["cpuunits"] == 2
    assert main(["container", "set", name, "--cpu-weight", "300"]) == 0
    assert api.get(f"{path}/config").data["cpuunits"] == 300
    assert api.put(f"{path}/config", delete="cpuunits").data is None
    assert "cpuunits" not in api.get(f"{path}/config").data
    assert "lxc.cgroup2.cpu.weight = 100\n" in query.read_configuration(name)


def test_the_life_of_a_container_under_ansible(api, monkeypatch):
    omit_host_features(monkeypatch)
    values = {"rootfs": "local:2", "memory": 256, "cores": 1, "onboot": 1, "net0": NET}
    values |= {"ssh-public-keys": KEY, "password": PASSWORD, "tags": "mail", "force": 0}
    path, name = create(api, storage="local", unprivileged=1, **values)
    config = api.get(f"{path}/config").data
    assert config["rootfs"] == f"local:{name},size=2G"
    assert (config["tags"], config["onboot"], config["hostname"]) == ("mail", 1, name)
    assert has_properties(config["net0"], NET)
    assert api.get(f"{path}/interfaces").data == []
    assert api.post(f"{path}/status/stop").message.endswith(" not running")

    api.finish(api.post(f"{path}/status/start"))
    assert "already running" in api.post(f"{path}/status/start").message
    assert inside(name, "cat /root/.ssh/authorized_keys") == KEY
    _, eth0 = (x for x in api.get(f"{path}/interfaces").data if x["name"] in ("lo", "eth0"))
    assert eth0["inet"] == "192.0.2.51/24" and eth0["hwaddr"].upper() in config["net0"]
    assert eth0["ip-addresses"][0] == {
        "ip-address": "192.0.2.51",
        "ip-address-type": "inet",
        "prefix": 24,
    }

    api.finish(api.post(f"{path}/snapshot", snapname="first", description="new"))
    first, current = api.get(f"{path}/snapshot").data
    assert (first["name"], first["description"], current["name"]) == ("first", "new", "current")
    assert first["snaptime"] > 1_700_000_000 and current["parent"] == "first"
    assert "no snapshot" in api.post(f"{path}/snapshot/other/rollback").message
    inside(name, "echo broken >/srv/shipped")
    api.finish(api.post(f"{path}/snapshot/first/rollback", start=1))
    assert inside(name, "cat /srv/shipped") == "from the template"

    vmid = path.rpartition("/")[2]
    change = {"vmid": vmid, "node": "node1", "hostname": name, "memory": 384}
    assert api.put(f"{path}/config", change, net1="name=eth1,bridge=vmbr1").data is None
    assert api.get(f"{path}/config", current=0).data["memory"] == 384
    assert "net1" not in api.get(f"{path}/config", current=1).data
    (row,) = (row for row in api.get(f"{path}/pending").data if row["key"] == "net1")
    assert "value" not in row and "bridge=vmbr1" in row["pending"]
    assert api.put(f"{path}/config", hostname="no.dots", memory=400).status == 400
    assert api.get(f"{path}/config").data["memory"] == 384

    assert api.delete(path).message.endswith(" is running")
    api.put(f"{path}/config", protection=1)
    assert "protection" in api.delete(path, force=1).message
    assert query.read_state(name) == "RUNNING"
    api.put(f"{path}/config", delete="protection")
    api.finish(api.delete(path, force=1, purge=1))
    assert api.get(f"{path}/config").message.endswith(" does not exist")
    assert not list(DISKS.glob(f"container-{name}*"))
    logs = [x for top in ("/var/lib/slipway", "/var/log/slipway") for x in Path(top).rglob("*")]
    assert not any(PASSWORD.encode() in x.read_bytes() for x in logs if x.is_file())


def test_an_operator_controls_the_power_of_a_container_without_nics(api, monkeypatch):
    omit_host_features(monkeypatch)
    path, name = create(api, start=1)
    assert "vmbr0" not in inside(name, "cat /proc/net/dev")
    assert not any(key.startswith("net") for key in api.get(f"{path}/config").data)
    operator = api.as_caller(Caller("olive", Role.OPERATOR))
    assert operator.post(f"{path}/snapshot", snapname="first").status == 403
    assert api.as_caller(Caller("eve", Role.VIEWER)).post(f"{path}/status/stop").status == 403
    assert "restart=1" in operator.post(f"{path}/migrate", target="node2", online=1).message
    for action, state in (("suspend", "FROZEN"), ("resume", "RUNNING"), ("reboot", "RUNNING")):
        operator.finish(operator.post(f"{path}/status/{action}"))
        assert query.read_state(name) == state
    operator.finish(operator.post(f"{path}/status/stop", skiplock=1))
    (DISKS / f"container-{name}/sbin/init").write_text("#!/bin/sh\nexec sleep 1000\n")
    operator.finish(operator.post(f"{path}/status/start", skiplock=1))
    assert "keeps running" in api.exit_status(operator.post(f"{path}/status/shutdown", timeout=1))
    operator.finish(operator.post(f"{path}/status/shutdown", timeout=1, forceStop=1))
    assert query.read_state(name) == "STOPPED"


def test_nesting_is_turned_off_and_on(api):
    path, name = create(api, features="nesting=0")
    stored = container_dir(name) / "config"
    api.put(f"{path}/config", features="keyctl=1").data
    assert "allow_nesting = 0" in stored.read_text()
    assert api.get(f"{path}/config").data["features"] == "keyctl=1,nesting=0"
    api.put(f"{path}/config", features="nesting=1").data
    assert "allow_nesting = 1" in stored.read_text()


def test_terraform_reads_back_what_it_has_set(api):
    numbers = {"console": 1, "cores": 2, "memory": 512, "swap": 512, "protection": 0, "tty": 2}
    numbers |= {"onboot": 0, "unprivileged": 1, "cpuunits": 1024}
    texts = {"cmode": "tty", "arch": "amd64", "cpulimit": "0", "ostype": "debian"}
    texts |= {"features": "keyctl=1,nesting=1", "nameserver": "192.0.2.1 192.0.2.2"}
    texts |= {"searchdomain": "example.org", "tags": "b;a", "description": "two\nlines"}
    net = "bridge=vmbr1,firewall=0,ip=dhcp,ip6=auto,hwaddr=02:00:00:00:00:aB,mtu=1400,name=veth0"
    disks = {"storage": "local-lvm", "mp3": "backup=1,mp=/srv,volume=files:0.0625"}
    path, name = create(api, **numbers, **texts, **disks, net1=f"{net},rate=1.50", template=0)
    config = api.get(f"{path}/config").data
    assert config.items() >= (numbers | texts).items() and "net0" not in config
    assert has_properties(config["net1"], f"{net},rate=1.50")
    assert config["rootfs"] == f"local-lvm:{name},size=4G"
    volume = f"files:{name}_disk1"
    assert config["mp3"] == f"{volume},mp=/srv,backup=1,size=64M"
    resolv_conf = DISKS / f"container-{name}/etc/resolv.conf"
    assert resolv_conf.read_text().endswith("nameserver 192.0.2.2\nsearch example.org\n")
    stored = (container_dir(name) / "config").read_text()
    assert f"memory.swap.max = {512 << 20}" in stored and "lxc.net.1.mtu = 1400" in stored
    assert api.put(f"{path}/config", config).data is None
    assert (container_dir(name) / "config").read_text() == stored

    api.put(f"{path}/config", cpulimit="0.5", nameserver="192.0.2.3", delete="searchdomain").data
    assert "cpu.max = 50000 100000" in (container_dir(name) / "config").read_text()
    assert resolv_conf.read_text() == "nameserver 192.0.2.3\n"
    assert "digest" in api.put(f"{path}/config", memory=64, digest=config["digest"]).message

    container(f"set {name} --cores 3")
    container(f"nic set {name} net1 --ip 192.0.2.7/24 --mtu 0")
    config = api.get(f"{path}/config").data
    assert config["cores"] == 3 and "cpulimit" not in config and "mtu" not in config["net1"]
    assert has_properties(config["net1"], "ip=192.0.2.7/24,name=veth0,rate=1.50")


def test_backup_0_excludes_a_volume_from_backups(api):
    path, name = create(api, mp0="local:0.0625,mp=/a,backup=0", mp1="local:0.0625,mp=/b")

    def list_saved():
        details = config_routes.read_details(SimpleNamespace(name=name))
        return {disk.path for disk in details.disks if disk.backup}

    assert list_saved() == {"/", "/b"}
    included = api.get(f"{path}/config").data["mp0"].replace("backup=0", "backup=1")
    answer = api.put(f"{path}/config", mp0=included, mp2="local:0.0625,mp=/c,backup=0,replicate=0")
    assert list_saved() == {"/", "/a", "/b"}
    assert answer.body["warnings"] == [
        "mp2 has backup=0, so backups do not contain /c",
        "replicate=0 of mp2 has no effect: replication includes every volume",
    ]
    container(f"disk set {name} /b --no-backup")
    container(f"disk set {name} /c --backup")
    config = api.get(f"{path}/config").data
    assert "backup=0" in config["mp1"] and "backup=1" in config["mp2"]


def test_without_purge_an_ha_managed_or_replicated_container_stays(api, monkeypatch):
    path, name = create(api)
    with monkeypatch.context() as patch:
        patch.setattr(power, "find_resource", lambda *_: f"container-{name}")
        assert "purge parameter not set" in api.delete(path, force=1).message
    monkeypatch.setattr(guest, "list_members", lambda: {"node1", "node2"})
    status = SimpleNamespace(jobs=[SimpleNamespace(guest=name)])
    monkeypatch.setattr(jobs, "read_replication_status", lambda _: status)
    assert "set purge=1" in api.delete(path).message and container_dir(name).exists()
    api.finish(api.delete(path, purge=1))


def test_a_nic_shows_whether_it_is_filtered(api):
    path, name = create(api, net0="name=eth0,firewall=0", net1="name=eth1,firewall=1")
    assert api.put(f"{path}/firewall/options", enable=1).data is None
    assert read_section(FIREWALL).guest[name].unfiltered_nics == ("net0",)
    assert main(["firewall", "guest", name, "--unfiltered-nics", "net1"]) == 0
    assert "firewall=0" in api.get(f"{path}/config").data["net1"]
    assert api.put(f"{path}/config", net1="name=eth1,firewall=1").data is None
    assert read_section(FIREWALL).guest[name].unfiltered_nics == ()


def test_volumes_grow_and_are_detached_attached_and_deleted(api):
    path, name = create(api, rootfs="1", mp0="local:1,mp=/a")

    def change(**values):
        assert api.put(f"{path}/config", values).data is None
        return api.get(f"{path}/config").data

    api.finish(api.put(f"{path}/resize", disk="mp0", size="+512M"))
    assert "shrink" in api.put(f"{path}/resize", disk="rootfs", size="512M").message
    root, volume = (f"local:{name}{end}" for end in ("", "_disk1"))
    config = change(rootfs=f"{root},size=2G,replicate=0", mp5="local:1,mp=/b")
    assert config["rootfs"] == f"{root},size=2G,replicate=0"
    assert config["mp0"] == f"{volume},mp=/a,size=1536M"
    for values in ({"mp0": "local:1,mp=/a"}, {"mp0": f"{volume},mp=/c"}, {"delete": "rootfs"}):
        assert api.put(f"{path}/config", values).status == 400
    assert api.put(f"{path}/config", mp1="local:container-other,mp=/c").status == 400
    config = change(delete="mp0")
    assert config["unused0"] == volume and "mp0" not in config and "mp5" in config
    assert change(mp1=f"{volume},mp=/c")["mp1"].startswith(volume)
    change(delete="mp1")
    assert "unused0" not in change(delete="unused0")
    assert not (DISKS / f"container-{name}_disk1").exists()


def test_an_unused_volume_keeps_its_key_and_survives_its_attachment(api):
    path, _ = create(api, rootfs="1", mp0="local:1,mp=/a", mp1="local:1,mp=/b")

    def change(**values):
        assert api.put(f"{path}/config", values).data is None
        config = api.get(f"{path}/config").data
        return {key: x.split(",")[0] for key, x in config.items() if re.match("mp|unused", key)}

    first, second = (change()[key] for key in ("mp0", "mp1"))
    assert change(delete="mp1") == {"mp0": first, "unused0": second}
    assert change(delete="mp0") == {"unused0": second, "unused1": first}
    assert change(mp2=f"{second},mp=/c", delete="unused0") == {"mp2": second, "unused1": first}
    assert change(delete="unused0") == {"mp2": second, "unused1": first}
    assert change(delete="unused1") == {"mp2": second}


def test_ansible_repeats_the_parameter_for_each_tag(api):
    path, _ = create(api, tags=["web", "test"])
    assert api.get(f"{path}/config").data["tags"] == "web;test"
    assert api.put(f"{path}/config", tags=["a", "b", "c"]).data is None
    assert api.get(f"{path}/config").data["tags"] == "a;b;c"


def test_a_template_is_cloned_and_the_clone_renamed(api):
    path, name = create(api, net0=NET, template=1)
    assert api.get(f"{path}/config").data["template"] == 1
    assert "template" in api.post(f"{path}/status/start").message
    vmid = next(NUMBERS)
    api.finish(api.post(f"{path}/clone", newid=vmid, full=0, description="a clone"))
    assert "already exists" in api.post(f"{path}/clone", newid=vmid, hostname="x").message
    assert "already exists" in api.post(LXC, vmid=vmid, ostemplate=TEMPLATE).message
    clone = f"{LXC}/{vmid}"
    config = api.get(f"{clone}/config").data
    assert (config["hostname"], config["description"]) == (f"ct-{vmid}", "a clone")
    assert "template" not in config and has_properties(config["net0"], "ip=dhcp")
    assert api.put(f"{clone}/config", hostname=f"{name}b", net0=NET).data is None
    assert api.post(f"{clone}/template").data is None
    config = api.get(f"{clone}/config").data
    assert (config["hostname"], config["template"]) == (f"{name}b", 1)
    assert has_properties(config["net0"], NET)


def test_a_clone_has_the_clients_name_of_its_storage(api):
    path, _ = create(api, rootfs="local:1", mp3="local:1,mp=/data,backup=1")
    api.finish(api.post(f"{path}/clone", newid=(vmid := next(NUMBERS)), storage="local-lvm"))
    config = api.get(f"{LXC}/{vmid}/config").data
    assert config["rootfs"].startswith("local-lvm:") and config["mp3"].startswith("local-lvm:")
    assert has_properties(config["mp3"], "mp=/data,backup=1,size=1G")


def test_the_vmid_is_taken_when_the_creation_is_answered(api, monkeypatch, tmp_path):
    monkeypatch.setattr(runner, "SYSTEMD_MARKER", tmp_path)
    monkeypatch.setattr(runner, "run", lambda _argv: None)
    vmid = api.get("/cluster/nextid").data
    assert api.post(LXC, vmid=vmid, ostemplate=TEMPLATE).data.startswith("UPID:")
    assert api.get("/cluster/nextid").data != vmid


def test_the_administrator_of_a_pool_manages_only_its_containers(api, accounts):  # noqa: F811
    foreign, _ = create(api)
    create_pool("shop")
    grant("administrator", groups=["shop"], pool="shop")
    ann = api.as_caller(accounts("ann"))
    assert ann.post(LXC, vmid=7001, ostemplate=TEMPLATE).status == 403
    path, _ = create(ann, pool="shop", net0=NET, template=1)
    assert ann.put(f"{path}/config", memory=64, net0="name=eth0,bridge=vmbr1").data is None
    assert ann.get(f"{path}/config").data["memory"] == 64
    assert ann.get(f"{foreign}/config").status == ann.delete(foreign).status == 403
    assert ann.post(f"{foreign}/clone", newid=7001, pool="shop").status == 403
    ann.finish(ann.delete(path))


def test_a_failed_creation_leaves_nothing(api):
    values = {"vmid": 7000, "hostname": "broken", "ostemplate": TEMPLATE}
    assert "not a bridge" in api.post(LXC, values, net0="name=eth0,bridge=none").message
    archive = Path("/var/lib/slipway/templates/tiny.tar")
    whole = archive.read_bytes()
    archive.write_bytes(whole[:5000])
    try:
        assert api.exit_status(api.post(LXC, values)) != "OK"
    finally:
        archive.write_bytes(whole)
    assert not container_dir("broken").exists() and not list(DISKS.glob("container-broken*"))
    api.finish(api.post(LXC, values, hostname="whole"))


def test_a_node_with_ext4_keeps_disks_in_files(api, tmp_path, monkeypatch):
    omit_host_features(monkeypatch)
    run(["mkfs.ext4", "-q", tmp_path / "disk", "128M"])
    run(["mount", "-o", "loop", tmp_path / "disk", DISKS])
    try:
        path, name = create(api, rootfs="local:0.0625", start=1)
        assert api.get(f"{path}/config").data["rootfs"] == f"local:{name},size=64M"
        assert (DISKS / f"containers/container-{name}.raw").exists()
        api.finish(api.post(f"{path}/snapshot", snapname="first"))
        api.finish(api.post(f"{path}/snapshot", snapname="second"))
        api.finish(api.delete(f"{path}/snapshot/first", force=0))
        assert len(api.get(f"{path}/snapshot").data) == 2
        assert main(["backup", "run", name, "--to", str(tmp_path)]) == 0
        api.finish(api.delete(path, force=1))
        assert not list((DISKS / "containers").iterdir())
    finally:
        run(["umount", "--lazy", DISKS])


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("unprivileged", 0),
        ("hookscript", "local:snippets/hook.sh"),
        ("dev0", "/etc/shadow"),
        ("timezone", "host"),
        ("features", "mknod=1"),
        ("features", "mount=nfs"),
        ("hostname", "web.example.org"),
        ("ostemplate", "/srv/template.tar"),
        ("rootfs", "local:container-other"),
        ("rootfs", "local:0"),
        ("mp0", "/srv/shared,mp=/shared,acl=1"),
        ("mp0", "local:1,mp=/a/../etc"),
        ("mp0", "local:1,mp=/a,ro=1"),
        ("net0", "name=eth0,firewall=x"),
        ("net0", "name=eth0,trunks=5000"),
        ("net0", "name=a b"),
        ("net0", "ip=dhcp,ip6=2001:db8::2/64"),
        ("net0", "ip=2001:db8::2/64"),
        ("net0", "rate=nan"),
        ("cpulimit", "many"),
        ("memory", 10**30),
        ("nameserver", "example.org"),
        ("ssh-public-keys", "a private key"),
    ],
)
def test_an_unsupported_option_is_refused_by_name(api, key, value):
    answer = api.post(LXC, {"vmid": 6000, "ostemplate": TEMPLATE, key: value})
    assert (answer.status, list(answer.errors)) == (400, [key])
