"""How often one source may ask."""

from __future__ import annotations

from agent.core.rate_limit import MAXIMUM_SOURCES, RateLimit, rate_limit_key

BURST = 20


class Clock:
    now = 0.0

    def __call__(self) -> float:
        return self.now


def test_a_burst_and_then_one_each_second() -> None:
    clock = Clock()
    limit = RateLimit(BURST, 1, clock)
    assert [limit.wait("192.0.2.1") for _ in range(BURST)] == [0.0] * BURST
    assert limit.wait("192.0.2.1") == 1.0
    clock.now += 1.0
    assert limit.wait("192.0.2.1") == 0.0
    assert limit.wait("192.0.2.1") > 0.0


def test_a_slow_rate_and_a_reset() -> None:
    clock = Clock()
    limit = RateLimit(2, 1 / 64, clock)
    assert [limit.wait("192.0.2.1") for _ in range(3)] == [0, 0, 64]
    clock.now += 64
    assert [limit.wait("192.0.2.1") for _ in range(2)] == [0, 64]
    limit.reset("192.0.2.1")
    assert limit.wait("192.0.2.1") == 0


def test_sources_do_not_hinder_each_other() -> None:
    limit = RateLimit(BURST, 1, Clock())
    limit.charge("192.0.2.1", 100)
    assert limit.wait("192.0.2.1") > 0.0
    assert limit.wait("192.0.2.2") == 0.0


def test_what_was_refused_costs_more_and_is_forgiven() -> None:
    clock = Clock()
    limit = RateLimit(BURST, 1, clock)
    limit.charge("192.0.2.1", 1000)
    clock.now += 2 * BURST + 1
    assert limit.wait("192.0.2.1") == 0.0


def test_memory_is_bounded_however_many_ask() -> None:
    limit = RateLimit(BURST, 1, Clock())
    for number in range(3 * MAXIMUM_SOURCES):
        limit.wait(f"2001:db8:{number >> 16:x}:{number & 0xFFFF:x}::1")
    assert len(limit) == MAXIMUM_SOURCES


def test_a_host_is_its_ipv4_address_or_its_ipv6_network() -> None:
    assert rate_limit_key("::ffff:192.0.2.1") == rate_limit_key("192.0.2.1")
    assert rate_limit_key("2001:db8::1") == rate_limit_key("2001:db8::ffff")
    assert rate_limit_key("2001:db8::1") != rate_limit_key("2001:db8:0:1::1")
    assert rate_limit_key("fe80::1%eth0") == rate_limit_key("fe80::2%eth1")


def test_who_was_silent_longest_is_forgotten_first() -> None:
    limit = RateLimit(BURST, 1, Clock())
    for number in range(MAXIMUM_SOURCES):
        limit.wait(f"2001:db8:{number:x}::1")
    limit.charge("192.0.2.1", 100)
    assert limit.wait("192.0.2.1") > 0.0


def test_an_ipv6_network_is_one_source_as_a_whole() -> None:
    assert rate_limit_key("2001:db8::1") == rate_limit_key("2001:db8::ffff:0:0:1")
