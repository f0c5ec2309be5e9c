"""Data that the previous release stores, and the checks that an upgrade has preserved it."""

import tomllib

from agent.node.config import ALERTS
from agent.node.second_factor import FOLDER
from tests.cluster.ceph_steps import sh
from tests.cluster.guests import IMAGES
from tests.cluster.members import read_json

# The caller has filled the sections `storages` and `backup-jobs`. The members have no VLANs, so the
# guest network is limited to a node that has not joined.
SETTINGS = """
[access]
pools.shop = {comment = "Web shop"}
grants = [{group = "users", role = "operator", pool = "shop"}]
[alerts]
heartbeat = "http://127.0.0.1:1/hunter2"
[api]
enabled = true
[firewall]
address-set.admins = {addresses = ["127.0.0.1"]}
group.http.rule = [{action = "accept", protocol = "tcp", ports = ["80", "8000-8080"]}]
guest.db.rule = [{group = "http"}]
pool.shop.rule = [{group = "http"}]
rule = [{action = "accept", protocol = "icmp", source = ["@admins"]}]
[guest-networks]
dmz = {vlan = 20, bridge = "vmbr0", nodes = ["node4"]}
[mappings]
films = {kind = "directory", nodes = {node1 = ["/srv"], node2 = ["/srv"]}}
[sign-in]
second-factor = "totp"
[template-sources]
usb = {kind = "directory", url = "/srv/templates"}
[transfers]
migration = {bandwidth-mib = 1000}
"""
IMAGE, SNIPPET = "/var/tmp/base.qcow2", "/var/tmp/vendor.yaml"
NOTE = f"{IMAGES}/container-box/note"
STEPS = (
    "slipway alerts silence node3/disk 2d",
    "slipway sign-in enrol nobody",
    "slipway ha group create rack node1=200 node2=100 --restricted",
    f"qemu-img create -f qcow2 {IMAGE} 4M; qemu-io -c 'write -P 1 1M 64k' {IMAGE}",
    f"slipway image upload {IMAGE}",
    "slipway vm create cold --node node1 --image local:base.qcow2 --disk 4M --disk 4M --memory 64M"
    " --no-kvm --no-start --number 700 --pool shop --tags old,stored --user anna --ip dhcp",
    f"qemu-io -c 'write -P 2 1M 64k' {IMAGES}/cold-vdb.qcow2; slipway vm disk detach cold vdb",
    "slipway vm snapshot cold before --description Stored",
    "slipway container create box --template writer/1/amd64 --disk 400M --number 701 --pool shop",
    f"echo before >{NOTE}; chown --reference={IMAGES}/container-box {NOTE}",
    "slipway container snapshot box before --description Stored",
    "slipway ha rule create distant apart cold box --no-strict",
    "slipway volume create disks/data 4M",
    f"echo '#cloud-config' >{SNIPPET}; slipway snippet upload disks:vendor.yaml {SNIPPET}",
    "slipway vm set cold --snippet vendor=disks:vendor.yaml",
    "slipway backup repository create vault /srv/vault --keep-daily 7",
    "slipway backup run cold box --to vault",
    "openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=backup -keyout backup.key -out backup.crt",
    "slipway backup key backup.crt; slipway backup run --cluster --to /srv/backups",
    # From here on, only a rollback or a restore can bring the first contents back.
    f"qemu-io -c 'write -P 3 1M 64k' {IMAGES}/cold-vda.qcow2; echo after >{NOTE}",
)
# Each query has the key of the part to compare, or None for all of its output.
QUERIES = {
    "config history": None,
    "alerts show": "silences",
    "sign-in list": "second_factors",
    "ha group list": "groups",
    "ha rule list": None,
    "image list": "images",
    "snippet list": None,
    "volume list disks": None,
    "vm show cold": None,
    "vm disk list cold": None,
    "vm snapshot cold": None,
    "container snapshot box": None,
    "guest numbers": "guests",
    "task list --last 0": "tasks",
    "events --here": None,
}
GUEST_CHECKS = (
    "slipway backup restore cold --from vault --as cold2;"
    f" qemu-img compare {IMAGE} $(virsh domblklist cold2 | sed -n 's/^ *vda *//p')",
    "slipway backup restore box --from vault --as box2;"
    f" grep -x before {IMAGES}/container-box2/note",
    f"slipway vm rollback cold before; qemu-img compare {IMAGE} {IMAGES}/cold-vda.qcow2",
    f"grep -x after {NOTE}; slipway container rollback box before; grep -x before {NOTE}",
    f"qemu-io -r -c 'read -P 2 1M 64k' {IMAGES}/cold-vdb.qcow2",
)
MEMBER_CHECKS = (
    f"grep -q hunter2 {ALERTS}",
    f"grep -qx {{totp}} {FOLDER}/nobody; grep -q pam_google_authenticator /etc/pam.d/common-auth",
    "curl -fksS --max-time 60 --retry 6 --retry-connrefused --retry-max-time 60"
    " -H 'Authorization: PVEAPIToken={token}' https://127.0.0.1:8006/api2/json/version",
)


def read_state(node):
    """Return the configuration by section, and the results of the queries."""
    results = {}
    for query, key in QUERIES.items():
        output = read_json(node, *query.split())
        results[query] = output[key] if key else output
        if key == "tasks":
            results[query] = [task for task in output[key] if task["state"] != "running"]
    return tomllib.loads(sh(node, "slipway config export")), results


def is_kept(old, new):
    """Return whether `new` has all of `old`. It may have further keys and entries."""
    if isinstance(old, dict) and isinstance(new, dict):
        return all(key in new and is_kept(each, new[key]) for key, each in old.items())
    if isinstance(old, list) and isinstance(new, list):
        return all(any(is_kept(each, other) for other in new) for each in old)
    return old == new


def store_everything(members):
    """Store the data, and return what `check_everything` needs."""
    first = members[0]
    first.run(["slipway", "config", "apply", "-"], input=SETTINGS)
    for step in STEPS:
        sh(first, step)
    token = sh(first, "slipway api token create stored --user root")
    return *read_state(first), {"token": token, "totp": sh(first, f"head -n 1 {FOLDER}/nobody")}


def check_everything(members, saved):
    """Report all differences together. Saved data that is empty proves nothing, so it fails too."""
    old_sections, old_results, secrets = saved
    sections, results = read_state(members[0])
    # The members have no BMCs.
    old_sections = {name: old for name, old in old_sections.items() if name != "bmc"}
    pairs = [(x, old, sections.get(x), old == sections.get(x)) for x, old in old_sections.items()]
    pairs += [(x, old, results[x], is_kept(old, results[x])) for x, old in old_results.items()]
    failures = [f"{x}: {old} became {new}" for x, old, new, kept in pairs if not (old and kept)]
    checks = [(node, line.format(**secrets)) for node in members for line in MEMBER_CHECKS]
    for node, line in checks + [(members[0], line) for line in GUEST_CHECKS]:
        done = node.run(["sh", "-ec", line], check=False)
        if done.status:
            failures.append(f"{node.name}: {line}\n{done.stdout}{done.stderr}")
    assert not failures, "\n".join(failures)
