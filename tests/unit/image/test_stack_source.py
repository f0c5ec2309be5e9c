"""Stack files: inheritance, mistakes, and what a site's stack adds to the packages."""

from __future__ import annotations

import argparse
import os
import re

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node import stack
from image.core.cache import BuildStep, StepCache
from image.core.debian_archive import list_stack_packages
from image.core.stack_source import find_stack_file, list_shipped_stacks, read_stack_source
from image.packaging.site_additions import check_site_additions, copy_site_debs, copy_site_files
from image.pipeline import commands
from image.rootfs.zfs import list_zfs_packages
from tests import site_stack
from tests.places import TOP


@pytest.fixture
def site(tmp_path):
    return site_stack.write_site_stack(tmp_path / "site")


@pytest.mark.parametrize("name", list_shipped_stacks())
def test_a_node_reads_what_the_builder_resolved(name, tmp_path):
    source = read_stack_source(find_stack_file(name))
    (tmp_path / "stack.toml").write_text(source.format_toml())
    assert stack.load(tmp_path / "stack.toml") == source.stack
    assert source.stack.name == name and source.read_date() == 0


def test_the_storage_stack_has_no_hypervisor():
    storage = read_stack_source(find_stack_file("storage")).stack
    names = [*list_stack_packages(storage), *list_zfs_packages(storage)]
    assert {"nfs-kernel-server", "samba", "targetcli-fb", "zfsutils-linux", "lvm2"} <= set(names)
    assert not [name for name in names if re.search("virt|lxc|qemu|corosync|machines", name)]


def test_a_site_extends_a_stack_that_extends_another(site):
    source = read_stack_source(site)
    roles = [role.name for role in source.stack.roles]
    assert roles == ["base", "web", "sign-in", "nfs", "smb", "iscsi", "site"]
    assert source.stack.kernel == "linux-image-amd64" and not source.is_default


def test_a_file_from_windows_is_the_same_stack(site):
    before = read_stack_source(site).stack
    site.write_bytes(site_stack.STACK.replace("\n", "\r\n").encode("utf-8-sig"))
    assert read_stack_source(site).stack == before


@pytest.mark.parametrize("name", ["files/etc/exports.d/site.exports", "debs/greeting.deb"])
def test_a_changed_file_makes_a_newer_package(site, name):
    source = read_stack_source(site)
    digest = source.compute_digest()
    assert source.read_date() == site_stack.DATE
    (site.parent / name).write_text("changed")
    assert source.compute_digest() != digest and source.read_date() > site_stack.DATE


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ('name = "filer"', 'name = "kvm-ha"', "one of Slipway's stacks"),
        ('name = "filer"', 'name = "../x"', "name: String should match"),
        ('extends = "storage"', 'extends = "filer"', "one of: backports, kvm-ha, storage"),
        ('extends = "storage"', "", "`extends` or `kernel`"),
        ('extends = "storage"', 'kernel = "linux-image-amd64"', "lacks the role base"),
        ('files = "files"', 'suite = "forky"', "only from trixie"),
        ('files = "files"', 'without = ["cluster"]', "no inherited role: cluster"),
        ('files = "files"', 'files = "other"', "no directory other"),
        ('files = "files"', 'files = ".."', "not inside"),
        ('files = "files"', "files = files", "Invalid value"),
        ("debs/greeting", "debs/other", "no file debs/other.deb"),
        ('name = "site"', 'name = "cluster"', "needs the role hypervisor"),
        ("[[roles]]", '[[roles]]\nname = "site"\nsummary = ""\n[[roles]]', "defined twice"),
        ('"kexec-tools"', '"a,b"', r"roles\[0\].packages\[0\]"),
        ("units =", 'removed = ["../../etc"]\nunits =', "must not contain .."),
        ("units =", 'removed = ["/etc"]\nunits =', "must be relative"),
        ("units =", "unit =", r"roles\[0\].unit: Extra inputs"),
    ],
)
def test_mistakes_are_named(site, old, new, message):
    assert old in site_stack.STACK
    site.write_text(site_stack.STACK.replace(old, new))
    with pytest.raises(SlipwayError, match=message) as caught:
        read_stack_source(site)
    assert caught.value.where == str(site)


def test_an_unknown_name_lists_the_stacks():
    with pytest.raises(SlipwayError, match="one of: backports, kvm-ha, storage"):
        read_stack_source(find_stack_file("nas"))


def test_the_example_in_the_manual(site):
    example = (TOP / "docs/stacks.md").read_text().split("```toml\n")[2].partition("```")[0]
    site.write_text(example.replace("acme-checks_1.2_all", "greeting"))
    assert read_stack_source(site).stack.has_role(stack.CLUSTER)


def test_files_keep_only_their_executable_bit_and_links_stay_links(site, tmp_path):
    files = site.parent / "files"
    (files / "etc/exports.d/site.exports").chmod(0o4700)
    (files / "etc/link").symlink_to("/etc")
    copy_site_files(files, tmp_path / "tree", None)
    assert (tmp_path / "tree/etc/exports.d/site.exports").stat().st_mode & 0o7777 == 0o755
    assert os.readlink(tmp_path / "tree/etc/link") == "/etc"


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("etc/nanorc", "belongs to the package nano"),
        ("usr/bin/slipway", "belongs to the package slipway"),
    ],
)
def test_files_of_other_packages_are_refused(tmp_path, name, message):
    listing = "debian/var/lib/dpkg/info/nano.list"
    for path in (listing, "tree/usr/bin/slipway", f"files/{name}"):
        (tmp_path / path).parent.mkdir(parents=True)
        (tmp_path / path).write_text("/etc\n/etc/nanorc\n")
    with pytest.raises(SlipwayError, match=message):
        copy_site_files(tmp_path / "files", tmp_path / "tree", tmp_path / "debian")


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("files/DEBIAN/postinst", "cannot have files in /DEBIAN"),
        ("files/lib/systemd/system/a.service", "cannot have files in /lib"),
        ("debs/greeting.deb", "no Debian package for amd64"),
    ],
)
def test_unusable_additions_are_refused_before_the_build_begins(site, name, message):
    (site.parent / name).parent.mkdir(parents=True, exist_ok=True)
    (site.parent / name).write_text("text")
    with pytest.raises(SlipwayError, match=message):
        commands.build(argparse.Namespace(stack=str(site)))


def test_the_node_depends_on_the_sites_packages(site, tmp_path):
    check_site_additions(site.parent / "files", read_stack_source(site).debs)
    assert copy_site_debs(read_stack_source(site).debs, tmp_path) == ["site-greeting (>= 1:2.0)"]
    assert run(["dpkg-deb", "--field", tmp_path / "site-greeting_2.0_all.deb", "Package"]).stdout


def test_another_stack_displaces_nothing_and_shares_the_modules(tmp_path):
    default, other = StepCache(tmp_path / "steps"), StepCache(tmp_path / "steps", tmp_path / "own")
    node, modules = (BuildStep(name, {}, lambda *_: None) for name in ("node", "zfs-modules"))
    made = default.make(node, print)
    for number in range(4):
        other.make(BuildStep("node", {"number": str(number)}, node.make), print)
    assert [path for path in made.parent.iterdir() if path.is_dir()] == [made]
    assert default.make(modules, print) == other.find(modules)
