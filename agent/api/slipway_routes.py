"""The routes below /slipway, for subjects that Proxmox VE's protocol lacks.

Each is derived from an operation. It takes the fields of the operation's request, and returns its
result as the node's service would, or the UPID of a task.
"""

from __future__ import annotations

import inspect
from typing import Annotated, Any, get_origin

from pydantic import BeforeValidator, create_model
from pydantic_core import to_json

from agent.api.errors import invalid
from agent.api.openapi import build_document
from agent.api.parameters import Flag, Parameters
from agent.api.routing import Document, Method, load_routes, route
from agent.api.tasks import start_task
from agent.backup.repository import operations as repositories
from agent.configuration import operations as configuration
from agent.core.caller import Role, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Operation, Request
from agent.lifecycle.maintenance import operations as maintenance
from agent.lifecycle.upgrade import operations as upgrade
from agent.monitoring.alerts import operations as alerts
from agent.monitoring.overview import operations as overview
from agent.runtime.dispatch.router import call

# Operations are listed one by one, because others with the same prefixes transfer secrets.
OFFERED: tuple[Operation[Any, Any], ...] = (
    overview.list_problems,
    overview.list_events,
    alerts.read_alerts,
    alerts.save_setting,
    alerts.save_silence,
    alerts.probe_channels,
    maintenance.read_maintenance_status,
    maintenance.read_drain_table,
    maintenance.turn_maintenance_on,
    maintenance.turn_maintenance_off,
    maintenance.save_drain_rule,
    repositories.list_repositories,
    repositories.maintain_repository,
    repositories.verify_backups,
    upgrade.check_release,
    upgrade.begin_upgrade,
    upgrade.read_upgrade_status,
    upgrade.continue_upgrade,
    upgrade.begin_rollback,
    configuration.export_configuration,
    configuration.apply_configuration,
    configuration.revert_configuration,
    configuration.confirm_changes,
    configuration.list_history,
    configuration.read_cluster_status,
)
# These queries send messages or mount media, which a GET request must not cause.
POSTED = ("alerts.test", "upgrade.check")
# This change waits for a drain, so the API makes it a task.
SLOW = ("maintenance.on",)
# The command line supplies these fields for a timer.
INTERNAL_FIELDS = {
    "backup.repository.maintain": ("scheduled",),
    "backup.verify": ("own",),
}


@route("GET", "/slipway/openapi.json", Role.ANYONE)
def read_openapi_document(_params: Parameters) -> Document:
    """Return the OpenAPI document of all routes, without the key `data` around it."""
    return Document(to_json(build_document(load_routes())))


def _make_list(value: object) -> object:
    return [value] if isinstance(value, str) else value


def _derive_parameters(operation: Operation[Any, Any]) -> type[Parameters]:
    fields: dict[str, Any] = {}
    for name, field in operation.request_type.model_fields.items():
        kind = Flag if field.annotation is bool else field.annotation
        # A form cannot distinguish one value from a list of one.
        if get_origin(kind) is tuple:
            kind = Annotated[kind, BeforeValidator(_make_list)]
        if name not in INTERNAL_FIELDS.get(operation.name, ()):
            fields[name] = (kind, field)
    return create_model(operation.request_type.__name__, __base__=Parameters, **fields)


def _make_request(operation: Operation[Any, Any], params: Parameters) -> Request:
    try:
        request: Request = operation.parse_request(dict(params))
    except SlipwayError as error:
        raise invalid(error.where or "parameters", error.message) from None
    return request


def _register(operation: Operation[Any, Any]) -> None:
    role, is_task = max(operation.role, Role.VIEWER), operation.task or operation.name in SLOW

    def serve(params: Parameters) -> Any:
        if current_caller().role < role:
            needed = f"the role {role.name.lower()} on the whole cluster"
            raise SlipwayError(f"this route needs {needed}", code=ErrorCode.FORBIDDEN)
        request = _make_request(operation, params)
        if is_task:
            return start_task(operation.name.replace(".", "-"), "", "", [(operation, request)])
        return operation.dump_result(call(operation, request))

    serve.__annotations__["params"] = _derive_parameters(operation)
    serve.__doc__ = f"{inspect.getdoc(operation.function)}{' Returns a UPID.' if is_task else ''}"
    method: Method = "POST" if operation.changes or operation.name in POSTED else "GET"
    route(method, f"/slipway/{operation.name.replace('.', '/')}", role)(serve)


for each in OFFERED:
    _register(each)
