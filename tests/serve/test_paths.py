"""The real server in folders whose names have spaces and other special characters."""

from __future__ import annotations

import pytest

from tests.serve.process import free_ports, make_site, serving, site_text, start


@pytest.mark.parametrize("name", ["my site", "a;b {c} #d 'e' \"f\" \\t Büro"])
def test_files_are_served_from_any_folder(tmp_path, client, name):
    (tmp_path / name).mkdir()
    with serving(tmp_path / name, file_bytes=10) as server:
        for url in (server.http, server.https):
            assert client.get(f"{url}/netboot/live/vmlinuz").content == bytes(10)


def test_a_dollar_sign_is_rejected_with_its_reason(tmp_path):
    folder = tmp_path / "$site"
    folder.mkdir()
    make_site(folder, site_text(*free_ports(2)))
    assert start(folder).wait(120) != 0
    assert 'nginx cannot use a path with "$"' in (folder / "server.log").read_text()
