"""The OpenAPI document and the manual describe the registered routes."""

import re

from jsonschema import Draft202012Validator

from agent.api.openapi import build_document
from tests.unit.agent.api import route_table, samples


def test_openapi_describes_every_route(api):
    answer = api.get("/slipway/openapi.json")
    document = answer.body
    described = [each for methods in document["paths"].values() for each in methods.values()]
    assert len(described) == len(api.routes) and all(each["summary"] for each in described)
    for reference in set(re.findall(r'"\$ref":"#/components/(\w+)/(.*?)"', answer.response.text)):
        assert reference[1] in document["components"][reference[0]]


def test_openapi_has_the_names_that_clients_send():
    described = build_document(samples.ROUTES)["paths"]["/echo/{name}"]
    body = described["post"]["requestBody"]["content"]["application/json"]["schema"]
    Draft202012Validator.check_schema(body)
    names = ["count", "force-stop", "tags", "scsi0", "scsi1", "scsi2", "scsi3"]
    assert list(body["properties"]) == names and body["properties"]["scsi3"]["type"] == "integer"
    places = {each["name"]: each["in"] for each in described["get"]["parameters"]}
    assert places == {"name": "path", **dict.fromkeys(names, "query")}


def test_the_manual_has_the_current_route_table():
    hint = f"Run: ./build.sh run -- python3 -m {route_table.__name__}"
    assert route_table.PAGE.read_text().endswith(f"\n\n{route_table.render_table()}"), hint


def test_the_routes_that_the_manual_calls_unsupported_are(api):
    section = route_table.PAGE.read_text().partition("## Unsupported routes")[2].partition("##")[0]
    examples = re.findall(r"`(GET|POST|PUT|DELETE) (\S+)`", section)
    assert len(examples) > 5
    for method, path in examples:
        assert api.send(method, path.format(node="localhost", vmid=100)).status == 501, path
