"""Become a member of the cluster that a kit describes.

Each step leaves a durable file, so an interrupted node resumes.

| step | result |
|---|---|
| create keys, and ask whether the cluster exists | node.key, serving.key |
| configure and start Corosync and Pacemaker | forming, corosync.conf |
| the controller of a majority, or later a signer, grants the request | a record in the CIB |
| open the grant | certificates, pcsd-token |
| start the member's services | member; forming is deleted |
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property

from cryptography.hazmat.primitives.asymmetric import ec

from agent.cluster import leave, local_daemons, peer_config, transport, units
from agent.cluster.enrolment_protocol import KitInquiry
from agent.cluster.forming import grants, member_files
from agent.cluster.forming.grants import GRANTS, Grant
from agent.cluster.forming.inquiry import Verdict, inquire
from agent.cluster.kit import ClusterKit
from agent.cluster.kit_quorum import cancel_wait_for_all, stop_waiting_for_absent_nodes
from agent.cluster.kit_state import is_forming
from agent.cluster.network.links import read_local_addresses
from agent.cluster.pacemaker import attrd, cib, crm_mon, fencing, pcs, sbd
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.guard import NoQuorumError, OutcomeUnknownError
from agent.cluster.store import registry
from agent.cluster.trust import authority, identity
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.cluster.view import has_quorum
from agent.core.errors import (
    CommandFailed,
    CommandTimeout,
    OperatorRequiredError,
    TransientError,
)
from agent.core.wait import poll_until, wait_until
from agent.node import clock
from agent.node.systemd import Systemd

# After this long the node reports what it waits for, and the agent's other steps get their turn.
ATTEMPT_SECONDS = 120.0
# The saved CIB is checked continuously. Programs are started only this often.
ROUND_SECONDS = 3.0
QUORUM_SECONDS = 30.0
log = logging.getLogger(__name__)


def form_cluster(
    kit: ClusterKit,
    node: str,
    systemd: Systemd,
    folder: ClusterStateDir = ClusterStateDir(),
    say: Callable[[str], None] = lambda text: None,
) -> None:
    """Become a member, or resume an interrupted attempt. The cluster may lack quorum afterwards.

    `say` receives a progress message before each step. Raises TransientError while too few nodes
    are up, and OperatorRequiredError if this node needs a join token.
    """
    _Forming(kit, node, systemd, folder, say).run()


def is_grant_current(node: str, grant: Grant) -> bool:
    """Return whether a partition with quorum has this grant. Raises CommandFailed.

    After a power loss, a grant may be only on this node's disk, from a CA unknown to all others.
    """
    return local_daemons.is_online(node) and GRANTS[node].read(Cib().texts()) == grant


@dataclass(frozen=True)
class _Forming:
    kit: ClusterKit
    node: str
    systemd: Systemd
    folder: ClusterStateDir
    say: Callable[[str], None]

    def run(self) -> None:
        self._check_addresses()
        with self.folder.alone():
            self._check_still_wanted()
            self._check_admitted()
            self._start_daemons()
        grant = None if self.folder.pcsd_token.exists() else self._wait_for_grant()
        with self.folder.alone():
            self._check_still_wanted()
            if grant:
                self._install(grant)
            self.say("starting the member's services")
            transport.start_transport(self.folder, self.kit.nodes[self.node], self.systemd)
            units.start_units(self.systemd, units.SERVICES)
            self.folder.write(self.folder.member, self.node, secret=False)
            self.folder.forming.unlink()

    @cached_property
    def _key(self) -> ec.EllipticCurvePublicKey:
        return identity.ensure_node_key(self.folder).public_key()

    def _check_addresses(self) -> None:
        if self.node not in self.kit.nodes:
            raise OperatorRequiredError(
                f"the kit has no node {self.node}; it lists {', '.join(self.kit.nodes)}",
                hint="create a token on a member, then run: slipway join TOKEN",
            )
        own = {str(each.ip) for link in read_local_addresses().values() for each in link}
        if missing := [address for address in self.kit.nodes[self.node] if address not in own]:
            raise TransientError(
                f"the node does not have its addresses in the kit: {', '.join(missing)}",
                hint="check the network settings, or the reservations in the DHCP server",
            )

    def _check_still_wanted(self) -> None:
        if any(x.exists() for x in (self.folder.left, self.folder.request, self.folder.member)):
            raise TransientError("a command has changed this node's membership")

    def _inquire(self) -> Verdict:
        others = [links[0] for name, links in self.kit.nodes.items() if name != self.node]
        inquiry = KitInquiry(id=self.kit.id, node=self.node, key=authority.key_digest(self._key))
        return inquire(others, inquiry)

    def _check_admitted(self) -> None:
        self.say(f"asking whether the cluster {self.kit.name} exists")
        verdict = self._inquire()
        if verdict == "refused":
            raise self._abort_forming()
        # A node that has started before carries on, because the members may need its vote.
        if verdict == "undecided" and not is_forming(self.folder):
            raise TransientError(
                f"the cluster {self.kit.name} may exist already, but no member can respond now",
                hint="on a member: slipway cluster status",
            )
        if verdict == "no cluster" and not GRANTS[self.node].exists(cib.read_saved_records()):
            self._check_not_expired()

    def _abort_forming(self) -> OperatorRequiredError:
        if is_forming(self.folder):
            pcs.destroy_local_cluster()
            leave.remove_member_services(self.folder)
        return OperatorRequiredError(
            f"the cluster {self.kit.name} exists, and its kit no longer admits {self.node}",
            hint=f"on a member, run: slipway token create --node {self.node} --replace; then run "
            "here: slipway join TOKEN",
        )

    def _check_not_expired(self) -> None:
        if time.time() < self.kit.expires:
            return
        end = time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(self.kit.expires))
        raise (OperatorRequiredError if clock.is_clock_trusted() else TransientError)(
            f"the kit expired at {end}, and no member of the cluster {self.kit.name} responds",
            hint="check the clock. If the cluster exists, create a token on a member, then run: "
            "slipway join TOKEN; otherwise install the nodes from a new kit",
        )

    def _start_daemons(self) -> None:
        self.say("starting Corosync and Pacemaker")
        self.folder.write(self.folder.forming, self.kit.id, secret=False)
        if not local_daemons.is_cluster_configured():
            member_files.configure_corosync(self.kit, self.node)
        peer_config.refresh_peer_config(self.systemd)
        self.systemd.bring_up(local_daemons.UNITS)

    def _wait_for_grant(self) -> Grant:
        needed = len(self.kit.nodes) // 2 + 1
        self.say(f"waiting for {needed} of the kit's {len(self.kit.nodes)} nodes")
        request = grants.build_request(self.folder, self.node)
        end = time.monotonic() + ATTEMPT_SECONDS
        while time.monotonic() < end:
            self._check_still_wanted()
            next_round = time.monotonic() + ROUND_SECONDS
            try:
                self._advance(request)
                grant = poll_until(bool, self._read_grant, ROUND_SECONDS)
                if grant and is_grant_current(self.node, grant):
                    return grant
            except (CommandFailed, CommandTimeout) as error:
                # Pacemaker may still be starting.
                log.debug("%s", error)
            time.sleep(max(0.0, next_round - time.monotonic()))
        view = crm_mon.read_pacemaker()
        missing = [name for name in self.kit.nodes if not view or name not in view.online]
        raise TransientError(
            f"the cluster needs {needed} of the kit's {len(self.kit.nodes)} nodes, and this node "
            f"has no certificate yet; not online: {', '.join(missing) or 'none'}",
            hint="power them on, and check the network; to stop waiting: slipway cluster leave",
        )

    def _read_grant(self) -> Grant | None:
        """Read the saved CIB, so that no grant is used that a power loss could still undo."""
        return GRANTS[self.node].read(cib.read_saved_records())

    def _advance(self, request: str) -> None:
        # Repeated, because Pacemaker forgets a node's attributes when the membership changes.
        attrd.write_private_attribute(grants.ATTRIBUTE, self.node, request)
        saved = cib.read_saved_properties()
        records = cib.extract_records(saved)
        if registry.AUTHORITY.exists(records):
            stop_waiting_for_absent_nodes(Cib())
            # The inquiry makes a signer grant the request.
            if not GRANTS[self.node].exists(records) and self._inquire() == "refused":
                with self.folder.alone():
                    raise self._abort_forming()
        elif "dc-version" in saved:
            self._write_first_configuration()

    def _write_first_configuration(self) -> None:
        """On the controller of a majority of nodes that know of no cluster, create the cluster."""
        view, shared = crm_mon.read_pacemaker(), Cib()
        if view is None or view.controller != self.node:
            return
        requests = {n: keys for n, keys in grants.read_requests().items() if n in view.online}
        # The online nodes have merged their CIBs, and any two majorities have a node in common.
        if 2 * len(requests) <= len(self.kit.nodes) or registry.AUTHORITY.exists(shared.texts()):
            return
        self._check_not_expired()
        if self._inquire() != "no cluster":
            return
        self.say(f"creating the cluster {self.kit.name} with {', '.join(sorted(requests))}")
        if not has_quorum():
            cancel_wait_for_all()
            wait_until(has_quorum, QUORUM_SECONDS, "quorum")
        timeout = fencing.choose_timeouts(len(self.kit.nodes)).fencing
        fenced = {sbd.PROPERTY: str(timeout)} if self.kit.ha else {}
        # The next round repeats a write that a change of the membership has interrupted.
        with suppress(NoQuorumError, OutcomeUnknownError):
            cib.set_missing_properties(cib.LIMITS | fenced)
            grants.write_first_records(self.kit, grants.read_requests() | requests, shared)

    def _install(self, grant: Grant) -> None:
        if authority.load_certificate(grant.node).public_key() != self._key:
            raise self._abort_forming()
        self.say("storing the certificates")
        given = grants.open_grant(grant, self.folder)
        member_files.write_pacemaker_key(given.pacemaker_key)
        member_files.write_pcsd_credentials(self.kit, given.pcsd_token)
        self.folder.write(self.folder.pcsd_token, given.pcsd_token)
