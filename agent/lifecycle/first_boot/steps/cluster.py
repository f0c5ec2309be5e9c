"""The cluster step: creates or joins the configured cluster, and verifies it at every boot."""

from __future__ import annotations

import logging
from pathlib import Path

from agent.cluster import local_daemons, peer_config, status, units
from agent.cluster.create import ClusterSpec, create_cluster
from agent.cluster.forming.form import form_cluster
from agent.cluster.join import JoinRequest, join, joined_node_name, read_pending_join
from agent.cluster.kit import ClusterKit, parse_ca_and_token_records
from agent.cluster.kit_additions import apply_kit_additions
from agent.cluster.kit_quorum import stop_waiting_for_absent_nodes
from agent.cluster.network.links import read_local_addresses, resolve_link_addresses
from agent.cluster.pacemaker import corosync_conf, fencing, sbd
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.trust import server_certificate
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.cluster.trust.token import JoinToken, TokenRecord
from agent.core.errors import OperatorRequiredError, TransientError
from agent.core.wait import wait_until
from agent.lifecycle.first_boot.step import Step
from agent.node.config import CLUSTER_KIT, FORMING_KIT, JOIN_TOKEN, NodeConfig
from agent.node.systemd import Systemd
from agent.ownership import name_conflicts

log = logging.getLogger(__name__)


class ClusterStep(Step):
    """Creates or joins a cluster. It does nothing on a standalone node."""

    name = "cluster"
    needs = ("network", "time")

    def __init__(
        self,
        config: NodeConfig,
        systemd: Systemd,
        *,
        folder: ClusterStateDir = ClusterStateDir(),
        kit: Path = CLUSTER_KIT,
        token: Path = JOIN_TOKEN,
        forming_kit: Path = FORMING_KIT,
    ) -> None:
        """`folder` holds the membership state. The installer wrote the other files."""
        self.config = config
        self.systemd = systemd
        self.folder = folder
        self.kit = kit
        self.token = token
        self.forming_kit = forming_kit

    def desired(self) -> object:
        return self.config.cluster.model_dump(mode="json") | {"node": self.config.name}

    @property
    def alone(self) -> bool:
        """Whether the node is, and should stay, standalone until `slipway join` is run."""
        return (
            (self.config.cluster.mode == "none" or self.folder.left.exists())
            and joined_node_name(self.folder) is None
            and read_pending_join(self.folder) is None
        )

    def observe(self) -> tuple[str, ...]:
        if self.alone:
            return ()
        if joined_node_name(self.folder) is None:
            return ("the node is not a member of a cluster yet",)
        self._check_not_removed()
        return self.systemd.missing((*local_daemons.UNITS, *units.TRANSPORT, *units.SERVICES))

    def act(self) -> None:
        if self.alone:
            return
        watchdog = fencing.ensure_watchdog()
        log.info("cluster: the watchdog is %s", watchdog)
        if joined_node_name(self.folder) is None:
            self._become_member()
        else:
            # A member may lack this certificate until a signer has issued it.
            server_certificate.fall_back_to_node_certificate(self.folder)
            units.start_transport_units(self.systemd)
        peer_config.refresh_peer_config(self.systemd)
        self.systemd.bring_up((*local_daemons.UNITS, *units.SERVICES))

    def prove(self) -> str:
        if self.alone:
            return ""
        self._check_not_removed()
        name = self.config.name
        try:
            wait_until(self._come_online, local_daemons.ONLINE_SECONDS, "the cluster", pause=1)
        except TransientError:
            state, _ = status.read_cluster(name, ClusterSnapshot())
            raise status.ha_not_ready_error(
                "the node is not online in the cluster", state
            ) from None
        self.systemd.prove(units.SERVICES)
        peer_config.refresh_peer_config(self.systemd)
        self._add_to_kit()
        state, _ = status.read_cluster(name, cluster := ClusterSnapshot())
        if sbd.read_sbd_state(cluster, self.systemd).enabled and not state.ha:
            raise status.ha_not_ready_error("HA is disabled", state)
        return "; ".join(state.advice)

    def _add_to_kit(self) -> None:
        kit_id = self.folder.read(self.folder.kit_additions)
        # The node may have joined another cluster instead.
        if kit_id and kit_id in corosync_conf.PATH.read_text():
            apply_kit_additions(self.config.name, self.config.cluster, Cib())
        self.folder.kit_additions.unlink(missing_ok=True)

    def _come_online(self) -> bool:
        stop_waiting_for_absent_nodes(Cib())
        return local_daemons.is_online(self.config.name)

    def _become_member(self) -> None:
        cluster = self.config.cluster
        waiting = read_pending_join(self.folder)
        if waiting is not None:
            join(
                waiting,
                self.systemd,
                self.folder,
                log_progress,
                name_conflicts.read_local_identities(),
            )
            return
        if cluster.mode == "form":
            kit = self._read_forming_kit()
            if cluster.ha or cluster.links:
                self.folder.write(self.folder.kit_additions, kit.id, secret=False)
            form_cluster(kit, self.config.name, self.systemd, self.folder, log_progress)
            return
        interfaces = cluster.links or (self.config.management_interface,)
        links = resolve_link_addresses(interfaces, read_local_addresses(), cluster.ipv4_links)
        if cluster.mode == "join":
            request = JoinRequest(token=self._token(), node=self.config.name, links=links)
            join(request, self.systemd, self.folder, log_progress)
            return
        authority, tokens = self._kit()
        new = ClusterSpec(cluster.name, self.config.name, links, authority, tokens, cluster.ha)
        create_cluster(new, self.systemd, self.folder, log_progress)

    def _token(self) -> JoinToken:
        try:
            return JoinToken.decode(self.token.read_text())
        except FileNotFoundError as error:
            raise OperatorRequiredError(
                "the join token is missing",
                hint="create one on a member, then run: slipway join TOKEN",
            ) from error

    def _read_forming_kit(self) -> ClusterKit:
        try:
            return ClusterKit.decode(self.forming_kit.read_text())
        except FileNotFoundError as error:
            raise OperatorRequiredError(
                "the cluster kit is missing",
                hint="create a token on a member, then run: slipway join TOKEN",
            ) from error

    def _kit(self) -> tuple[str | None, tuple[TokenRecord, ...]]:
        try:
            return parse_ca_and_token_records(self.kit.read_text())
        except FileNotFoundError:
            return None, ()

    def _check_not_removed(self) -> None:
        if joined_node_name(self.folder) is not None and not local_daemons.is_cluster_configured():
            raise OperatorRequiredError(
                "this node was removed from its cluster",
                hint="to rejoin, create a token on a member and run: slipway join TOKEN; to make "
                "the node standalone, run: slipway cluster leave",
            )


def log_progress(text: str) -> None:
    """Log a progress message to the consoles."""
    log.info("cluster: %s", text)
