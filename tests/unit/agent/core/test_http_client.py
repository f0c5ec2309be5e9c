"""What a wrong clock does to certificates."""

from __future__ import annotations

import ssl
from datetime import UTC, datetime
from pathlib import Path

import pytest

from agent.core.http_client import TransientHttpError, send_request
from agent.core.http_endpoint import HttpEndpoint
from tests.unit.installer.answers.servers import make_certificate, reply, serving


@pytest.mark.parametrize(
    ("years", "said"), [((2020, 2021), "has expired"), ((2090, 2091), "is not yet valid")]
)
def test_a_certificate_out_of_time_is_tried_again_and_names_the_clock(
    years: tuple[int, int], said: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The clock may be wrong, and be set in the next seconds."""
    begin, end = (f"{year}0101000000Z" for year in years)
    make_certificate(tmp_path / "key", valid=("-not_before", begin, "-not_after", end))
    trusting = ssl.create_default_context(cafile=f"{tmp_path}/key.crt")
    monkeypatch.setattr("requests.adapters._preloaded_ssl_context", trusting)
    with serving(reply(200, b""), certificate=tmp_path / "key") as server:
        with pytest.raises(TransientHttpError) as caught:
            send_request(HttpEndpoint(f"https://127.0.0.1:{server.port}/"), "GET", 100)
    today = f"{datetime.now(UTC):%Y-%m-%d}"
    assert f"certificate {said}, by this host's clock: {today}" in str(caught.value)
