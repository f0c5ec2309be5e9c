"""Only a rule that accepts incoming traffic brings a guest's dropping policy into force."""

import pytest

from agent.configuration.document import format_document
from agent.configuration.parsing import ConfigurationFile
from agent.configuration.values import dump_value, parse_value
from agent.network.firewall import plan
from agent.network.firewall.model import FirewallConfig, Rule
from agent.network.firewall.rules import list_guest_rules
from agent.network.firewall.section import SECTION

NO_MAIL = Rule(action="drop", direction="out", protocol="tcp", ports=("25",))
SSH = Rule(action="accept", protocol="tcp", ports=("22",))
EMPTY = FirewallConfig(enabled=True)
FILE = '[firewall.guest.web]\nrule = [{ action = "drop", direction = "out" }]\n'


def add(config, rule, level="guest", name="web"):
    """The result has passed through the stored form."""
    changed = plan.insert_rule(config, level, name, rule, None)
    return parse_value(SECTION, dump_value(SECTION, changed))


def read_policy(config):
    return list_guest_rules(config, config.guest["web"], "net0")[-2].action


def export(config):
    return format_document({"firewall": SECTION.spell_out(config, dump_value(SECTION, config))})


def apply(text, current):
    return ConfigurationFile("a.toml", text).parse({"firewall": SECTION}, lambda _: current)[
        SECTION
    ]


@pytest.mark.parametrize(
    "rule",
    [
        NO_MAIL,
        Rule(action="accept", direction="out"),
        Rule(action="drop", source=("192.0.2.9",)),
        SSH.model_copy(update={"enabled": False}),
    ],
)
def test_other_rules_leave_incoming_traffic_alone(rule):
    config = add(EMPTY, rule)
    assert read_policy(config) == "accept"
    assert read_policy(add(config, SSH)) == "drop"


def test_removing_the_last_accepting_rule_opens_nothing():
    assert read_policy(plan.remove_rule(add(EMPTY, SSH), "guest", "web", 1)) == "drop"


def test_a_rule_of_its_group_counts_also_when_it_is_added_later():
    config = add(add(EMPTY, NO_MAIL, "group", "base"), Rule(group="base"))
    assert read_policy(config) == "accept"
    assert read_policy(add(config, SSH, "group", "base")) == "drop"


@pytest.mark.parametrize(("policy", "rule"), [("drop", NO_MAIL), ("accept", SSH)])
def test_a_chosen_policy_counts(policy, rule):
    config, values = add(EMPTY, NO_MAIL), {"policy_in": policy}
    digest = plan.digest_entry(config, "guest", "web")
    for chosen in (
        plan.update(config, "guest", "web", values),
        plan.replace_entry(config, "guest", "web", values, digest),
        apply(f'{FILE}policy-in = "{policy}"', config),
    ):
        assert read_policy(add(chosen, rule)) == policy


def test_a_guest_that_an_earlier_release_filtered_stays_closed():
    stored = {"enabled": True, "guest": {"web": {"rule": [{"action": "drop", "direction": "out"}]}}}
    config = parse_value(SECTION, stored)
    exported = export(config)
    for later in (config, add(config, NO_MAIL), apply(FILE, config), apply(exported, EMPTY)):
        assert read_policy(later) == "drop"


def test_a_file_has_the_same_default_and_an_export_keeps_it():
    config = apply(FILE, EMPTY)
    assert read_policy(config) == "accept" and read_policy(add(config, SSH)) == "drop"
    exported = export(config)
    assert apply(exported, EMPTY) == config
