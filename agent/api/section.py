"""The section [api]. It is disabled by default, so that an upgrade opens no port."""

from __future__ import annotations

from agent.api.listener import apply_settings
from agent.api.model import ApiSettings
from agent.configuration import Section

SECTION = Section(name="api", type=ApiSettings, default=ApiSettings(), apply=apply_settings)
