"""The build steps: the inputs of each, and the function that runs it.

Defining a step reads no other step's result, so the whole build is planned before any step runs.
A step needs exactly those steps whose IDs are among its inputs.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from agent import __version__
from agent.core.files import write_atomically
from agent.core.template import TEMPLATES
from agent.lifecycle.upgrade.releases import REPOSITORY
from agent.node.stack import SoftwareStack
from image.admin import admin_deb, wheel
from image.core.cache import DURATION_FILE, BuildStep, hash_inputs, hash_paths
from image.core.changelog import read_newest_release
from image.core.code_digest import hash_reachable_code
from image.core.debian_archive import list_stack_packages
from image.core.lock import PackageLock
from image.core.package_pool import PackagePool
from image.core.progress import OutputListener
from image.core.reproducible import fix_environment
from image.core.site_keys import SiteKeys
from image.core.stack_source import read_stack_source
from image.core.version import compose_version, read_source_date
from image.media import iso, netboot
from image.packaging import agent_deb, bill_of_materials, console_page, repository
from image.pipeline.locking import BOOT, CEPH, COMPILER, LIVE, NODE, SOURCE, TEMPLATE, ZFS
from image.pipeline.manual_site import build_manual_site, list_site_sources
from image.rootfs import base, ceph, debian_template, live, node, zfs, zfs_modules
from installer.core import medium

NAME_PREFIX = f"slipway-{__version__}-amd64"
ISO_NAME, INSTALL_ISO_NAME = f"{NAME_PREFIX}.iso", f"{NAME_PREFIX}-install.iso"
BOM_NAME, USED_LOCK_NAME = f"{NAME_PREFIX}.cdx.json", f"{NAME_PREFIX}.lock"
# The packages of the compiler's tree whose version can change the modules.
COMPILER_PATTERN = re.compile(r"binutils|gcc-\d+|linux-headers-\d.*-amd64")
# The image that each of these steps writes.
IMAGES = {
    "node": medium.NODE_IMAGE,
    "zfs": medium.ZFS_IMAGE,
    "ceph": medium.CEPH_IMAGE,
    "zfs-ceph": medium.ZFS_CEPH_IMAGE,
    "debian-template": medium.TEMPLATE_IMAGE,
}

Make = Callable[[Path, OutputListener], None]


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
        epoch: The timestamp of all built files, in seconds since 1970.
        lock, pool: The Debian packages to build from, and their files.
    """

    top: Path
    keys: SiteKeys
    stack_file: Path
    stack: SoftwareStack
    epoch: int
    lock: PackageLock
    pool: PackagePool

    def packages(self) -> BuildStep:
        """The base tree with the stack's packages. A new release of Slipway keeps it."""
        inputs = {
            "packages": " ".join(list_stack_packages(self.stack)),
            "excluded": " ".join(self.stack.excluded),
            "versions": self.lock.compute_digest(NODE),
            "code": self._hash_code(base.build_base_tree),
            "locale": _hash_templates("locale"),
        }

        def make(folder: Path, hear: OutputListener) -> None:
            with self._serve(hear, NODE) as apt:
                base.build_base_tree(self.stack, apt, folder, hear)

        return _define_step("packages", inputs, make, self.lock.date)

    def compile_modules(self, variables: Sequence[str] = zfs_modules.NO_DEBUG_INFO) -> BuildStep:
        """The OpenZFS kernel modules, recompiled only for a new kernel, OpenZFS or compiler.

        The step's code is not an input, because compiling takes minutes. Whatever changes the
        modules must be among the `variables`.
        """
        compiler = (x for x in self.lock.select(COMPILER) if COMPILER_PATTERN.fullmatch(x.name))
        inputs = {each.name: each.version for each in (*compiler, *self.lock.select(SOURCE))}
        inputs["variables"] = " ".join(variables)

        def make(folder: Path, hear: OutputListener) -> None:
            names = self.lock.requested[COMPILER]
            with self._serve(hear, COMPILER, SOURCE) as apt:
                zfs_modules.build_zfs_modules(self.stack.suite, names, apt, folder, hear, variables)
            zfs_modules.export_zfs_modules(folder, inputs)

        return BuildStep("zfs-modules", inputs, make)

    def zfs_packages(self, tree: StepResult, modules: StepResult) -> BuildStep:
        """The packages with the OpenZFS modules, signed with the site's key."""
        (source,) = self.lock.select(SOURCE)
        tools = zfs.list_zfs_packages(self.stack)
        inputs = {
            "packages": tree.id,
            "zfs-modules": modules.id,
            "certificate": self.keys.certificate.read_text(),
            "templates": _hash_templates("deb", "metapackage", "zfs", "zfs-modules"),
            "release": repr(read_newest_release(self.top / "CHANGELOG.md")),
            "tools": " ".join(tools),
            "code": self._hash_code(zfs.build_zfs_debs),
        }

        def make(folder: Path, hear: OutputListener) -> None:
            compiled = zfs.CompiledModules(tree.folder / "root", modules.folder, source.version)
            with self._serve(hear, COMPILER) as apt:
                zfs.build_zfs_debs(compiled, self.keys, apt, self.top, folder, tools)

        return _define_step("zfs-packages", inputs, make, self.epoch)

    def live(self, tree: StepResult, zfs_packages: StepResult | None) -> BuildStep:
        """The live system's layer, the kernel and the initrd."""
        groups = (LIVE, ZFS) if zfs_packages else (LIVE,)
        inputs = {
            "packages": tree.id,
            **_list_ids(zfs_packages),
            "versions": self.lock.compute_digest(*groups),
            "initramfs": _hash_templates(*live.INITRAMFS_TEMPLATES),
            "code": self._hash_code(live.build_live_layer),
        }

        def make(folder: Path, hear: OutputListener) -> None:
            modules = zfs_packages.folder if zfs_packages else None
            with self._serve(hear, *groups) as apt:
                live.build_live_layer(tree.folder / "root", modules, apt, folder, hear)

        return _define_step("live", inputs, make, self.epoch)

    def boot_loaders(self) -> BuildStep:
        """The unpacked boot loaders of the ISO image and the netboot tree."""
        packages = self.lock.select(BOOT)
        return BuildStep(
            "boot-loaders",
            {"versions": self.lock.compute_digest(BOOT)},
            lambda folder, hear: self.pool.extract(packages, folder / "root", hear),
        )

    def package(self, tree: StepResult | None = None) -> BuildStep:
        """The Debian packages `slipway` and `slipway-node`.

        Args:
            tree: The base tree. A stack's own files are checked against its packages.
        """
        source = read_stack_source(self.stack_file)
        source_date = read_source_date(self.top) + source.read_date()
        version = compose_version(source_date, self.lock.date, self.keys.read_date())
        inputs = {
            **_list_ids(tree),
            "version": version,
            "agent": hash_paths([self.top / "agent"], self.top),
            "novnc": hash_paths(console_page.NOVNC_FOLDERS, console_page.NOVNC),
            "manual": hash_paths(list_site_sources(self.top), self.top),
            "manual-code": self._hash_code(build_manual_site),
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

        def make(folder: Path, hear: OutputListener) -> None:
            with TemporaryDirectory() as scratch:
                debian = tree.folder / "root" if tree else Path(scratch)
                if not tree:
                    # apt's package has the URLs of Debian's public archive.
                    apt = [each for each in self.lock.select(NODE) if each.name == "apt"]
                    self.pool.extract(apt, debian, hear)
                build_manual_site(self.top, manual := Path(scratch, "manual"))
                agent_deb.build_node_debs(
                    self.top, self.stack_file, self.keys, folder, version, debian, manual
                )

        return _define_step("package", inputs, make, self.epoch)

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

        def make(folder: Path, hear: OutputListener) -> None:
            node.build_node_image(self.stack, tree.folder / "root", file, folder, hear)

        return _define_step("node", inputs, make, self.epoch)

    def zfs(self, tree: StepResult, zfs_packages: StepResult, node_image: StepResult) -> BuildStep:
        """The layer for nodes with ZFS.

        It depends on the node image because it contains the whole dpkg database, including the
        version of the `slipway` package.
        """
        inputs = {
            "packages": tree.id,
            "zfs-packages": zfs_packages.id,
            "node": node_image.id,
            "versions": self.lock.compute_digest(ZFS),
            "code": self._hash_code(zfs.build_zfs_layer),
        }
        lower = [node_image.folder / "layer", tree.folder / "root"]

        def make(folder: Path, hear: OutputListener) -> None:
            with self._serve(hear, ZFS) as apt:
                zfs.build_zfs_layer(lower, zfs_packages.folder, apt, folder, hear)

        return _define_step("zfs", inputs, make, self.epoch)

    def ceph_package(self) -> BuildStep:
        """The metapackage `slipway-ceph`."""
        inputs = {
            "templates": _hash_templates("deb", "metapackage"),
            "release": repr(read_newest_release(self.top / "CHANGELOG.md")),
            "code": self._hash_code(ceph.build_ceph_deb),
        }
        return BuildStep(
            "ceph-package", inputs, lambda folder, _: ceph.build_ceph_deb(self.top, folder)
        )

    def ceph(self, tree: StepResult, ceph_package: StepResult, node_image: StepResult) -> BuildStep:
        """The layer for nodes with Ceph. Like that for ZFS, it contains the whole dpkg database."""
        inputs = {
            **_list_ids(tree, ceph_package, node_image),
            "versions": self.lock.compute_digest(CEPH),
            "code": self._hash_code(ceph.build_ceph_layer),
        }
        lower = [node_image.folder / "layer", tree.folder / "root"]

        def make(folder: Path, hear: OutputListener) -> None:
            with self._serve(hear, CEPH) as apt:
                ceph.build_ceph_layer(lower, ceph_package.folder, apt, folder, hear)

        return _define_step("ceph", inputs, make, self.epoch)

    def zfs_ceph(
        self,
        tree: StepResult,
        zfs_packages: StepResult,
        node_image: StepResult,
        zfs_layer: StepResult,
        ceph_layer: StepResult,
    ) -> BuildStep:
        """The layer that reconciles those for ZFS and Ceph on a node with both."""
        inputs = {
            **_list_ids(zfs_layer, ceph_layer),
            "code": self._hash_code(ceph.build_zfs_ceph_layer),
        }
        lower = [ceph_layer.folder / "layer", node_image.folder / "layer", tree.folder / "root"]

        def make(folder: Path, hear: OutputListener) -> None:
            with self._serve(hear, ZFS) as apt:
                modules = zfs_packages.folder
                ceph.build_zfs_ceph_layer(lower, modules, zfs_layer.folder, apt, folder, hear)

        return _define_step("zfs-ceph", inputs, make, self.epoch)

    def upgrades(
        self,
        deb: StepResult,
        zfs_packages: StepResult | None,
        ceph_package: StepResult | None = None,
    ) -> BuildStep:
        """The signed repository with all node packages, for upgrades."""
        groups = (NODE, CEPH, ZFS) if zfs_packages else (NODE, CEPH)
        own = [each for each in (deb, zfs_packages, ceph_package) if each]
        date = max(read_source_date(self.top), self.lock.date, self.keys.read_date())
        inputs = {
            **_list_ids(*own),
            "versions": self.lock.compute_digest(*groups),
            "date": str(date),
            "key": self.keys.packages.read_text(),
            "templates": _hash_templates("repository"),
            "code": self._hash_code(repository.build_release),
        }

        def make(folder: Path, hear: OutputListener) -> None:
            debian = folder / "debian"
            self.pool.link(self.lock.select(*groups), debian, hear)
            debs = sorted(x for at in (debian, *(x.folder for x in own)) for x in at.glob("*.deb"))
            roles = [role.name for role in self.stack.roles]
            name = repository.derive_release_name(debs)
            repository.build_release(name, debs, self.keys, folder, self.stack.suite, date, roles)
            shutil.rmtree(debian)

        return BuildStep("release", inputs, make)

    def debian_template(self) -> BuildStep:
        """The layer with the Debian container template."""
        inputs = {
            "stack": self.stack.suite,
            "versions": self.lock.compute_digest(TEMPLATE),
            "templates": _hash_templates("debian-template"),
            "code": self._hash_code(debian_template.build_debian_template),
        }

        def make(folder: Path, hear: OutputListener) -> None:
            with self._serve(hear, TEMPLATE) as apt:
                debian_template.build_debian_template(self.stack, apt, self.epoch, folder, hear)

        return _define_step("debian-template", inputs, make, self.epoch)

    def installer(
        self,
        live_system: StepResult,
        node_image: StepResult,
        zfs_layer: StepResult | None,
        template: StepResult,
        ceph_layers: Sequence[StepResult] = (),
    ) -> BuildStep:
        """The live system's image with the installer."""
        inputs = {
            **_list_ids(live_system, node_image, zfs_layer, template, *ceph_layers),
            "installer": hash_paths([self.top / "installer"], self.top),
            "templates": _hash_templates("."),
            "code": self._hash_code(live.build_installer_image),
        }
        images = list(_locate_images(node_image, zfs_layer, template, *ceph_layers).values())

        def make(folder: Path, hear: OutputListener) -> None:
            live.build_installer_image(self.top, live_system.folder, images, folder, hear)

        return _define_step("installer", inputs, make, self.epoch)

    def iso(
        self,
        files: dict[str, Path],
        upgrades: StepResult | None,
        parts: Sequence[StepResult],
        loaders: StepResult | None = None,
    ) -> BuildStep:
        """An ISO image. `files` is from `collect_medium_files`; `parts` are their steps.

        Args:
            upgrades: The release to include, or None for the image that only installs.
            loaders: The boot loaders. The default is those of the tools tree.
        """
        inputs = {
            **_list_ids(*parts, upgrades, loaders),
            "templates": _hash_templates("iso", "boot"),
            "code": self._hash_code(iso.build_iso),
            "epoch": str(self.epoch),
        }
        step, name = ("iso", ISO_NAME) if upgrades else ("install-iso", INSTALL_ISO_NAME)
        files = files | ({REPOSITORY: upgrades.folder / REPOSITORY} if upgrades else {})
        contents = iso.IsoContents(files, self.epoch, hash_inputs(inputs), _locate_root(loaders))
        return BuildStep(
            step, inputs, lambda folder, hear: iso.build_iso(contents, folder / name, hear)
        )

    def netboot(
        self, files: dict[str, Path], parts: Sequence[StepResult], loaders: StepResult | None = None
    ) -> BuildStep:
        """The netboot tree, which shares its large files with the ISO image."""
        inputs = {
            **_list_ids(*parts, loaders),
            "templates": _hash_templates("netboot", "iso", "boot"),
            "epoch": str(self.epoch),
            "code": self._hash_code(netboot.build_netboot_tree),
        }
        root = _locate_root(loaders)
        return BuildStep(
            "netboot",
            inputs,
            lambda folder, _: netboot.build_netboot_tree(files, folder, root, self.epoch),
        )

    def bill(
        self,
        tree: StepResult,
        deb: StepResult,
        zfs_packages: StepResult | None,
        ceph_package: StepResult | None = None,
    ) -> BuildStep:
        """The bill of materials. The source of OpenZFS stands for its modules' licenses."""
        groups = (NODE, CEPH, LIVE, TEMPLATE, BOOT, *((ZFS, SOURCE) if zfs_packages else ()))
        own = [each for each in (deb, zfs_packages, ceph_package) if each]
        inputs = {
            **_list_ids(tree, *own),
            "versions": self.lock.compute_digest(*groups),
            "epoch": str(self.epoch),
            "code": self._hash_code(bill_of_materials.write_bill_of_materials),
        }

        def make(folder: Path, hear: OutputListener) -> None:
            packages, debian = self.lock.select(*groups), folder / "debian"
            self.pool.link(packages, debian, hear)
            debs = sorted(deb for each in own for deb in each.folder.glob("*.deb"))
            contents = bill_of_materials.Contents(packages, debian, tree.folder / "root", debs)
            bill_of_materials.write_bill_of_materials(contents, self.epoch, folder / BOM_NAME)
            shutil.rmtree(debian)

        return BuildStep("bill", inputs, make)

    def used_lock(self) -> BuildStep:
        """The lock of this build, to be published beside the ISO image."""
        text = self.lock.format()
        return BuildStep(
            "lock",
            {"lock": hash_inputs({USED_LOCK_NAME: text})},
            lambda folder, _: write_atomically(folder / USED_LOCK_NAME, text, mode=0o644),
        )

    def _serve(self, hear: OutputListener, *groups: str) -> AbstractContextManager[Path]:
        return self.pool.serve(self.lock.select(*groups), self.stack.suite, hear)

    def _hash_code(self, make: Callable[..., None]) -> str:
        return hash_reachable_code(make, self.top)


def collect_medium_files(
    live_system: StepResult,
    node_image: StepResult,
    zfs_layer: StepResult | None,
    template: StepResult,
    installer: StepResult,
    ceph_layers: Sequence[StepResult] = (),
) -> dict[str, Path]:
    """Return the large files that the ISO image and the netboot tree share: source by path."""
    files = {name: live_system.folder / name for name in (medium.KERNEL, medium.INITRD)}
    files |= _locate_images(node_image, zfs_layer, template, *ceph_layers)
    return {
        **{medium.PATHS_ON_MEDIUM[name]: path for name, path in files.items()},
        live.INSTALLER_FILE: installer.folder / live.INSTALLER_IMAGE,
    }


def _locate_images(*results: StepResult | None) -> dict[str, Path]:
    return {IMAGES[x.name]: x.folder / IMAGES[x.name] for x in results if x}


def _locate_root(loaders: StepResult | None) -> Path:
    return loaders.folder / "root" if loaders else iso.ROOT


def _list_ids(*results: StepResult | None) -> dict[str, str]:
    return {result.name: result.id for result in results if result}


def _define_step(name: str, inputs: dict[str, str], make: Make, epoch: int) -> BuildStep:
    """Return a step whose programs use `epoch` as the date."""

    def make_at_epoch(folder: Path, hear: OutputListener) -> None:
        with fix_environment(epoch):
            make(folder, hear)

    return BuildStep(name, {**inputs, "epoch": str(epoch)}, make_at_epoch)


def _hash_templates(*folders: str) -> str:
    return hash_paths([TEMPLATES / name for name in folders], TEMPLATES)
