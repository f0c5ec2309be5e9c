"""Rate limiting with one token bucket per source, in bounded memory."""

from __future__ import annotations

import ipaddress
import time
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass

# A source is an IPv4 address or an IPv6 network of this size, as one host can have all of it.
IPV6_PREFIX = 64
MAXIMUM_SOURCES = 4096


@dataclass
class _Bucket:
    level: float
    at: float


class RateLimit:
    """Token buckets by source. The least recently used one is evicted first."""

    def __init__(
        self, burst: float, per_second: float, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._burst, self._per_second, self._clock = burst, per_second, clock
        self._buckets: OrderedDict[str, _Bucket] = OrderedDict()

    def wait(self, host: str, cost: float = 1.0) -> float:
        """Count a request and return 0, or return the seconds until the source may send one."""
        bucket = self._bucket(rate_limit_key(host))
        if bucket.level < cost:
            return (cost - bucket.level) / self._per_second
        bucket.level -= cost
        return 0.0

    def charge(self, host: str, cost: float) -> None:
        """Charge a source an additional cost, which may make its balance negative."""
        bucket = self._bucket(rate_limit_key(host))
        bucket.level = max(bucket.level - cost, -self._burst)

    def reset(self, host: str) -> None:
        """Forget a source's requests."""
        self._buckets.pop(rate_limit_key(host), None)

    def __len__(self) -> int:
        return len(self._buckets)

    def _bucket(self, name: str) -> _Bucket:
        now = self._clock()
        bucket = self._buckets.pop(name, None) or _Bucket(self._burst, now)
        bucket.level = min(self._burst, bucket.level + (now - bucket.at) * self._per_second)
        bucket.at = now
        self._buckets[name] = bucket
        if len(self._buckets) > MAXIMUM_SOURCES:
            self._buckets.popitem(last=False)
        return bucket


def rate_limit_key(host: str) -> str:
    """Return the unit of rate limiting for a host: its IPv4 address or its IPv6 network."""
    try:
        address = ipaddress.ip_address(host.partition("%")[0])
    except ValueError:
        return host
    if isinstance(address, ipaddress.IPv6Address):
        if address.ipv4_mapped:
            return str(address.ipv4_mapped)
        return str(ipaddress.ip_network((address, IPV6_PREFIX), strict=False))
    return str(address)
