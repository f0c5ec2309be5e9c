"""Makes a node of the tests one that serves the previous release's ports."""

from contextlib import contextmanager

from agent.cluster.previous_release.channels import MARKER


@contextmanager
def serving_previous_release():
    """The caller must have its own /etc."""
    MARKER.parent.mkdir(parents=True, exist_ok=True)
    MARKER.symlink_to(f"/usr/lib/systemd/system/{MARKER.name}")
    try:
        yield
    finally:
        MARKER.unlink(missing_ok=True)
