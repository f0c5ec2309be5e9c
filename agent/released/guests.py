"""Functions for containers and templates, as 0.1.0 and 0.2.0 published them."""

from __future__ import annotations

from agent.core.cli_progress import printing_messages
from agent.core.command_plan import Command
from agent.core.process import run
from agent.definitions.lxc.state import ContainerState
from agent.definitions.lxc.volumes import ContainerVolumes
from agent.guests.container.plan import plan_undo_interrupted_rollback
from agent.guests.templates.fetch import TemplateFetcher
from agent.guests.templates.node_fetcher import DownloadReporter, make_fetcher
from agent.node.config import TemplateConfig
from agent.released.guest_lifecycle import plan_container_start


def start(seen: ContainerState, volumes: ContainerVolumes) -> tuple[Command, ...]:
    """Plan to start a container. The plan ends when its init is running."""
    return (*plan_undo_interrupted_rollback(seen, volumes), *plan_container_start(seen.name))


def addresses(name: str) -> tuple[str, ...]:
    """Return the IP addresses of a running container."""
    output = run(["lxc-info", "--name", name, "--ips", "--no-humanize"], check=False)
    return tuple(output.stdout.split())


class Meter(DownloadReporter):
    """Prints the progress of downloads."""

    def show(self, name: str, done: int, size: int | None) -> None:
        """Print a template's progress if it has reached the next step."""
        with printing_messages():
            super().show(name, done, size)


def fetcher(settings: TemplateConfig, only: str | None = None) -> TemplateFetcher:
    """Return a fetcher that prints its progress."""
    made = make_fetcher(settings, only)
    made.progress = Meter().show
    return made
