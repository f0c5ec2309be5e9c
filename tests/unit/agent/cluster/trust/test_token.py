"""Join tokens: their text, what the members keep of them, and what lets a node in."""

from __future__ import annotations

import base64
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from agent.cluster.trust import token
from agent.cluster.trust.token import JoinToken, TokenRecord
from agent.core.errors import SlipwayError

NOW = 1_800_000_000
MADE = token.issue_token(["192.0.2.1:2226", "[2001:db8::1]:2226"], "ab" * 32, NOW + 60, "node2")


def test_a_token_is_one_word_and_comes_back() -> None:
    word = MADE.encode()
    assert not set(word) & set(" \n+/=")
    assert JoinToken.decode(f"  {word[:40]}\n{word[40:]}\n") == MADE


def test_the_secret_is_not_shown() -> None:
    assert MADE.secret not in repr(MADE)


@given(st.text() | st.binary().map(lambda data: base64.urlsafe_b64encode(data).decode()))
def test_any_other_text_is_refused(text: str) -> None:
    with pytest.raises(SlipwayError):
        JoinToken.decode(text)


JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner),
    max_leaves=5,
)


@given(st.sampled_from(["v", "s", "fp", "id", "k", "n", "e", "x"]), JSON)
def test_a_changed_field_gives_another_good_token_or_an_error(key: str, value: object) -> None:
    fields = json.loads(MADE.model_dump_json(by_alias=True)) | {key: value}
    text = base64.urlsafe_b64encode(json.dumps(fields).encode()).decode().rstrip("=")
    try:
        made = JoinToken.decode(text)
    except SlipwayError as error:
        assert MADE.secret not in str(error)
    else:
        assert JoinToken.decode(made.encode()) == made


def test_another_version_is_named() -> None:
    fields = json.loads(MADE.model_dump_json(by_alias=True)) | {"v": 2}
    with pytest.raises(SlipwayError, match="another version"):
        JoinToken.decode(base64.urlsafe_b64encode(json.dumps(fields).encode()).decode())


@pytest.mark.parametrize("replace", [False, True])
def test_a_record_comes_back_and_holds_no_secret(replace: bool) -> None:
    record = MADE.record(replace=replace)
    assert TokenRecord.parse(str(record)) == record
    assert MADE.secret not in str(record)


@given(st.text())
def test_a_damaged_record_is_refused(text: str) -> None:
    with pytest.raises(SlipwayError):
        TokenRecord.parse(text)


@pytest.mark.parametrize(
    ("secret", "node", "now", "accepted"),
    [
        (MADE.secret, "node2", NOW, True),
        ("x" * 43, "node2", NOW, False),
        (MADE.secret, "node3", NOW, False),
        (MADE.secret, "node2", NOW + 60, False),
    ],
    ids=["good", "other secret", "other node", "expired"],
)
def test_what_lets_a_node_in(secret: str, node: str, now: float, accepted: bool) -> None:
    assert token.is_secret_accepted(MADE.record(), secret, node, now) is accepted


def test_a_token_without_a_name_is_for_any_node() -> None:
    made = token.issue_token(["192.0.2.1:2226"], "ab" * 32, NOW + 60)
    assert token.is_secret_accepted(made.record(), made.secret, "node7", NOW)


def test_an_unknown_token_lets_nobody_in() -> None:
    assert not token.is_secret_accepted(None, MADE.secret, "node2", NOW)


def test_a_token_for_any_node_says_no_name() -> None:
    word = token.issue_token(["192.0.2.1:2226"], "ab" * 32, NOW).encode()
    assert json.loads(base64.urlsafe_b64decode(word + "==")).keys() == {*"vske", "fp", "id"}


@pytest.mark.parametrize(
    ("key", "good", "bad"),
    [
        ("s", [["a:1"], ["a:1"] * 32], [[], ["a:1"] * 33, ["a"], ["::1:1"]]),
        ("fp", ["0" * 64], ["0" * 63]),
        ("id", ["0" * 16], ["0" * 17]),
        ("k", ["-" * 43], ["-" * 42]),
        ("n", [None], ["A"]),
        ("e", [0, 10**12 - 1], [-1, 10**12]),
        ("x", [], [1]),
        # Each is a member, but together they are longer than any token.
        ("s", [], [["a" * 250 + ":1"] * 32]),
    ],
)
def test_what_a_token_may_say(key: str, good: list[object], bad: list[object]) -> None:
    def decode(value: object) -> JoinToken:
        fields = json.loads(MADE.model_dump_json(by_alias=True)) | {key: value}
        return JoinToken.decode(base64.urlsafe_b64encode(json.dumps(fields).encode()).decode())

    for value in good:
        assert json.loads(decode(value).model_dump_json(by_alias=True))[key] == value
    for value in bad:
        with pytest.raises(SlipwayError, match="not a join token\n.*slipway token create"):
            decode(value)


def test_members_of_every_version_read_its_keys() -> None:
    said = json.loads(base64.urlsafe_b64decode(MADE.encode() + "=="))
    assert said.keys() == {"v", "s", "fp", "id", "k", "n", "e"}
    assert str(MADE.record()).endswith(f":{NOW + 60}:node2:new")
