"""What Slipway writes to the kernel's RBD client. A folder stands in for sysfs."""

import pytest

from agent.core.errors import SlipwayError
from agent.storage.model import Rbd
from agent.storage.volumes import krbd

SERVER = Rbd(monitors=("192.0.2.1", "2001:db8::1"), pool="guests", username="slipway")
KEY = "AQBzZWNyZXQ="


@pytest.fixture
def bus(tmp_path, monkeypatch):
    (tmp_path / "secret").write_text(KEY)
    monkeypatch.setattr(krbd.registry, "secret_path", lambda _: tmp_path / "secret")
    monkeypatch.setattr(krbd, "BUS", tmp_path)
    monkeypatch.setattr(krbd, "DEVICES", tmp_path)
    return tmp_path


def add_device(bus, number, image, snapshot="-"):
    folder = bus / f"devices/{number}"
    folder.mkdir(parents=True)
    for name, text in (("pool", "guests"), ("name", image), ("current_snap", snapshot)):
        (folder / name).write_text(f"{text}\n")
    (bus / f"rbd{number}").touch()


def test_an_image_is_mapped_once_and_unmapped(bus, monkeypatch):
    written = []

    def write(action, text):
        written.append((action, text))
        if action == "add":
            add_device(bus, 2, "container-web")

    monkeypatch.setattr(krbd, "_write", write)
    add_device(bus, 0, "container-web2")
    add_device(bus, 1, "container-web", "before")
    for _ in range(2):
        assert krbd.map_image("ceph", SERVER, "container-web") == bus / "rbd2"
    assert krbd.unmap_image("guests", "container-web")
    options = f"name=slipway,secret={KEY},ms_mode=prefer-crc"
    added = f"192.0.2.1:3300,[2001:db8::1]:3300 {options} guests container-web -"
    assert written == [("add", added), ("remove", "2")]


def test_an_error_does_not_show_the_key(bus):
    (bus / "add_single_major").mkdir()
    with pytest.raises(SlipwayError, match="cannot map the RBD image guests/web") as caught:
        krbd.map_image("ceph", SERVER, "web")
    assert KEY not in str(caught.value)
