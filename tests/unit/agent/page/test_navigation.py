"""The search finds what users type, and messages lead to forms instead of commands."""

from __future__ import annotations

import json
import re

import pytest

from agent.core.process import run
from tests.places import TOP

PAGE = TOP / "agent/page"
SITE = f"""
import {{ overview }} from "{PAGE}/core/cluster.js";
import {{ capitalize, splitMessage }} from "{PAGE}/core/hints.js";
import {{ PLACES }} from "{PAGE}/core/places.js";
import {{ queryRights, rights }} from "{PAGE}/core/rights.js";
import {{ findHits }} from "{PAGE}/frame/search.js";
globalThis.setTimeout = () => {{}};
const guests = ["web", "web2", "db"].map(name => (
    {{ kind: "machine", name, state: "stopped", addresses: name === "db" ? ["192.0.2.7"] : [] }}));
overview().value = {{
    node: "node1", alone: true, cluster: {{ parts: {{}} }},
    nodes: {{ node1: {{ error: "", parts: {{ guests: {{ value: {{ guests }} }} }} }} }},
}};
queryRights().value = {{ ...rights(), role: process.env.ROLE }};
"""


def evaluate(expression, role="administrator"):
    script = f"{SITE}console.log(JSON.stringify({expression}));"
    return json.loads(run(["node", "--input-type=module"], input=script, env={"ROLE": role}).stdout)


def find_first(texts, role="administrator"):
    return evaluate(f"{json.dumps(texts)}.map(text => findHits(text)[0]?.title ?? null)", role)


def test_the_first_hit_is_the_one_that_a_user_means():
    wanted = {
        "web": "web",
        "192.0.2.7": "db",
        "node1": "node1",
        "start web": "Start web",
        "WEB2 console": "Console of web2",
        "backup db": "Back up db",
        "nfs": "Add a storage",
        "smtp": "Notifications",
        "zzz": None,
    }
    assert find_first([*wanted]) == [*wanted.values()]


def test_the_search_offers_only_what_the_user_may_do():
    assert find_first(["web", "start web", "nfs"], "viewer") == ["web", None, None]


def test_the_button_of_every_place_exists():
    sources = "".join(x.read_text() for x in PAGE.rglob("*.js") if x.name != "places.js")
    buttons = evaluate("PLACES.map(place => place.button).filter(Boolean)")
    assert buttons and set(buttons) <= set(re.findall(r'Button\("([\w-]+)"', sources))


@pytest.mark.parametrize(
    ("hint", "wanted"),
    [
        ("Run: slipway ha enable", ["Failed\nUse ", "Enable HA"]),
        ("Run `slipway vm set db --cores 2`.", ["Failed\nUse ", "the hardware tab of db", "."]),
        ("Run: slipway cluster forget node4. Or", ["Failed\nUse ", "Removed nodes", ". Or"]),
        ("Choose another with --bridge.", ["Failed\nChoose another with “Network”."]),
        (
            "Give a password, or first run: slipway backup key CERTIFICATE",
            [
                "Failed\nGive a password, or first run ",
                {"command": "slipway backup key CERTIFICATE"},
            ],
        ),
        ("Wait. Or add --force.", ["Failed\nWait."]),
    ],
)
def test_a_hint_names_a_form_or_a_field_and_no_option(hint, wanted):
    pieces = f"splitMessage('Failed', {json.dumps(hint)}, [{{ name: 'bridge', label: 'Network' }}])"
    assert evaluate(f"{pieces}.map(piece => piece.title ?? piece)") == wanted


def test_a_name_keeps_its_case():
    texts = ["web is locked", "ui-vm: gone", "the disk is full"]
    assert evaluate(f"{texts}.map(capitalize)") == [*texts[:2], "The disk is full"]
