"""The bill of materials: every package on the ISO image, as a CycloneDX 1.6 document."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import quote
from uuid import NAMESPACE_URL, uuid5

from agent import __version__
from agent.core.process import run
from image.core.cache import hash_file
from image.core.lock import LockedPackage, parse_paragraphs

DOC_DIR = "usr/share/doc"
DEBIAN_VERSION = "13"
LICENSE_FIELD = re.compile(r"^License:[ \t]*(\S.*?)\s*$", re.MULTILINE | re.IGNORECASE)
COMMON_LICENSE = re.compile(r"/usr/share/common-licenses/([\w.+-]*\w)")


@dataclass(frozen=True)
class Contents:
    """The packages to list.

    Attributes:
        packages, folder: Debian's packages, and the directory with their files.
        tree: A tree in which most of them are installed, which saves unpacking them.
        own: The package files of Slipway and of the site.
    """

    packages: Sequence[LockedPackage]
    folder: Path
    tree: Path
    own: Sequence[Path]


def write_bill_of_materials(contents: Contents, epoch: int, file: Path) -> None:
    """Write the document. Its date is `epoch`, and its serial number depends on its contents."""
    texts = _read_copyright_files(contents)
    components = [_describe(x, "debian", texts[x.name]) for x in contents.packages]
    for deb in contents.own:
        (fields,) = parse_paragraphs(run(["dpkg-deb", "--field", deb]).stdout)
        package = LockedPackage(fields | {"SHA256": hash_file(deb), "Groups": "node"})
        # The package with the modules carries Slipway's copyright file, not that of OpenZFS.
        is_zfs = "zfs-modules" in fields.get("Provides", "")
        text = texts.get("zfs-dkms", "") if is_zfs else _extract_copyright(deb, package.name)
        components.append(_describe(package, "slipway", text))
    # Scanners choose their advisories by the one component of this type.
    system = {"type": "operating-system", "name": "debian", "version": DEBIAN_VERSION}
    empty: dict[str, object] = {"hashes": [], "licenses": [], "properties": []}
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "serialNumber": uuid5(NAMESPACE_URL, json.dumps(components)).urn,
        "version": 1,
        "metadata": {
            "timestamp": datetime.fromtimestamp(epoch, UTC).isoformat(),
            "component": {"type": "platform", "name": "slipway", "version": __version__},
        },
        "components": [*components, system | empty],
    }
    file.write_text(json.dumps(document, indent=2) + "\n")


def list_licenses(text: str) -> list[str]:
    """Return the licenses that a Debian copyright file names.

    A machine-readable file states them in fields. Any other counts for the common licenses that it
    refers to.
    """
    is_structured = text.lstrip().lower().startswith("format")
    names = LICENSE_FIELD.findall(text) if is_structured else COMMON_LICENSE.findall(text)
    return sorted(set(names))


def _describe(package: LockedPackage, vendor: str, copyright_text: str) -> dict[str, object]:
    source, source_version = package.source
    architecture = package.fields["Architecture"]
    upstream = quote(f"{source}@{source_version}", safe="")
    purl = f"pkg:deb/{vendor}/{quote(package.name)}@{quote(package.version)}"
    purl += f"?arch={architecture}&distro=debian-{DEBIAN_VERSION}&upstream={upstream}"
    licenses = list_licenses(copyright_text) or [f"see /{DOC_DIR}/{package.name}/copyright"]
    properties = {
        "slipway:source": source,
        "slipway:source-version": source_version,
        "slipway:groups": " ".join(package.groups),
        # Debian's advisories name source packages, and Trivy reads those only from here.
        "aquasecurity:trivy:SrcName": source,
        "aquasecurity:trivy:SrcVersion": source_version,
    }
    return {
        "type": "library",
        "bom-ref": purl,
        "name": package.name,
        "version": package.version,
        "purl": purl,
        "hashes": [{"alg": "SHA-256", "content": package.sha256}],
        "licenses": [{"license": {"name": name}} for name in licenses],
        "properties": [{"name": k, "value": v} for k, v in properties.items()],
    }


def _read_copyright_files(contents: Contents) -> dict[str, str]:
    """Return each package's copyright file. One that only links to it gets its source's."""
    texts = {
        each.name: (
            _read_copyright(contents.tree, each.name)
            or _extract_copyright(contents.folder / each.file_name, each.name)
        )
        for each in contents.packages
    }
    sources = {each.source[0]: texts[each.name] for each in contents.packages if texts[each.name]}
    return {x.name: texts[x.name] or sources.get(x.source[0], "") for x in contents.packages}


def _extract_copyright(deb: Path, name: str) -> str:
    with TemporaryDirectory() as folder:
        run(["dpkg-deb", "--extract", deb, folder])
        return _read_copyright(Path(folder), name)


def _read_copyright(root: Path, name: str) -> str:
    path = (root / DOC_DIR / name / "copyright").resolve()
    is_inside = path.is_relative_to(root.resolve()) and path.is_file()
    return path.read_text(errors="replace") if is_inside else ""
