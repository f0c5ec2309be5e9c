"""Answer files with a marker in every secret key."""

from collections.abc import Iterator

from pydantic import BaseModel, SecretStr

from agent.node.config import LINUX_CONTAINERS
from tests.secret_fields import is_secret, name_field
from tests.unit.installer.answers.files import MINIMAL
from tests.unit.installer.plan.answer_samples import FIRST, KEY, NETWORK, SECOND, answer_of
from tests.unit.installer.plan.kit_samples import form

MARKER = "m7c1e09b4d2a86f35e4b1A"
HASH, CEPH_KEY = f"$6$salt${MARKER:a<86}", f"AQAAAAAAAAAAABAA{MARKER}=="
URL = f"https://user:{MARKER}@example.org/path"
SIGNED_URL = f"{URL}?signature={MARKER}"
LOGIN = {"username": "node", "password": MARKER}
TARGET = "iqn.2026-01.org.example:san"
STORAGES = {
    "smb": {"server": "192.0.2.9", "share": "guests", **LOGIN},
    "cephfs": {"monitors": ["192.0.2.9"], "key": CEPH_KEY},
    "rbd": {"monitors": ["192.0.2.9"], "pool": "guests", "key": CEPH_KEY},
    "iscsi": {"portal": "192.0.2.9", "target": f"{TARGET}1", **LOGIN},
    "shared-lvm": {"volume-group": "san", "wwids": ["36001405a1b2c3d4e5f60718293a4b5c6"], **LOGIN}
    | {"portals": ["192.0.2.9"], "target": f"{TARGET}2"},
    "zfs-iscsi": {"server": "192.0.2.9", "host-key": KEY, "dataset": "tank/guests", **LOGIN}
    | {"target": f"{TARGET}3"},
}
GLOBAL = {key: value for key, value in MINIMAL["global"].items() if key != "root-password"}
GLOBAL |= {"fqdn": "node1.example.com"}
TABLES = {
    "global": GLOBAL | {"root-password": MARKER, "subscription-key": MARKER},
    "users": [{"name": "anna", "password": MARKER}, {"name": "ben", "password-hashed": HASH}],
    "disk-setup": MINIMAL["disk-setup"]
    | {"encryption": {"unlock": "tpm2", "recovery-key": MARKER}},
    "storage": [{"type": kind, "name": kind, **keys} for kind, keys in STORAGES.items()],
    "alerts": {"smarthost": "example.org", "smarthost-user": "node", "smarthost-password": MARKER}
    | dict.fromkeys(("webhook", "heartbeat"), f"https://example.org/{MARKER}"),
    "templates": {"sources": [{"name": "site", "kind": "directory", "url": URL}]},
    "first-boot": {"source": "from-url", "url": SIGNED_URL},
    "post-installation-webhook": {"url": SIGNED_URL, "auth-token": MARKER},
    "webhook": {"url": SIGNED_URL, "token": MARKER, "bmc-url": SIGNED_URL},
}
ANSWERS = {
    "markers": answer_of(**TABLES),
    "hash": answer_of(**{"global": GLOBAL | {"root-password-hashed": HASH}}),
    "create": answer_of(cluster=FIRST),
    "join": answer_of("node2", cluster=SECOND),
    "form": answer_of(cluster=form(3), network=NETWORK),
}


def walk_secrets(value: object) -> Iterator[tuple[str, str]]:
    """Yield the name and the secret of each secret field that has one."""
    if isinstance(value, tuple):
        for each in value:
            yield from walk_secrets(each)
    elif isinstance(value, BaseModel):
        for name, each in value:
            if each and is_secret(name, type(value).model_fields[name]):
                text = each.get_secret_value() if isinstance(each, SecretStr) else each
                # The end of a key in PEM format stands for all of it.
                part = MARKER if MARKER in text else text.rpartition("\n-----END")[0][-24:] or text
                if part != LINUX_CONTAINERS.url:
                    yield name_field(type(value), name), part
            else:
                yield from walk_secrets(each)
