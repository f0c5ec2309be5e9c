"""The registry of all record types.

A record with a structured value is declared as text here. The feature that owns it adds the value's
type with `with_codec`. In names, KEY is a guest's key, and SERIAL is hexadecimal.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from ipaddress import ip_address
from typing import TypeVar

from agent.cluster.store.records import Codec, Record, RecordFamily

T = TypeVar("T")


class Watcher(StrEnum):
    """A concern that every member reconciles when one of its records changes."""

    CERTIFICATES = "certificates"
    TOKENS = "tokens"
    GUESTS = "guests"
    REPLICATION = "replication"
    MAINTENANCE = "maintenance"
    TOTP = "totp"
    CONFIGURATION = "configuration"
    CEPH = "ceph"


@dataclass(frozen=True)
class RecordType:
    """An entry of the registry.

    Attributes:
        name: The record's name, or the prefix of the names if the records have keys.
        is_volatile: Whether updates may bypass the CIB; see agent.cluster.volatile_records.
    """

    name: str
    has_keys: bool
    watchers: tuple[Watcher, ...]
    is_volatile: bool = False


RECORD_TYPES: list[RecordType] = []


def _declare(name: str, codec: Codec[T], *watchers: Watcher) -> Record[T]:
    RECORD_TYPES.append(RecordType(name, False, watchers))
    return Record(name, codec)


def _declare_family(
    prefix: str, codec: Codec[T], *watchers: Watcher, is_volatile: bool = False
) -> RecordFamily[T]:
    RECORD_TYPES.append(RecordType(prefix, True, watchers, is_volatile))
    return RecordFamily(prefix, codec)


TEXT = Codec[str](str)
NUMBER = Codec[int](int)
# Only the existence of a flag matters.
FLAG = Codec[bool](lambda _: True, lambda _: "yes")
WORDS = Codec[tuple[str, ...]](lambda text: tuple(text.split()), " ".join)
ADDRESSES = Codec[tuple[str, ...]](
    lambda text: tuple(str(ip_address(word)) for word in text.split()), " ".join
)
# An XML attribute cannot hold line breaks.
PEM = Codec[str](lambda text: text.replace("|", "\n"), lambda pem: pem.replace("\n", "|"))

# token-ID: a join token, until it is used, revoked or expired.
JOIN_TOKENS = _declare_family("token-", TEXT, Watcher.TOKENS)
# used-ID: the node and key that used a token, until that node is a member.
ENROLMENTS = _declare_family("used-", TEXT)
# issued-SERIAL and revoked-SERIAL: a certificate, until it expires.
ISSUED_CERTIFICATES = _declare_family("issued-", TEXT)
REVOKED_CERTIFICATES = _declare_family("revoked-", TEXT, Watcher.CERTIFICATES)
# The signed revocation list, after the first removal of a member.
REVOCATION_LIST = _declare("revocations", PEM, Watcher.CERTIFICATES)
# The CA's certificate, if the cluster was formed from a kit or its first CA was replaced.
AUTHORITY = _declare("authority", PEM, Watcher.CERTIFICATES)
# signer-NODE: the node has the CA's key.
SIGNERS = _declare_family("signer-", FLAG, Watcher.CERTIFICATES)
# renew-NODE and renewed-NODE: the request for a new node certificate, and the response.
RENEWAL_REQUESTS = _declare_family("renew-", PEM, Watcher.CERTIFICATES)
RENEWAL_RESPONSES = _declare_family("renewed-", PEM, Watcher.CERTIFICATES)
# serving-NODE and served-NODE: the request for a server-only certificate, and the response.
SERVER_CERTIFICATE_REQUESTS = _declare_family("serving-", PEM, Watcher.CERTIFICATES)
SERVER_CERTIFICATE_RESPONSES = _declare_family("served-", PEM, Watcher.CERTIFICATES)
# links-NODE: the node's new addresses, until it has a certificate for them.
REQUESTED_ADDRESSES = _declare_family("links-", WORDS, Watcher.CERTIFICATES)
# tokens-NODE: the node must distribute its pcsd token.
PCSD_TOKEN_REQUESTS = _declare_family("tokens-", FLAG, Watcher.CERTIFICATES)

# The state of the cluster's kit, and grant-NODE: a node's certificates and encrypted secrets. Both
# exist until the kit is closed.
KIT = _declare("kit", TEXT)
KIT_GRANTS = _declare_family("grant-", TEXT)
# added-links-NODE: the node's addresses with those that the kit lacks, until Corosync has them.
ADDED_LINKS = _declare_family("added-links-", ADDRESSES)

# The number of key rotations. Each removal or replacement of a member causes one.
KEY_ROTATION = _declare("rotation", NUMBER, Watcher.CERTIFICATES, Watcher.GUESTS, Watcher.CEPH)
# Some member does not have Corosync's new key yet.
COROSYNC_KEY_PENDING = _declare(
    "rotation-corosync", FLAG, Watcher.CERTIFICATES, Watcher.GUESTS, Watcher.CEPH
)
# removed-NODE: digests of the secrets that a removed node knew, until it is reported as erased.
REMOVED_NODES = _declare_family("removed-", WORDS)
# replaced-NODE: another server is taking this member's place, and the keys are rotated after that.
REPLACEMENTS = _declare_family("replaced-", FLAG)
# parting-NODE: from the node's request to leave until its removal.
LEAVE_REQUESTS = _declare_family("parting-", FLAG, Watcher.CERTIFICATES)
# The time at which a member last changed the CIB only to have its Pacemaker save it.
SAVE_REQUEST = _declare("save-request", NUMBER)
# The holder and expiry of the lock, during a change of the membership.
MEMBERSHIP_LOCK = _declare("add-lock", TEXT)

# guest-KEY: the guest's owner, revision and sealed definition, while the guest is defined.
# guest-KEY__N: its owner and digests, in the numbered format.
GUEST_CLAIMS = _declare_family("guest-", TEXT, Watcher.GUESTS)
# reads-definitions-NODE, copies-NODE: see agent.ownership.previous_release.
DEFINITION_READERS = _declare_family("reads-definitions-", FLAG, Watcher.GUESTS)
COPY_REQUESTS = _declare_family("copies-", FLAG, Watcher.GUESTS)
# firmware-KEY: the version of the firmware state of an HA-managed VM with UEFI or a TPM.
FIRMWARE_VERSIONS = _declare_family("firmware-", TEXT)
# behind-NODE: the guests whose firmware state the node requests.
FIRMWARE_REQUESTS = _declare_family("behind-", WORDS, Watcher.GUESTS)
# The number of each guest, from the first time that one is read or chosen.
GUEST_NUMBERS = _declare("numbers", TEXT)
# kept-DIGEST: a guest's settings while it is renamed or replaced, and some after its deletion.
KEPT_SETTINGS = _declare_family("kept-", TEXT)

# replica-KEY: a replication job.
REPLICATION_JOBS = _declare_family("replica-", TEXT, Watcher.REPLICATION)
# replicated-KEY__NODE: the result of replication to one target, while the job exists.
REPLICATION_OUTCOMES = _declare_family("replicated-", TEXT, is_volatile=True)
# disks-KEY: the source and its datasets, from the first run until the job is removed.
REPLICATED_DISKS = _declare_family("disks-", TEXT)
# ahead-KEY__NODE: the node's newer disks after a failover, until they are deleted.
DIVERGENCES = _declare_family("ahead-", TEXT)
# ssh-NODE: the node's public keys, while it takes part in a replication job.
REPLICATION_KEYS = _declare_family("ssh-", TEXT, Watcher.REPLICATION)
# transfers-NODE: the node's addresses on the networks for migration and replication.
TRANSFER_ADDRESSES = _declare_family("transfers-", ADDRESSES, Watcher.TOKENS, Watcher.REPLICATION)
# addresses-NODE: the node's addresses besides those of its cluster links, if it has any.
FURTHER_ADDRESSES = _declare_family("addresses-", ADDRESSES, Watcher.TOKENS)
# hardware-NODE: the serial number and UUID of a node that has a BMC, as JSON.
SERVER_IDENTITIES = _declare_family("hardware-", TEXT)

# lvm-lock-GROUP: the node that changes a shared volume group, for the duration of one command.
VOLUME_GROUP_LOCKS = _declare_family("lvm-lock-", TEXT)

# Ceph's identity and monitors, and ceph-node-NODE: a member's address and disks.
CEPH_CLUSTER = _declare("ceph-cluster", TEXT, Watcher.CEPH)
CEPH_NODES = _declare_family("ceph-node-", TEXT, Watcher.CEPH)
# What the administrator has asked of Ceph.
CEPH_SETTINGS = _declare("ceph-settings", TEXT, Watcher.CEPH)
# ceph-admitted-NODE: the time at which a fenced member last asked to leave Ceph's blocklist.
CEPH_ADMISSIONS = _declare_family("ceph-admitted-", NUMBER)
# ceph-error-NODE: why the member cannot set up its part of Ceph.
CEPH_ERRORS = _declare_family("ceph-error-", TEXT)

# schedule-NAME: a backup job for the previous release; see agent.backup.job_migration.
BACKUP_SCHEDULES = _declare_family("schedule-", TEXT, Watcher.CONFIGURATION)
# It exists once the configuration alone holds the backup jobs.
BACKUP_JOBS_MIGRATED = _declare("backup-jobs-migrated", TEXT)
# repository-NAME: the results of the maintenance of a backup repository.
REPOSITORY_STATES = _declare_family("repository-", TEXT)
# restore-tests-NAME: the results of the scheduled restore tests of a backup repository.
RESTORE_TESTS = _declare_family("restore-tests-", TEXT)
# last-restore-tests-NAME: each guest's last restore test from it, including manual ones.
LAST_RESTORE_TESTS = _declare_family("last-restore-tests-", TEXT)
# The certificate to which backups of the cluster's secrets are encrypted.
BACKUP_CERTIFICATE = _declare("backup-certificate", PEM)

# spelling-SUBJECT.NAME: how a client of the REST API has written some settings, and its comment.
API_SPELLINGS = _declare_family("spelling-", TEXT)

# maintenance-NODE: the state of the drain, from `slipway maintenance on` to `off`.
MAINTENANCE = _declare_family("maintenance-", TEXT, Watcher.MAINTENANCE, Watcher.CEPH)
# leaving-NODE: the time of the node's shutdown, until its next boot.
SHUTDOWNS = _declare_family("leaving-", NUMBER, Watcher.MAINTENANCE)
# moved-KEY: a drained guest's home node, until the guest has returned.
HOME_NODES = _declare_family("moved-", TEXT, Watcher.MAINTENANCE)
# rule-KEY: whether a drain stops or moves the guest.
DRAIN_RULES = _declare_family("rule-", TEXT)
# The migrations that automatic balancing has begun in the last days.
BALANCED = _declare("balanced", TEXT)

# The plan of the last upgrade, and upgrade-NODE: each node's progress.
UPGRADE_PLAN = _declare("upgrade", TEXT, Watcher.MAINTENANCE)
UPGRADE_PROGRESS = _declare_family("upgrade-", TEXT, Watcher.MAINTENANCE)

# totp-DIGEST: which TOTP secret and recovery codes of an account are valid, but not their values.
SECOND_FACTORS = _declare_family("totp-", TEXT, Watcher.TOTP)
# api-token-DIGEST: an API token with the hash of its secret, until it is revoked.
API_TOKENS = _declare_family("api-token-", TEXT)
# withdrawn-DIGEST: when a local account was last locked, deleted or given a new password.
WITHDRAWALS = _declare_family("withdrawn-", TEXT)
# former-pool-NAME: when a pool of guests with this name was last deleted.
FORMER_POOLS = _declare_family("former-pool-", NUMBER)

# The encrypted alert settings, the alerts that were sent and are still active, and the silences.
ALERT_SETTINGS = _declare("alerts-settings", TEXT)
ACTIVE_ALERTS = _declare("alerts-known", TEXT)
ALERT_SILENCES = _declare("alerts-silences", TEXT)

# The number of the configuration's last revision. Every change requires it and raises it.
CONFIGURATION_HEAD = _declare("config-head", TEXT, Watcher.CONFIGURATION)
# config-section-NAME: a section's value, from its first change.
CONFIGURATION_SECTIONS = _declare_family("config-section-", TEXT)
# config-entry-NAME-DIGEST: one entry of a large section's table, such as a guest's firewall.
CONFIGURATION_ENTRIES = _declare_family("config-entry-", TEXT)
# config-revision-NUMBER: an entry of the history, until newer ones displace it.
CONFIGURATION_HISTORY = _declare_family("config-revision-", TEXT)
# Only in a node's own records: the cluster that each of its sections belongs to.
CONFIGURATION_ORIGINS = _declare("config-origins", TEXT)
