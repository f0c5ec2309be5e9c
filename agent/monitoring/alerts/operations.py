"""The operations on notification settings, test notifications and silences."""

from __future__ import annotations

import time
from collections.abc import Mapping
from functools import partial
from typing import Any, Self

from pydantic import Field, model_validator

from agent.access.scopes import ListScope, Visibility
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import store
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.model import LenientModel
from agent.core.operation import Request, Secret, operation
from agent.core.progress import report_output
from agent.monitoring.alerts import section, settings, spool, state
from agent.monitoring.alerts.model import ActiveAlert, Notification
from agent.monitoring.alerts.notifier import build_channels
from agent.monitoring.alerts.outbox import Outbox
from agent.monitoring.alerts.settings import SECRET_FIELDS, AlertSettings

SETTING_KEYS = tuple(name.replace("_", "-") for name in AlertSettings.model_fields)


class AlertsStatus(LenientModel):
    """The settings with their secrets masked, the alerts that were sent, and active silences."""

    settings: dict[str, Any]
    known: Mapping[str, ActiveAlert]
    silences: Mapping[str, float]


class SettingRequest(Request):
    """A setting and its new value: `secret` for a secret, otherwise `values`. None resets it."""

    key: str
    values: tuple[str, ...] = ()
    secret: Secret | None = None

    @property
    def field(self) -> str:
        """The setting's name in AlertSettings."""
        return self.key.replace("-", "_")

    @model_validator(mode="after")
    def _check_value(self) -> Self:
        if self.key not in SETTING_KEYS:
            raise ValueError(f"the key must be one of: {', '.join(SETTING_KEYS)}")
        # The audit log shows `values`, so a secret in them is refused before it is recorded.
        if self.values if self.field in SECRET_FIELDS else self.secret is not None:
            raise ValueError("secrets belong in `secret`, and other settings in `values`")
        return self


class SilenceRequest(Request):
    """A problem or node, and the duration of its silence; 0 ends the silence."""

    name: str
    seconds: float = Field(default=0, ge=0, allow_inf_nan=False)


def _drop_alerts(status: AlertsStatus, _visible: Visibility) -> AlertsStatus:
    """Alerts and silences name guests. `problems` lists those of a limited caller's guests."""
    return status.model_copy(update={"known": {}, "silences": {}})


@operation("alerts.show", role=Role.VIEWER, changes=False, scope=ListScope(_drop_alerts))
def read_alerts(_request: Request, cluster: ClusterSnapshot) -> AlertsStatus:
    """Read the settings, the alerts that were sent, and the active silences."""
    stored = state.parse_alert_state(state.select_store(cluster).texts())
    active = {name: end for name, end in stored.silences.items() if end > time.time()}
    return AlertsStatus(settings=settings.load().shown(), known=stored.known, silences=active)


@operation("alerts.set", role=Role.ADMINISTRATOR, changes=True)
def save_setting(request: SettingRequest) -> None:
    """Change one setting for the whole cluster, as a revision of the configuration."""
    # Such a node would change only its own file, which the cluster's settings then replace.
    if (
        not isinstance(state.require_writable_store(), LocalRecordStore)
        and not store.find_cluster()
    ):
        raise TransientError(
            "this node has not finished joining its cluster",
            hint="Repeat the command later, or run it on another member.",
        )
    section.change_setting(request.field, _select_value(request))


def _select_value(request: SettingRequest) -> object:
    if request.secret is not None:
        return request.secret.get_secret_value()
    if request.field == "mail":
        return request.values
    return " ".join(request.values) or AlertSettings.model_fields[request.field].default


@operation("alerts.test", role=Role.ADMINISTRATOR, changes=False)
def probe_channels(_request: Request) -> list[str]:
    """Send a test notification, report each server's reply, and return the channels that fail."""
    name, current = local_node_name(), settings.load()
    channels = build_channels(current)
    if not channels:
        raise SlipwayError(
            "no alert channel is configured",
            hint="Run: slipway alerts set mail ADDRESS",
            code=ErrorCode.NOT_FOUND,
        )
    if current.mail and not current.smarthost:
        channels["mail"] = partial(spool.send_and_wait, settings=current)
    text = f"This is a test notification from {name}.\n"
    letter = Notification(title=f"{name}: a test", text=text, level="info", time=time.time())
    failed = []
    for channel, send in channels.items():
        try:
            report_output(f"{channel}: sent: {send(letter)}")
            Outbox().forget_failure(channel)
        except SlipwayError as error:
            failed.append(channel)
            report_output(f"{channel}: failed: {error}")
    return failed


@operation("alerts.silence", role=Role.ADMINISTRATOR, changes=True)
def save_silence(request: SilenceRequest) -> None:
    """Begin or end a silence."""
    now = time.time()
    end = now + request.seconds if request.seconds else None
    state.set_silence(state.require_writable_store(), request.name, end, now)
