"""`build --refresh`: make the build use Debian's newest packages.

The cache identifies a package tree by the names of its packages. A refresh that finds newer
versions stores their digest, which is one more input of the trees from then on.
"""

from __future__ import annotations

from pathlib import Path

from agent.core.files import write_atomically
from agent.node.stack import SoftwareStack
from image.core import debian_archive
from image.core.cache import StepCache, hash_inputs
from image.core.debian_archive import list_stack_packages
from image.rootfs import debian_template, live, zfs

DIGEST_FILE = "refreshed"


def read_package_change_digest(cache: StepCache) -> str:
    """Return the digest that the last refresh stored; it is empty before the first one."""
    path = cache.folder("packages") / DIGEST_FILE
    return path.read_text() if path.exists() else ""


def list_packages(stack: SoftwareStack) -> list[str]:
    """Return the packages that the build installs by name in any of its trees."""
    return [
        *list_stack_packages(stack),
        *zfs.list_zfs_packages(stack),
        *live.PACKAGES,
        *debian_template.PACKAGES,
    ]


def record_changed_packages(cache: StepCache, root: Path, apt: Path, names: list[str]) -> list[str]:
    """Return the packages that have changed since a tree was built, and store their digest.

    If nothing has changed, the tree stays in use. Raises CommandFailed.
    """
    built = debian_archive.read_tree_versions(root, apt, names)
    newest = debian_archive.fetch_newest_versions(apt, names)
    changed = sorted({name for name, _ in built.items() ^ newest.items()})
    if changed:
        write_atomically(cache.folder("packages") / DIGEST_FILE, hash_inputs(newest))
    return changed
