"""Requests are routed, decoded and validated, and errors have the protocol's form."""

import hashlib
import json

import pytest

from agent import __version__
from agent.api.errors import ApiError
from agent.api.properties import format_properties, parse_flag_property, parse_properties
from agent.core.caller import Caller, Role
from tests.unit.agent.api import samples

JSON = {"content-type": "application/json; charset=utf-8"}


@pytest.fixture(autouse=True)
def sample_routes(api):
    api.routes.extend(samples.ROUTES)


@pytest.mark.parametrize("path", ["/version", "/version/", "//version", "/nodes/localhost/version"])
def test_the_version_has_the_protocols_and_slipways(api, path):
    data = api.get(path).data
    assert (data["version"], data["release"], data["slipway"]) == ("9.0.0", "9.0", __version__)


def test_an_unknown_node_has_no_version(api):
    assert "is not a member" in api.get("/nodes/elsewhere/version").message


def test_an_unknown_route_or_method_is_not_implemented(api):
    assert api.get("/cluster/sdn").body == {
        "data": None,
        "message": "Method 'GET /cluster/sdn' not implemented",
    }
    assert api.put("/version").status == api.send("PATCH", "/echo").status == 501


def test_a_word_of_a_path_precedes_a_parameter(api):
    assert api.get("/echo/caller").data[:2] == ["alice", "127.0.0.1"]
    assert api.get("/echo/local:iso%2Fa/b").data == {"name": "local:iso/a/b"}


def test_forms_and_json_give_the_same_parameters(api):
    expected = {"name": "7", "count": 2, "force_stop": True, "tags": ["a", "b"], "scsi": {"3": 8}}
    form = {"name": 7, "force-stop": "True", "tags": ["a", "b"], "scsi3": 8}
    assert api.post("/echo/7?count=2", form).data == expected
    body = {**form, "count": 2, "force-stop": True, "tags": "a;b", "unset": None}
    assert api.send("POST", "/echo", json=body).data == expected
    assert api.send("POST", "/echo", content="null", headers=JSON).data == {}


@pytest.mark.parametrize(
    "name, value",
    [
        ("hookscript", "hunter2"),
        ("force_stop", "1"),
        ("force-stop", "hunter2"),
        ("count", "hunter2"),
        ("count", ["1", "2"]),
        ("scsi", "1"),
        ("scsi4", "1"),
        ("scsi01", "1"),
        ("scsi0", "hunter2"),
        ("name", "hunter2"),
    ],
)
def test_a_bad_parameter_is_named_but_not_quoted(api, name, value):
    answer = api.post("/echo/a", {name: value})
    assert (answer.status, list(answer.errors)) == (400, [name])
    assert name in answer.reason and "hunter2" not in answer.response.text


@pytest.mark.parametrize(
    "status, headers, content",
    [
        (413, {}, "name=" + "a" * 2**19),
        (415, {"content-type": "text/xml"}, "<a/>"),
        (400, {}, "name=%ff"),
        (400, {}, "name=a%00"),
        (400, {}, "a%0Ab=1"),
        (400, {}, "a=1&" * 2000),
        (400, JSON, "{"),
        (400, JSON, "[1]"),
        (400, JSON, '{"count": NaN}'),
        (400, JSON, '{"name": "\\ud800"}'),
        (400, JSON, '{"name": {"a": 1}}'),
        (400, JSON, '{"tags": ' + "[" * 20 + "]" * 20 + "}"),
        (400, JSON, "[" * 200_000),
        (400, JSON, json.dumps({"tags": ["a"] * 2000})),
    ],
    ids=lambda value: str(value)[:20],
)
def test_a_bad_body_is_refused(api, status, headers, content):
    assert api.send("POST", "/echo", content=content, headers=headers).status == status


def test_a_body_without_a_length_is_limited_too(api):
    async def endless():
        while True:
            yield b"a" * 2**16

    assert api.send("POST", "/echo", content=endless()).status == 413


def test_an_upload_reaches_its_route_undecoded(api):
    content = bytes(2**20)
    expected = [len(content), hashlib.sha256(content).hexdigest()]
    assert api.send("POST", "/digest", content=content).data == expected


@pytest.mark.parametrize(
    "name, status, reason",
    [
        ("forbidden", 403, "not yours"),
        ("failed", 500, "the disk is full (/srv). Free space."),
        ("caf\u00e9\r\nSet-Cookie: a", 500, "caf? Set-Cookie: a"),
        ("bug", 500, "unexpected error: KeyError. See"),
    ],
)
def test_an_error_is_one_line_of_ascii_in_the_reason(api, name, status, reason):
    answer = api.get("/fail", name=name)
    assert (answer.status, answer.reason[: len(reason)]) == (status, reason)
    assert "hunter2" not in answer.response.text


def test_the_caller_is_checked_before_the_parameters(api):
    assert api.as_caller(None).post("/echo", bad=1).status == 401
    assert api.as_caller(Caller("eve", Role.ANYONE)).post("/echo", bad=1).status == 403


def test_property_strings_keep_their_order():
    properties = parse_properties("scsi0", "ssd=On, local:8,serial=a=b,", implied="file")
    assert properties == {"ssd": "On", "file": "local:8", "serial": "a=b"}
    assert parse_flag_property("scsi0", properties, "ssd", False)
    changed = {**properties, "ssd": False, "cache": None}
    assert format_properties(changed, implied="file") == "local:8,ssd=0,serial=a=b"


@pytest.mark.parametrize("text", ["a", "=1", "tag=1,tag=2", "trunks=1", "link_down=maybe"])
def test_a_bad_property_string_names_its_parameter(text):
    with pytest.raises(ApiError) as caught:
        properties = parse_properties("net0", text, allowed=("tag", "link_down"))
        parse_flag_property("net0", properties, "link_down", False)
    assert list(caught.value.errors) == ["net0"]
