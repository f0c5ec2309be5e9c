"""The section `alerts` of the cluster's configuration: the notification settings.

The value is kept where slipway-watch and the previous release read it: in the cluster's encrypted
record, or on a standalone node in its settings file.
"""

from __future__ import annotations

from collections.abc import Mapping
from copy import copy
from pathlib import Path
from typing import Any

from pydantic import ConfigDict, SecretStr, create_model

from agent.cluster.local_store import LocalRecordStore
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.store.records import Transaction
from agent.cluster.store.registry import ALERT_SETTINGS
from agent.configuration import FeatureRecords, NodeFiles, Section, change_section
from agent.core.errors import SlipwayError
from agent.core.lock import file_lock
from agent.core.model import Model
from agent.core.obstacle import describe_error_with_remedy
from agent.core.operation import Secret
from agent.core.progress import report_note
from agent.monitoring.alerts import settings, state
from agent.monitoring.alerts.delivery import configure_mailer
from agent.monitoring.alerts.settings import SECRET_FIELDS, AlertSettings

LOCK_PATH = Path("/run/slipway/alerts.lock")


class _Table(Model):
    model_config = ConfigDict(alias_generator=lambda name: name.replace("_", "-"))


_FIELDS: dict[str, Any] = {
    name: (Secret | None, None) if name in SECRET_FIELDS else (field.annotation, copy(field))
    for name, field in AlertSettings.model_fields.items()
}
AlertsTable: type[Model] = create_model(
    "AlertsTable", __base__=_Table, __module__=__name__, __doc__="Notification settings.", **_FIELDS
)


def _make_table(chosen: AlertSettings) -> Model:
    values = {name: value for name, value in chosen if value or name not in SECRET_FIELDS}
    return AlertsTable.model_validate({name.replace("_", "-"): x for name, x in values.items()})


def _make_settings(table: Model) -> AlertSettings:
    """Load and validate the secrets. Raises SlipwayError."""
    chosen = AlertSettings()
    for name, value in table:
        plain = value.get_secret_value() if isinstance(value, SecretStr) else value
        chosen = settings.replace_setting(chosen, name, "" if plain is None else plain)
    return chosen


def _read_record(texts: Mapping[str, str]) -> Model:
    return _make_table(settings.decrypt(texts, settings.derive_cluster_key()) or settings.load())


def _write_record(transaction: Transaction, texts: Mapping[str, str], table: Model) -> None:
    transaction.require_unchanged(ALERT_SETTINGS, texts)
    text = settings.encrypt(_make_settings(table), settings.derive_cluster_key())
    transaction.write(ALERT_SETTINGS, text)


def _write_file(table: Model) -> None:
    with file_lock(LOCK_PATH):
        _install(_make_settings(table))


def _install(chosen: AlertSettings) -> None:
    settings.save(chosen)
    try:
        configure_mailer(chosen)
    except (SlipwayError, OSError) as error:
        # slipway-watch retries.
        reason = describe_error_with_remedy(error).what
        report_note(f"slipway: dma is not configured yet: {reason}")


def _refresh_file() -> None:
    """Give this node's file the current settings, and none that is invalid."""
    store = state.select_store(Cib())
    with file_lock(LOCK_PATH):
        own, errors = settings.load_settings_and_errors()
        shared = None
        if not isinstance(store, LocalRecordStore):
            shared = settings.decrypt(store.texts(), settings.derive_cluster_key())
        if errors or shared not in (None, own):
            _install(shared or own)


def check_alerts(_old: Model, new: Model) -> None:
    """Raise SlipwayError if a secret setting is invalid."""
    _make_settings(new)


def apply_alerts(_table: Model, _node: str) -> None:
    """Copy the cluster's settings to this node without waiting for slipway-watch to do it.

    They are read again, because the previous release changes them without a revision.
    """
    if not isinstance(state.select_store(Cib()), LocalRecordStore):
        _refresh_file()


SECTION = Section[Model](
    name="alerts",
    type=AlertsTable,
    default=AlertsTable(),
    apply=apply_alerts,
    check=check_alerts,
    records=FeatureRecords(
        _read_record, _write_record, NodeFiles(lambda: _make_table(settings.load()), _write_file)
    ),
)


def change_setting(name: str, value: object) -> None:
    """Commit one field of `AlertSettings`, and apply it here. Raises SlipwayError or OSError."""

    def edit(table: Model) -> Model:
        return _make_table(settings.replace_setting(_make_settings(table), name, value))

    change_section(SECTION, edit, summary=f"change the alert setting {name.replace('_', '-')}")
    # The file can be invalid or out of date even if the section has not changed.
    _refresh_file()
