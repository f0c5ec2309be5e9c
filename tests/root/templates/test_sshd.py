"""What Debian's sshd makes of its own configuration together with all of Slipway's files."""

import shutil
from pathlib import Path

import pytest

from agent.access.sign_in.plan import SSHD_CONF_PATH
from agent.core.process import run
from agent.core.template import TEMPLATES, render

FOLDER = "/etc/ssh/sshd_config.d"


@pytest.mark.parametrize("user", ["root", "anna"])
@pytest.mark.parametrize("root_password", [True, False])
def test_the_block_for_root_hides_no_later_setting(tmp_path, user, root_password):
    shutil.copytree(TEMPLATES / f"package{FOLDER}", tmp_path, dirs_exist_ok=True)
    own = render(f"node{FOLDER}/slipway.conf", root_password_login=root_password)
    (tmp_path / "slipway.conf").write_text(own)
    (tmp_path / Path(SSHD_CONF_PATH).name).write_text(render(f"agent{SSHD_CONF_PATH}"))
    debian = Path("/usr/share/openssh/sshd_config").read_text().replace(FOLDER, str(tmp_path))
    query = ["sshd", "-G", "-T", "-C", f"user={user}", "-f", "/dev/stdin"]
    found = dict(x.split(" ", 1) for x in run(query, input=debian).stdout.splitlines())
    assert found["permitrootlogin"] == ("yes" if root_password else "without-password")
    assert found["passwordauthentication"] == "no"
    assert found["kbdinteractiveauthentication"] == found["usepam"] == "yes"
    # The PAM profiles ask for a code by this name.
    assert found["pamservicename"] == "sshd"
    assert ("slipway" in found["authorizedkeysfile"]) == (user == "root")
