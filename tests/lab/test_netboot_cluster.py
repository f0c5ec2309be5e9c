"""The cluster of `./build.sh try --nodes 3 --netboot` appears in both web UIs."""

from __future__ import annotations

import pytest

from image.tryout.netboot_cluster import make_netboot_specs, make_node_address, run_netboot_cluster
from image.tryout.netboot_server import PASSWORD, SERVER_URL
from tests.cluster import cockpit
from tests.serve.browser import browsing

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


@pytest.mark.usefixtures("built_iso")
def test_three_blank_servers_become_a_cluster(folder):
    with run_netboot_cluster(3, "uefi", folder):
        with browsing(SERVER_URL, folder / "page") as page:
            page.log_in()
            for spec in make_netboot_specs(3, "uefi"):
                page.wait_for_state(spec.nics[0].mac, "ready")
            page.screenshot("ready")
        with cockpit.browsing(make_node_address(0), folder / "page") as dashboard:
            dashboard.sign_in(password=PASSWORD)
            dashboard.shows("title", "Cluster lab")
            dashboard.screenshot("cluster")
