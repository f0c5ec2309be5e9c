"""Git ignores the files with secrets that the manual tells users to create in a checkout."""

from __future__ import annotations

import shutil

from agent.core.process import run
from tests.places import TOP

SECRETS = ("answer.toml", "site.toml", "site.state/tls.key", "kit/node1.toml")
EXAMPLES = ("examples/answer.toml", "examples/site.toml")


def test_secrets_are_ignored_and_examples_are_not(tmp_path):
    run(["git", "init", "--quiet", tmp_path])
    shutil.copy(TOP / ".gitignore", tmp_path)
    ignored = run(["git", "check-ignore", *SECRETS, *EXAMPLES], cwd=tmp_path, check=False).stdout
    assert tuple(ignored.split()) == SECRETS
