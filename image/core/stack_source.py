"""A stack as its author wrote it: the file, the stack that it extends, and the site's own files.

The builder resolves it into the flat stack that a node reads; see agent.node.stack.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

import tomlkit
from pydantic import ValidationError

from agent.core.errors import SlipwayError
from agent.core.field_types import Name
from agent.core.model import Model
from agent.core.text_encoding import decode_file
from agent.core.toml import TomlError, parse_toml
from agent.core.toml_errors import explain_invalid_file
from agent.node.stack import BASE, CLUSTER, HYPERVISOR, PathPattern, Role, SoftwareStack
from image.core.cache import hash_file, hash_inputs, hash_paths
from image.core.version import read_source_date

SHIPPED_DIR = Path(__file__).resolve().parents[1] / "stacks"
DEFAULT_STACK = "kvm-ha"
# build.sh takes all packages from this Debian release.
SUITE, COMPONENTS = "trixie", ("main", "contrib", "non-free-firmware")
MAX_FILE_BYTES = 1 << 20
HINT = "docs/stacks.md describes the format."


class _StackFile(Model):
    """The keys of a stack file."""

    name: Name
    summary: str
    extends: str = ""
    without: tuple[str, ...] = ()
    suite: str = SUITE
    components: tuple[str, ...] = COMPONENTS
    kernel: str = ""
    files: str = ""
    debs: tuple[str, ...] = ()
    roles: tuple[Role, ...] = ()
    excluded: tuple[PathPattern, ...] | None = None


@dataclass(frozen=True)
class StackSource:
    """A resolved stack.

    Attributes:
        files: The directory whose contents are installed at the root of each node.
        debs: The site's own Debian packages.
    """

    path: Path
    stack: SoftwareStack
    files: Path | None = None
    debs: tuple[Path, ...] = ()

    @property
    def is_default(self) -> bool:
        return self.stack.name == DEFAULT_STACK

    def format_toml(self) -> str:
        """Return the flat stack for a node."""
        return tomlkit.dumps(self.stack.model_dump(mode="json", exclude_defaults=True))

    def compute_digest(self) -> str:
        """Return a hash of everything that the stack adds to a node's packages."""
        files = hash_paths([self.files], self.files) if self.files else ""
        debs = {deb.name: hash_file(deb) for deb in self.debs}
        return hash_inputs({"stack": self.format_toml(), "files": files, **debs})

    def read_date(self) -> int:
        """Return when the site last changed the stack; 0 for one that is part of Slipway."""
        if self.path.parent == SHIPPED_DIR:
            return 0
        paths = (self.path, *self.debs, *([self.files] if self.files else []))
        folder = self.path.parent
        return read_source_date(folder, [str(path.relative_to(folder)) for path in paths])


def list_shipped_stacks() -> list[str]:
    """Return the names of the stacks that are part of Slipway."""
    return sorted(path.stem for path in SHIPPED_DIR.glob("*.toml"))


def find_stack_file(name: str) -> Path:
    """Return the file of a shipped stack, or else take `name` as a path."""
    return SHIPPED_DIR / f"{name}.toml" if name in list_shipped_stacks() else Path(name)


def read_stack_source(path: Path) -> StackSource:
    """Read and resolve a stack file. Raises SlipwayError."""
    path = path.resolve()
    given = _parse(path)
    if given.name in list_shipped_stacks() and path != find_stack_file(given.name):
        raise _invalid(path, f"{given.name} is the name of one of Slipway's stacks")
    if (given.suite, given.components) != (SUITE, COMPONENTS):
        raise _invalid(path, f"Slipway builds only from {SUITE}: {', '.join(COMPONENTS)}")
    parent = _read_parent(given, path)
    kernel = given.kernel or (parent.kernel if parent else "")
    if not kernel:
        raise _invalid(path, "it needs `extends` or `kernel`")
    inherited = parent.excluded if parent else ()
    stack = SoftwareStack(
        name=given.name,
        summary=given.summary,
        suite=given.suite,
        components=given.components,
        kernel=kernel,
        roles=_merge_roles(parent.roles if parent else (), given, path),
        excluded=inherited if given.excluded is None else given.excluded,
    )
    if not stack.has_role(BASE):
        raise _invalid(path, f"it lacks the role {BASE}, which the installer and the agent need")
    if stack.has_role(CLUSTER) and not stack.has_role(HYPERVISOR):
        raise _invalid(path, f"the role {CLUSTER} needs the role {HYPERVISOR}")
    files = _locate(given.files, path, directory=True) if given.files else None
    debs = tuple(_locate(name, path, directory=False) for name in given.debs)
    return StackSource(path, stack, files, debs)


def _parse(path: Path) -> _StackFile:
    try:
        with path.open("rb") as file:
            content = file.read(MAX_FILE_BYTES + 1)
    except OSError as error:
        raise SlipwayError(
            f"the stack cannot be read: {error.strerror}",
            where=str(path),
            hint=f"Name a stack file, or one of: {', '.join(list_shipped_stacks())}",
        ) from error
    if len(content) > MAX_FILE_BYTES:
        raise _invalid(path, "the file is larger than 1 MiB")
    text = decode_file(content, path)
    try:
        return _StackFile.model_validate(parse_toml(text))
    except (TomlError, ValidationError) as error:
        raise _invalid(path, explain_invalid_file(error)) from error


def _read_parent(given: _StackFile, path: Path) -> SoftwareStack | None:
    if not given.extends:
        return None
    if given.extends not in (shipped := list_shipped_stacks()):
        raise _invalid(path, f"`extends` must be one of: {', '.join(shipped)}")
    return read_stack_source(find_stack_file(given.extends)).stack


def _merge_roles(inherited: Iterable[Role], given: _StackFile, path: Path) -> tuple[Role, ...]:
    """Return the inherited roles and the file's own, which replace those of the same name."""
    roles = {role.name: role for role in inherited}
    if unknown := set(given.without) - roles.keys():
        raise _invalid(path, f"`without` names no inherited role: {', '.join(sorted(unknown))}")
    if twice := [x for x, count in Counter(x.name for x in given.roles).items() if count > 1]:
        raise _invalid(path, f"a role is defined twice: {', '.join(twice)}")
    kept = {name: role for name, role in roles.items() if name not in given.without}
    return tuple((kept | {role.name: role for role in given.roles}).values())


def _locate(name: str, path: Path, *, directory: bool) -> Path:
    """Resolve a path of the stack file. The build sees nothing outside that file's directory."""
    found = (path.parent / name).resolve()
    if path.parent not in found.parents:
        raise _invalid(path, f"{name} is not inside the stack file's directory")
    if not (found.is_dir() if directory else found.is_file()):
        raise _invalid(path, f"there is no {'directory' if directory else 'file'} {name}")
    return found


def _invalid(path: Path, why: str) -> SlipwayError:
    return SlipwayError(f"the stack is not valid: {why}", where=str(path), hint=HINT)
