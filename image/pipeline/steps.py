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
from agent.node.stack import SoftwareStack
from agent.upgrade.releases import REPOSITORY
from image.admin import admin_deb, wheel
from image.core.cache import DURATION_FILE, BuildStep, hash_inputs, hash_paths
from image.core.changelog import read_newest_release
from image.core.chroot import APT_CACHE_DIR, read_kernel_version
from image.core.code_digest import hash_reachable_code
from image.core.debian_archive import list_stack_packages, read_archive_date
from image.core.progress import OutputListener
from image.core.site_keys import SiteKeys
from image.core.stack_source import read_stack_source
from image.core.version import compose_version, read_source_date
from image.media import iso, netboot
from image.packaging import agent_deb, repository
from image.packaging.deb import MANUAL_FILES
from image.rootfs import base, debian_template, live, node, zfs
from installer.core import medium

ISO_NAME = f"slipway-{__version__}-amd64.iso"


@dataclass(frozen=True)
class StepResult:
    """The result of a step: its name, its content ID and its directory in the cache."""

    name: str
    id: str
    folder: Path

    @property
    def seconds(self) -> float:
        """The time that the step took."""
        return float((self.folder / DURATION_FILE).read_text())


@dataclass(frozen=True)
class BuildSteps:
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
    stack: SoftwareStack
    epoch: int
    refreshed: str = ""

    def packages(self) -> BuildStep:
        """The base tree with the stack's packages."""
        names = list_stack_packages(self.stack)
        inputs = {
            "packages": " ".join(names),
            "sources": (self.apt / "sources.list").read_text(),
            "code": self._hash_code(base.build_base_tree),
            "locale": _hash_templates("locale"),
            **self._describe_refresh(),
        }
        return BuildStep(
            "packages",
            inputs,
            lambda folder, hear: base.build_base_tree(self.stack, self.apt, folder, hear),
        )

    def zfs_modules(self, tree: StepResult) -> BuildStep:
        """The OpenZFS kernel modules, recompiled only for a new kernel or OpenZFS version.

        The step's code is not an input: it does not affect the modules, and compiling takes
        minutes.
        """
        root = tree.folder / "root"
        inputs = {
            "kernel": read_kernel_version(root),
            "zfs": (tree.folder / base.ZFS_VERSION_FILE).read_text(),
        }
        return BuildStep(
            "zfs-modules",
            inputs,
            lambda folder, hear: zfs.compile_zfs_modules(root, self.apt, folder, hear),
        )

    def zfs_packages(self, tree: StepResult, modules: StepResult) -> BuildStep:
        """The packages with the OpenZFS modules, signed with the site's key."""
        inputs = {
            "zfs-modules": modules.id,
            "certificate": self.keys.certificate.read_text(),
            "templates": _hash_templates("deb", "metapackage", "zfs", "zfs-modules"),
            "tools": " ".join(zfs.list_zfs_packages(self.stack)),
            "code": self._hash_code(zfs.build_zfs_debs),
        }
        version = (tree.folder / base.ZFS_VERSION_FILE).read_text()
        return BuildStep(
            "zfs-packages",
            inputs,
            lambda folder, _: zfs.build_zfs_debs(
                zfs.CompiledModules(tree.folder / "root", modules.folder, version),
                self.keys,
                self.apt,
                self.top,
                folder,
                zfs.list_zfs_packages(self.stack),
            ),
        )

    def live(self, tree: StepResult, zfs_packages: StepResult) -> BuildStep:
        """The live system's layer, the kernel and the initrd."""
        inputs = {
            "packages": tree.id,
            "zfs-packages": zfs_packages.id,
            "initramfs": _hash_templates(*live.INITRAMFS_TEMPLATES),
            "code": self._hash_code(live.build_live_layer),
        }
        return BuildStep(
            "live",
            inputs,
            lambda folder, hear: live.build_live_layer(
                tree.folder / "root", zfs_packages.folder, self.apt, folder, hear
            ),
        )

    def package(self, tree: StepResult | None = None) -> BuildStep:
        """The Debian packages `slipway` and `slipway-node`.

        Args:
            tree: The base tree of the same release. The date of its package lists is part of the
                version.
        """
        debian = tree.folder / "root" if tree else None
        archive_date = read_archive_date(debian) if debian else 0
        source = read_stack_source(self.stack_file)
        source_date = read_source_date(self.top) + source.read_date()
        version = compose_version(source_date, archive_date, self.keys.read_date())
        inputs = {
            "version": version,
            "agent": hash_paths([self.top / "agent"], self.top),
            "manual": hash_paths([self.top / name for name in MANUAL_FILES], self.top),
            "stack": source.compute_digest(),
            "keys": self.keys.packages.read_text() + self.keys.certificate.read_text(),
            "templates": _hash_templates(
                "deb",
                "manual",
                "metapackage",
                "presets",
                "sources",
                *agent_deb.PACKAGE_TEMPLATES,
                *agent_deb.NODE_TEMPLATES,
            ),
            "release": repr(read_newest_release(self.top / "CHANGELOG.md")),
            "code": self._hash_code(agent_deb.build_node_debs),
        }
        return BuildStep(
            "package",
            inputs,
            lambda folder, _: agent_deb.build_node_debs(
                self.top, self.stack_file, self.keys, folder, version, debian
            ),
        )

    def wheel(self) -> BuildStep:
        """The workstation's Python package."""
        inputs = {
            "sources": hash_paths(wheel.list_wheel_sources(self.top), self.top),
            "code": self._hash_code(wheel.build_wheel),
        }
        return BuildStep("wheel", inputs, lambda folder, _: wheel.build_wheel(self.top, folder))

    def administrator(self, python_package: StepResult) -> BuildStep:
        """The workstation's Debian package, `slipway-admin`."""
        make = admin_deb.build_admin_deb
        file = wheel.wheel_path(python_package.folder)
        inputs = {"wheel": python_package.id, "code": self._hash_code(make)}
        return BuildStep("administrator", inputs, lambda folder, _: make(self.top, file, folder))

    def node(self, tree: StepResult, deb: StepResult) -> BuildStep:
        """The node image."""
        inputs = {
            "packages": tree.id,
            "package": deb.id,
            "templates": _hash_templates("image"),
            "code": self._hash_code(node.build_node_image),
        }
        file = agent_deb.agent_deb_path(deb.folder)
        return BuildStep(
            "node",
            inputs,
            lambda folder, hear: node.build_node_image(
                self.stack, tree.folder / "root", file, folder, hear
            ),
        )

    def zfs(self, tree: StepResult, zfs_packages: StepResult, node_image: StepResult) -> BuildStep:
        """The layer for nodes with ZFS.

        It depends on the node image because it contains the whole dpkg database, including the
        version of the `slipway` package.
        """
        inputs = {
            "packages": tree.id,
            "zfs-packages": zfs_packages.id,
            "node": node_image.id,
            "code": self._hash_code(zfs.build_zfs_layer),
        }
        lower = [node_image.folder / "layer", tree.folder / "root"]
        return BuildStep(
            "zfs",
            inputs,
            lambda folder, hear: zfs.build_zfs_layer(
                lower, zfs_packages.folder, self.apt, folder, hear
            ),
        )

    def release(
        self, tree: StepResult, zfs_packages: StepResult, zfs_layer: StepResult, deb: StepResult
    ) -> BuildStep:
        """The signed repository with all node packages, for upgrades."""
        inputs = {
            "packages": tree.id,
            "zfs-packages": zfs_packages.id,
            "zfs": zfs_layer.id,
            "package": deb.id,
            "key": self.keys.packages.read_text(),
            "templates": _hash_templates("repository"),
            "code": self._hash_code(repository.build_release),
        }
        directories = (
            tree.folder / "root" / APT_CACHE_DIR,
            zfs_layer.folder / zfs.DEBS_DIR,
            zfs_packages.folder,
            deb.folder,
        )

        def make(folder: Path, _hear: OutputListener) -> None:
            debs = sorted(deb for directory in directories for deb in directory.glob("*.deb"))
            name = repository.derive_release_name(debs)
            repository.build_release(name, debs, self.keys, folder, self.stack.suite)

        return BuildStep("release", inputs, make)

    def debian_template(self) -> BuildStep:
        """The layer with the Debian container template."""
        inputs = {
            "stack": self.stack.suite,
            "sources": (self.apt / "sources.list").read_text(),
            "templates": _hash_templates("debian-template"),
            "epoch": str(self.epoch),
            **self._describe_refresh(),
            "code": self._hash_code(debian_template.build_debian_template),
        }
        return BuildStep(
            "debian-template",
            inputs,
            lambda folder, hear: debian_template.build_debian_template(
                self.stack, self.apt, self.epoch, folder, hear
            ),
        )

    def installer(
        self,
        live_system: StepResult,
        node_image: StepResult,
        zfs_layer: StepResult,
        template: StepResult,
    ) -> BuildStep:
        """The live system's image with the installer."""
        inputs = {
            "live": live_system.id,
            "node": node_image.id,
            "zfs": zfs_layer.id,
            "debian-template": template.id,
            "installer": hash_paths([self.top / "installer"], self.top),
            "templates": _hash_templates("."),
            "code": self._hash_code(live.build_installer_image),
        }
        images = (
            node_image.folder / medium.NODE_IMAGE,
            zfs_layer.folder / medium.ZFS_IMAGE,
            template.folder / medium.TEMPLATE_IMAGE,
        )
        return BuildStep(
            "installer",
            inputs,
            lambda folder, hear: live.build_installer_image(
                self.top, live_system.folder, images, folder, hear
            ),
        )

    def iso(
        self, files: dict[str, Path], upgrades: StepResult, parts: Sequence[StepResult]
    ) -> BuildStep:
        """The ISO image. `files` is from `collect_medium_files`; `parts` are their steps."""
        inputs = {
            **{part.name: part.id for part in parts},
            "templates": _hash_templates("iso", "boot"),
            "code": self._hash_code(iso.build_iso),
            "epoch": str(self.epoch),
            "release": upgrades.id,
        }
        repository = {REPOSITORY: upgrades.folder / REPOSITORY}
        contents = iso.IsoContents(files | repository, self.epoch, hash_inputs(inputs))
        return BuildStep(
            "iso", inputs, lambda folder, hear: iso.build_iso(contents, folder / ISO_NAME, hear)
        )

    def netboot(self, files: dict[str, Path], parts: Sequence[StepResult]) -> BuildStep:
        """The netboot tree, which shares its large files with the ISO image."""
        inputs = {
            **{part.name: part.id for part in parts},
            "templates": _hash_templates("netboot", "boot"),
            "code": self._hash_code(netboot.build_netboot_tree),
        }
        return BuildStep(
            "netboot", inputs, lambda folder, _: netboot.build_netboot_tree(files, folder)
        )

    def _describe_refresh(self) -> dict[str, str]:
        return {"refreshed": self.refreshed} if self.refreshed else {}

    def _hash_code(self, make: Callable[..., None]) -> str:
        return hash_reachable_code(make, self.top)


def collect_medium_files(
    live_system: StepResult,
    node_image: StepResult,
    zfs_layer: StepResult,
    template: StepResult,
    installer: StepResult,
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
        **{
            medium.PATHS_ON_MEDIUM[name]: result.folder / name for name, result in producers.items()
        },
        live.INSTALLER_FILE: installer.folder / live.INSTALLER_IMAGE,
    }


def _hash_templates(*folders: str) -> str:
    return hash_paths([TEMPLATES / name for name in folders], TEMPLATES)
