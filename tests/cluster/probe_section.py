"""A section for test nodes. It writes its value to a file, unless another file forbids that."""

from pathlib import Path

from agent.configuration import Section
from agent.core.model import Model
from agent.core.operation import Secret


class Probe(Model):
    text: str = ""
    password: Secret | None = None


def apply(value, node):
    if Path("/run/probe-fails").exists():
        return ["it is forbidden"]
    password = value.password.get_secret_value() if value.password else ""
    Path("/run/probe").write_text(f"{value.text}:{password}")
    return []


SECTION = Section(
    name="probe",
    type=Probe,
    default=Probe(),
    apply=apply,
    confirm_within=lambda old, new: 20 if new.text.startswith("risky") else 0,
)
