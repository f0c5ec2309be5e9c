"""Measures the REST API of three nodes in namespaces, with 100 and 1,000 VMs: ./build.sh bench api

Twenty clients on the second node each send one request after another to the first node, over TLS
and with a token. The static file is a copy of the answer, which a route that the benchmark adds to
the same server reads for each request. The VMs are defined in libvirt and have disks, but are off.

At the end, the third node's cables are cut while the clients run, and a change is announced every
few seconds, so that requests must wait for a new inventory.
"""

from __future__ import annotations

import json
import shutil
import statistics
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass
from pathlib import Path

from agent.monitoring.inventory.runtime import FOLDER
from image.tryout.wait import wait_until
from tests.bench.guests import SIZES, add_guests, locate, wait_until_idle
from tests.cluster.laboratory import Laboratory, laboratory
from tests.cluster.members import Members, read_json, three_hosts

CLIENTS, SECONDS = 20, 15
DEAD_SECONDS, CHANGE_SECONDS, IDLE_SECONDS = 40, 5, 10
RATIO_GOAL, TIMEOUT_GOAL = 5, 5
RESOURCES, STATIC = "/cluster/resources", "/bench/static"
IMAGES = Path("/var/lib/libvirt/images")
STATIC_FILE = Path("/var/tmp/static.json")
STATIC_ROUTE = f'''
from pathlib import Path
from agent.api.parameters import Parameters
from agent.api.routing import route

@route("GET", "{STATIC}")
async def read_file(_params: Parameters) -> bytes:
    """Return a file."""
    return Path("{STATIC_FILE}").read_bytes()
'''


@dataclass(frozen=True)
class Api:
    members: Members
    token: str

    def get(self, path: str) -> bytes:
        """Return the data of an answer; nothing if the request fails."""
        url = f"https://{self.members[0].addresses[0]}:8006/api2/json{path}"
        argv = ["curl", "--silent", "--fail", "--insecure", "--header", "@-", url]
        header = f"Authorization: PVEAPIToken={self.token}"
        body = self.members[1].run(argv, input=header, check=False).stdout
        return body.removeprefix('{"data":').removesuffix("}").encode()

    def count_guests(self) -> Counter[str]:
        return Counter(row["status"] for row in json.loads(self.get(f"{RESOURCES}?type=vm")))

    def time_requests(self, path: str, seconds: float, clients: int = CLIENTS) -> list[float]:
        settings = {"host": self.members[0].addresses[0], "path": path, "token": self.token}
        text = json.dumps(settings | {"seconds": seconds, "clients": clients})
        argv = ["python3", "-I", "/root/api_clients.py"]
        return list(json.loads(self.members[1].run(argv, input=text, timeout=300).stdout))

    def announce_change(self) -> None:
        self.members[0].run(["sh", "-c", f"echo {time.monotonic()} > {FOLDER}/changed"])

    def read_cpu_seconds(self) -> float:
        node = self.members[0]
        path = node.cgroups / node.name / "system.slice/slipway-rest.service/cpu.stat"
        return int(path.read_text().split()[1]) / 1e6


def enable_api(members: Members) -> Api:
    first = members[0]
    (first.root / "usr/lib/slipway/agent/api/bench_routes.py").write_text(STATIC_ROUTE)
    shutil.copy(Path(__file__).with_name("api_clients.py"), members[1].root / "root")
    first.run(["slipway", "api", "enable"])
    made = read_json(first, "api", "token", "create", "bench", "--user", "root")
    api = Api(members, f"{made['id']}={made['secret']}")
    wait_until(lambda: api.get("/version") or None, 120, "the API to start", where=first.name)
    return api


def add_disks(members: Members, numbers: range) -> None:
    for index, node in enumerate(members):
        node.run(["qemu-img", "create", "-f", "qcow2", "-o", "cluster_size=4k", "/root/disk", "1G"])
        for number in numbers[index :: len(members)]:
            shutil.copy(node.root / "root/disk", locate(node, IMAGES / f"vm{number}.qcow2"))


def measure(api: Api, size: int) -> dict[str, float]:
    figures = {"first answer, which numbers the guests, s": api.time_requests(RESOURCES, 0, 1)[0]}
    wait_until_idle(api.members)
    api.announce_change()
    figures["first answer after a change, s"] = api.time_requests(RESOURCES, 0, 1)[0]
    assert api.count_guests() == {"stopped": size}, api.count_guests()
    figures["answer, kB"] = (
        locate(api.members[0], STATIC_FILE).write_bytes(api.get(RESOURCES)) / 1e3
    )
    for name, path in ((RESOURCES, RESOURCES), ("static file", STATIC)):
        times = api.time_requests(path, SECONDS)
        figures[f"{name}: median, ms"] = statistics.median(times) * 1000
        figures[f"{name}: 99th percentile, ms"] = statistics.quantiles(times, n=100)[-1] * 1000
        # The static file must not compete with the last collection.
        time.sleep(TIMEOUT_GOAL)
    for figure in ("median", "99th percentile"):
        ratio = figures[f"{RESOURCES}: {figure}, ms"] / figures[f"static file: {figure}, ms"]
        figures[f"ratio to the static file: {figure} (goal {RATIO_GOAL})"] = ratio
    return figures


def measure_idle_share(api: Api) -> float:
    before = api.read_cpu_seconds()
    time.sleep(IDLE_SECONDS)
    return (api.read_cpu_seconds() - before) / IDLE_SECONDS


def measure_with_dead_node(lab: Laboratory, api: Api) -> list[float]:
    with ThreadPoolExecutor() as pool:
        clients = pool.submit(api.time_requests, RESOURCES, DEAD_SECONDS)
        wait([clients], CHANGE_SECONDS)
        lab.switch.cut(api.members[2].number, connected=False)
        api.members[2].power_off()
        while not clients.done():
            api.announce_change()
            wait([clients], CHANGE_SECONDS)
    return clients.result()


def main() -> None:
    with laboratory("benchapi") as lab:
        api, columns = enable_api(three_hosts(lab)), []
        for before, size in zip((0, *SIZES), SIZES):
            add_disks(api.members, range(before, size))
            add_guests(api.members, range(before, size))
            wait_until_idle(api.members)
            columns.append(measure(api, size))
        print(f"{'guests':56}{SIZES[0]:9}{SIZES[1]:9}  growth (goal {SIZES[1] // SIZES[0]})")
        for name, small in columns[0].items():
            large = columns[1][name]
            print(f"{name:56}{small:9.2f}{large:9.2f}{large / small:8.1f}", flush=True)
        print(f"idle API: {measure_idle_share(api):.2%} of a CPU")
        times = measure_with_dead_node(lab, api)
        print(f"while a node dies: the slowest of {len(times)} answers took {max(times):.2f} s")
        print(f"  (goal {TIMEOUT_GOAL} s); guests by status: {dict(api.count_guests())}")


if __name__ == "__main__":
    main()
