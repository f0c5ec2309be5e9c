"""The geometry of the usage charts."""

import json

import pytest

from agent.core.process import run
from agent.monitoring.usage.model import RESOLUTIONS
from tests.places import TOP


def evaluate(expression, zone="UTC"):
    script = f"import * as scales from '{TOP}/agent/page/charts/scales.js';"
    script += f"console.log(JSON.stringify({expression}))"
    return json.loads(run(["node", "--input-type=module"], input=script, env={"TZ": zone}).stdout)


def test_an_axis_ends_at_a_round_value():
    values = "[[2, 1000], [37, 1000], [100, 1000], [1025, 1024], [600 * 1024, 1024]]"
    assert evaluate(f"{values}.map(x => scales.roundUp(...x))") == [2, 50, 100, 2048, 2**20]


def test_a_line_breaks_where_nothing_was_measured():
    points = [{"time": t, "x": x} for t, x in {60: 0, 120: 5, 180: None, 240: 5, 360: 10}.items()]
    history = json.dumps({"start": 0, "end": 360, "step": 60, "points": points})
    runs = evaluate(f"scales.listRuns({history}, point => point.x, 10)")
    assert runs == [[[0, 100], [20, 50]], [[60, 50]], [[100, 0]]]


@pytest.mark.parametrize("zone", ["UTC", "Asia/Kathmandu"])
def test_every_period_has_a_few_labels(zone):
    end = 20_000 * 86400
    histories = [
        {"start": end - x.seconds * x.points, "end": end, "step": x.seconds}
        for x in RESOLUTIONS.values()
    ]
    counts = evaluate(f"{json.dumps(histories)}.map(x => scales.listTicks(x).length)", zone)
    assert counts == [4, 4, 7, 6]
