"""Rewrites the table of features in docs/tested.md: python3 -m tests.results.table"""

import re
from collections import Counter, defaultdict
from fnmatch import fnmatch
from pathlib import Path

from tests.places import TOP
from tests.results.store import FAILED, PASSED, read_results

PAGE = TOP / "docs/tested.md"
ENVIRONMENTS = {"lab": "Emulated", "cluster": "Namespaces", "kernel": "Kernel", "": "Unit"}
# A module belongs to the first feature that has its name, without `test_`.
FEATURES = {
    "Build and packages": "build_* harness other_stack prepared variants wheel",
    "Installation": "adopt answer_* awkward bad_input console *install* media secrets slow_udev",
    "Netboot and BMCs": "netboot* bmc sushy_tools",
    "System disks and rescue": "btrfs_root layouts disk_replace encryption multipath rescue",
    "Forming a cluster": "*forming failures flood ipv6 kit_additions refused_joins",
    "Membership and quorum": "cluster key_change leaving outages partition qdevice readdress "
    "removal",
    "Shared configuration": "cluster_histories configuration definitions resident sections",
    "Networks and firewall": "baseline *network* features firewall ovs",
    "Storages": "*storage* full_pool lun_lock volume_contract",
    "Ceph": "*ceph*",
    "Mirrors (DRBD)": "drbd two_nodes",
    "Web UI": "*page* web_* certificate",
    "VMs and containers": "*guest* *container* *life* boot cloud_image devices firmware_state "
    "host_links identities nothing_is_lost one_node operations",
    "HA, migration and replication": "*fencing *migration ha_scores home_* jobs placement "
    "replication room transfers",
    "Backups": "*backup* disaster_recovery ha_replacement servers shared_repository",
    "Maintenance and upgrades": "upgrade* kernel_update maintenance planned_stop rollback shutdown",
    "REST API and accounts": "api* logins markers roles sign_in",
    "Alerts": "alerts mail",
    "Tutorial": "tutorial",
    "Soak test": "soak",
}


def classify(test):
    """Return a test's feature and environment."""
    path = Path(test.partition("::")[0])
    for feature, names in FEATURES.items():
        if any(fnmatch(path.stem, f"test_{name}") for name in names.split()):
            return feature, ENVIRONMENTS.get(path.parts[1], ENVIRONMENTS[""])
    raise LookupError(f"add {path} to a feature in {__file__}")


def format_cell(outcomes):
    failed = f", **{outcomes[FAILED]} failed**" if outcomes[FAILED] else ""
    return f"{outcomes[PASSED]} of {outcomes.total()}{failed}" if outcomes else ""


def render_page(text, results):
    """Return the page with a new table."""
    cells, columns = defaultdict(Counter), ENVIRONMENTS.values()
    for test, result in results.items():
        cells[classify(test)][result.outcome] += 1
    rows = [("Feature", *columns), ("---",) * (1 + len(columns))]
    rows += [(name, *(format_cell(cells[name, x]) for x in columns)) for name in FEATURES]
    table = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    return re.sub(r"(?m)^\| Feature \|(.+\n)+", table, text)


if __name__ == "__main__":
    PAGE.write_text(render_page(PAGE.read_text(), read_results(TOP)))
