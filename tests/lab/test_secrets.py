"""What the answer file keeps secret is nowhere to be read on a node that is ready."""

from __future__ import annotations

from pathlib import Path

import pytest

from image.tryout.answers import FQDN, PASSWORD
from tests.lab.conftest import PASSWORD_FRAGMENT, RunningNode

pytestmark = pytest.mark.lab

# Prints the files that hold the line on standard input: on disk and in memory file systems, not the
# kernel's own views, and only what is newer than the node's image, which is the same for all.
SEARCH = r"""
find / \( -path /proc -o -path /sys -o -path /dev \) -prune \
    -o -type f -newer /var/lib/dpkg/status -print0 >/run/newer
xargs --null --arg-file=/run/newer --max-chars=2000000 --exit \
    grep --files-with-matches --fixed-strings --text --file=-
"""
SEARCH_LIMIT = 600


def files_with(node: RunningNode, text: str) -> list[str]:
    """The node's files that hold the text, which is handed over without being an argument."""
    # Some vanish while it searches, which is an error of grep.
    found = node.ssh.run(["sh", "-c", SEARCH], check=False, input=f"{text}\n", limit=SEARCH_LIMIT)
    return found.stdout.splitlines()


# Prints "same" when the line on standard input is the password of root.
CHECK_PASSWORD = """
my $password = <STDIN>; chomp $password;
open my $file, '<', '/etc/shadow'; my ($hash) = map { (split /:/)[1] } grep { /^root:/ } <$file>;
print crypt($password, $hash) eq $hash ? 'same' : 'different';
"""


def test_the_password_came_through_intact(node: RunningNode) -> None:
    for line, expected in ((PASSWORD, "same"), (PASSWORD[:-1], "different")):
        result = node.ssh.run(["perl", "-e", CHECK_PASSWORD], input=f"{line}\n")
        assert result.stdout == expected


def test_no_file_holds_the_password(node: RunningNode) -> None:
    assert "/etc/hosts" in files_with(node, FQDN)
    assert files_with(node, PASSWORD_FRAGMENT) == []


def test_the_journal_does_not_hold_the_password(node: RunningNode) -> None:
    """Its files are compressed, so a search through files would miss it."""
    journal = node.ssh.output("journalctl", "--all", "--output", "export", "--no-pager")
    assert FQDN.partition(".")[0] in journal
    assert PASSWORD_FRAGMENT not in journal


def test_what_consoles_showed_does_not_hold_the_password(node: RunningNode) -> None:
    logs = [path for path in Path(node.logs).rglob("*.log") if path.stat().st_size]
    assert any("slipway-installer" in path.read_text(errors="replace") for path in logs)
    assert [x for x in logs if PASSWORD_FRAGMENT in x.read_text(errors="replace")] == []
