"""The storages step: connects the configured storages, without blocking on unreachable ones."""

from __future__ import annotations

from agent.core.errors import OperatorRequiredError, SlipwayError
from agent.lifecycle.first_boot.step import Step
from agent.node.systemd import Systemd
from agent.storage import connection, reachability, registry
from agent.storage.model import Storage

# This unit retries the unreachable storages, and exits when all are connected.
RETRY_UNIT = "slipway-storages.service"


class NetworkStorageStep(Step):
    """Connects each storage whose server responds as a libvirt pool.

    The node becomes ready without the others and notes them in its status. They are connected when
    their servers respond.
    """

    name = "storages"
    needs = ("storage",)

    def __init__(self, systemd: Systemd) -> None:
        self.systemd = systemd

    def desired(self) -> object:
        declared = self._declared()
        return {name: each.model_dump(mode="json") for name, each in declared.items()}

    def observe(self) -> tuple[str, ...]:
        declared = self._declared()
        reachable = [
            name
            for name in connection.list_inactive_storages()
            if reachability.find_reachable_server(declared[name]) is not None
        ]
        return tuple(f"the storage {name} is not connected" for name in reachable)

    def act(self) -> None:
        connection.connect_all()

    def prove(self) -> str:
        failed = connection.connect_all()
        if failed:
            self.systemd.bring_up((RETRY_UNIT,))
        return "; ".join(
            f"the storage {name} is not connected: {why}" for name, why in failed.items()
        )

    def _declared(self) -> dict[str, Storage]:
        try:
            return registry.load()
        except SlipwayError as error:
            raise OperatorRequiredError(
                error.message, where=error.where, hint="correct or delete the file"
            ) from error
