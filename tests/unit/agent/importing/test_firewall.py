"""A guest's firewall file of Proxmox VE."""

from hypothesis import given, settings
from hypothesis import strategies as st

from agent.importing.model import ForeignVm, Nic, SourceError
from agent.importing.proxmox_firewall import translate_firewall
from agent.network.firewall.model import AddressSet, FirewallConfig, Rule, SecurityGroup

CLUSTER = FirewallConfig(group={"web": SecurityGroup()}, address_set={"admins": AddressSet()})
FILE = """[OPTIONS]
enable: 1
policy_out: REJECT
ipfilter: 1
log_level_in: nolog

[ALIASES]
Office 192.0.2.7/24 # with host bits

[IPSET friends] # they may log in
guest/office
198.51.100.1 # Ann

[IPSET most]
10.0.0.0/8
!10.0.0.1

[RULES]
IN SSH(ACCEPT) -i net2 -source +guest/friends -log info # the # stays
|OUT ACCEPT -dest office,203.0.113.1-203.0.113.2 -p udp -dport 53,5000:5010 -log nolog
GROUP Web -i net2
IN ACCEPT -source +dc/admins
GROUP missing
IN ACCEPT -source +most
IN Amanda(ACCEPT)
IN DROP -source dc/enemy
"""


def translate(text, *, is_filtered=True):
    guest = ForeignVm(nics=[Nic(name="net2", network="vmbr0", is_filtered=is_filtered)])
    return translate_firewall(text.encode(), guest, {"net2": "net0"}, CLUSTER), guest


def test_the_rules_keep_their_meaning():
    entry, _ = translate(FILE)
    assert (entry.enabled, entry.policy_in, entry.policy_out) == (True, "drop", "drop")
    assert entry.address_set == {"friends": AddressSet(addresses=("192.0.2.0/24", "198.51.100.1"))}
    ssh = {"protocol": "tcp", "ports": ["22"], "source": ["@friends"], "comment": "the # stays"}
    places = ["192.0.2.0/24", "203.0.113.1/32", "203.0.113.2/32"]
    out = {"protocol": "udp", "ports": ["53", "5000-5010"], "destination": places}
    assert entry.rule[:4] == (
        Rule(action="accept", interface="net0", log=True, **ssh),
        Rule(action="accept", direction="out", enabled=False, **out),
        Rule(group="web", interface="net0"),
        Rule(action="accept", source=["@admins"]),
    )
    FirewallConfig(group=CLUSTER.group, address_set=CLUSTER.address_set, guest={"web": entry})


def test_what_cannot_be_translated_is_named_and_opens_nothing():
    entry, guest = translate(FILE)
    assert [each.model_copy(update={"comment": ""}) for each in entry.rule[4:]] == [
        Rule(action="drop")
    ]
    rules = (f"firewall rule {number}" for number in (5, 6, 7))
    assert guest.left_out == [*rules, "firewall.ipfilter", "the firewall's IP set most"]
    assert ["rule 8" in each for each in guest.warnings] == [True]


def test_a_firewall_that_was_not_in_force_is_disabled():
    assert not translate(FILE, is_filtered=False)[0].enabled
    assert not translate(FILE.replace("enable: 1", ""))[0].enabled


@settings(max_examples=100, derandomize=True, deadline=None)
@given(st.integers(0, len(FILE.split(" ")) - 1), st.text("a1 \n[]|+-/:,(#\0", max_size=6))
def test_a_changed_word_gives_a_valid_firewall_or_a_clear_error(index, word):
    words = FILE.split(" ")
    words[index] = word
    try:
        entry, _ = translate(" ".join(words))
    except SourceError:
        return
    FirewallConfig(group=CLUSTER.group, address_set=CLUSTER.address_set, guest={"web": entry})
