"""The build steps: the inputs of each, and the function that runs it.

packages ─┬─► zfs-modules ─► zfs-packages ─┬─► live ─┐
          │                                ├─► zfs ◄─┼─► installer ─┬─► iso
          └─► node ◄─ package (.deb) ──────┼─────────┘              └─► netboot
                                           └─► release ─► iso           wheel ─► administrator
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from agent import __version__
from agent.core.template import TEMPLATES
from agent.node.stack import Stack
from agent.upgrade.releases import REPOSITORY
from image.admin import admin_deb, wheel
from image.core.cache import SECONDS, Step, content_id, digest_of, file_sha256
from image.core.changelog import newest_release
from image.core.chroot import ARCHIVES, kernel_version
from image.core.code_digest import digest_of_code
from image.core.debian_archive import package_names, read_archive_date
from image.core.progress import Listener
from image.core.site_keys import SiteKeys
from image.core.version import compose_version, read_source_date
from image.media import iso, netboot
from image.packaging import agent_deb, repository
from image.packaging.deb import MANUAL
from image.rootfs import base, debian_template, live, node, zfs
from installer.core import medium

ISO_NAME = f"slipway-{__version__}-amd64.iso"


@dataclass(frozen=True)
class Made:
    """The result of a step: its name, its content ID and its directory in the cache."""

    name: str
    id: str
    folder: Path

    @property
    def seconds(self) -> float:
        """The time that the step took."""
        return float((self.folder / SECONDS).read_text())


@dataclass(frozen=True)
class Steps:
    """Defines the build steps. Each method takes the results that its step depends on.

    Attributes:
        top: The checkout.
        apt: The directory with sources.list and apt.conf.
        epoch: The timestamp of all built files, in seconds since 1970.
        refreshed: The digest of the last refresh; see image.pipeline.refresh.
    """

    top: Path
    apt: Path
    keys: SiteKeys
    stack_file: Path
    stack: Stack
    epoch: int
    refreshed: str = ""

    def packages(self) -> Step:
        """The base tree with the stack's packages."""
        names = package_names(self.stack)
        inputs = {
            "packages": " ".join(names),
            "sources": (self.apt / "sources.list").read_text(),
            "code": self._hash_code(base.make_packages),
            "locale": _hash_templates("locale"),
            **self._describe_refresh(),
        }
        return Step(
            "packages",
            inputs,
            lambda folder, hear: base.make_packages(self.stack, self.apt, folder, hear),
        )

    def zfs_modules(self, tree: Made) -> Step:
        """The OpenZFS kernel modules, recompiled only for a new kernel or OpenZFS version.

        The step's code is not an input: it does not affect the modules, and compiling takes
        minutes.
        """
        root = tree.folder / "root"
        inputs = {
            "kernel": kernel_version(root),
            "zfs": (tree.folder / base.ZFS_VERSION).read_text(),
        }
        return Step(
            "zfs-modules",
            inputs,
            lambda folder, hear: zfs.make_zfs_modules(root, self.apt, folder, hear),
        )

    def zfs_packages(self, tree: Made, modules: Made) -> Step:
        """The packages with the OpenZFS modules, signed with the site's key."""
        inputs = {
            "zfs-modules": modules.id,
            "certificate": self.keys.certificate.read_text(),
            "templates": _hash_templates("deb", "metapackage", "zfs", "zfs-modules"),
            "code": self._hash_code(zfs.make_zfs_packages),
        }
        version = (tree.folder / base.ZFS_VERSION).read_text()
        return Step(
            "zfs-packages",
            inputs,
            lambda folder, _: zfs.make_zfs_packages(
                zfs.Compiled(tree.folder / "root", modules.folder, version),
                self.keys,
                self.apt,
                self.top,
                folder,
            ),
        )

    def live(self, tree: Made, zfs_packages: Made) -> Step:
        """The live system's layer, the kernel and the initrd."""
        inputs = {
            "packages": tree.id,
            "zfs-packages": zfs_packages.id,
            "initramfs": _hash_templates(*live.INITRAMFS),
            "code": self._hash_code(live.make_live),
        }
        return Step(
            "live",
            inputs,
            lambda folder, hear: live.make_live(
                tree.folder / "root", zfs_packages.folder, self.apt, folder, hear
            ),
        )

    def package(self, tree: Made | None = None) -> Step:
        """The Debian packages `slipway` and `slipway-node`.

        Args:
            tree: The base tree of the same release. The date of its package lists is part of the
                version.
        """
        debian = tree.folder / "root" if tree else None
        archive_date = read_archive_date(debian) if debian else 0
        version = compose_version(read_source_date(self.top), archive_date, self.keys.read_date())
        inputs = {
            "version": version,
            "agent": digest_of([self.top / "agent"], self.top),
            "manual": digest_of([self.top / name for name in MANUAL], self.top),
            "stack": file_sha256(self.stack_file),
            "keys": self.keys.packages.read_text() + self.keys.certificate.read_text(),
            "templates": _hash_templates(
                "deb",
                "manual",
                "metapackage",
                "sources",
                *agent_deb.PACKAGE_TEMPLATES,
                *agent_deb.NODE_TEMPLATES,
            ),
            "release": repr(newest_release(self.top / "CHANGELOG.md")),
            "code": self._hash_code(agent_deb.make_packages),
        }
        return Step(
            "package",
            inputs,
            lambda folder, _: agent_deb.make_packages(
                self.top, self.stack_file, self.keys, folder, version, debian
            ),
        )

    def wheel(self) -> Step:
        """The workstation's Python package."""
        inputs = {
            "sources": digest_of(wheel.sources(self.top), self.top),
            "code": self._hash_code(wheel.make_wheel),
        }
        return Step("wheel", inputs, lambda folder, _: wheel.make_wheel(self.top, folder))

    def administrator(self, python_package: Made) -> Step:
        """The workstation's Debian package, `slipway-admin`."""
        make = admin_deb.make_administrator_package
        file = wheel.wheel_file(python_package.folder)
        inputs = {"wheel": python_package.id, "code": self._hash_code(make)}
        return Step("administrator", inputs, lambda folder, _: make(self.top, file, folder))

    def node(self, tree: Made, deb: Made) -> Step:
        """The node image."""
        inputs = {
            "packages": tree.id,
            "package": deb.id,
            "stack": file_sha256(self.stack_file),
            "templates": _hash_templates("image"),
            "code": self._hash_code(node.make_node),
        }
        file = agent_deb.package_file(deb.folder)
        return Step(
            "node",
            inputs,
            lambda folder, hear: node.make_node(
                self.stack, tree.folder / "root", file, folder, hear
            ),
        )

    def zfs(self, tree: Made, zfs_packages: Made, node_image: Made) -> Step:
        """The layer for nodes with ZFS.

        It depends on the node image because it contains the whole dpkg database, including the
        version of the `slipway` package.
        """
        inputs = {
            "packages": tree.id,
            "zfs-packages": zfs_packages.id,
            "node": node_image.id,
            "code": self._hash_code(zfs.make_zfs_layer),
        }
        lower = [node_image.folder / "layer", tree.folder / "root"]
        return Step(
            "zfs",
            inputs,
            lambda folder, hear: zfs.make_zfs_layer(
                lower, zfs_packages.folder, self.apt, folder, hear
            ),
        )

    def release(self, tree: Made, zfs_packages: Made, zfs_layer: Made, deb: Made) -> Step:
        """The signed repository with all node packages, for upgrades."""
        inputs = {
            "packages": tree.id,
            "zfs-packages": zfs_packages.id,
            "zfs": zfs_layer.id,
            "package": deb.id,
            "key": self.keys.packages.read_text(),
            "code": self._hash_code(repository.make_release),
        }
        directories = (
            tree.folder / "root" / ARCHIVES,
            zfs_layer.folder / zfs.ARCHIVED,
            zfs_packages.folder,
            deb.folder,
        )

        def make(folder: Path, _hear: Listener) -> None:
            debs = sorted(deb for directory in directories for deb in directory.glob("*.deb"))
            name = repository.derive_name(debs)
            repository.make_release(name, debs, self.keys, folder, self.stack.suite)

        return Step("release", inputs, make)

    def debian_template(self) -> Step:
        """The layer with the Debian container template."""
        inputs = {
            "stack": self.stack.suite,
            "sources": (self.apt / "sources.list").read_text(),
            "templates": _hash_templates("debian-template"),
            "epoch": str(self.epoch),
            **self._describe_refresh(),
            "code": self._hash_code(debian_template.make_debian_template),
        }
        return Step(
            "debian-template",
            inputs,
            lambda folder, hear: debian_template.make_debian_template(
                self.stack, self.apt, self.epoch, folder, hear
            ),
        )

    def installer(
        self, live_system: Made, node_image: Made, zfs_layer: Made, template: Made
    ) -> Step:
        """The live system's image with the installer."""
        inputs = {
            "live": live_system.id,
            "node": node_image.id,
            "zfs": zfs_layer.id,
            "debian-template": template.id,
            "installer": digest_of([self.top / "installer"], self.top),
            "templates": _hash_templates("."),
            "code": self._hash_code(live.make_installer),
        }
        images = (
            node_image.folder / medium.NODE_IMAGE,
            zfs_layer.folder / medium.ZFS_IMAGE,
            template.folder / medium.TEMPLATE_IMAGE,
        )
        return Step(
            "installer",
            inputs,
            lambda folder, hear: live.make_installer(
                self.top, live_system.folder, images, folder, hear
            ),
        )

    def iso(self, files: dict[str, Path], upgrades: Made, parts: Sequence[Made]) -> Step:
        """The ISO image. `files` is from `medium_files`; `parts` are the steps behind them."""
        inputs = {
            **{part.name: part.id for part in parts},
            "templates": _hash_templates("iso", "boot"),
            "code": self._hash_code(iso.make_iso),
            "epoch": str(self.epoch),
            "release": upgrades.id,
        }
        repository = {REPOSITORY: upgrades.folder / REPOSITORY}
        contents = iso.Contents(files | repository, self.epoch, content_id(inputs))
        return Step(
            "iso", inputs, lambda folder, hear: iso.make_iso(contents, folder / ISO_NAME, hear)
        )

    def netboot(self, files: dict[str, Path], parts: Sequence[Made]) -> Step:
        """The netboot tree, which shares its large files with the ISO image."""
        inputs = {
            **{part.name: part.id for part in parts},
            "templates": _hash_templates("netboot", "boot"),
            "code": self._hash_code(netboot.make_netboot),
        }
        return Step("netboot", inputs, lambda folder, _: netboot.make_netboot(files, folder))

    def _describe_refresh(self) -> dict[str, str]:
        return {"refreshed": self.refreshed} if self.refreshed else {}

    def _hash_code(self, make: Callable[..., None]) -> str:
        return digest_of_code(make, self.top)


def medium_files(
    live_system: Made, node_image: Made, zfs_layer: Made, template: Made, installer: Made
) -> dict[str, Path]:
    """Return the large files that the ISO image and the netboot tree share: source by path."""
    producers = {
        medium.KERNEL: live_system,
        medium.INITRD: live_system,
        medium.NODE_IMAGE: node_image,
        medium.ZFS_IMAGE: zfs_layer,
        medium.TEMPLATE_IMAGE: template,
    }
    return {
        **{medium.FILE_NAMES[name]: result.folder / name for name, result in producers.items()},
        live.INSTALLER_FILE: installer.folder / live.INSTALLER_IMAGE,
    }


def _hash_templates(*folders: str) -> str:
    return digest_of([TEMPLATES / name for name in folders], TEMPLATES)
