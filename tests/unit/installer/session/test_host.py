"""What a person saves to a stick of theirs."""

from __future__ import annotations

from installer.session.host import write_with_backup


def test_another_answer_on_the_stick_stays(tmp_path):
    answer = tmp_path / "answer.toml"
    for text in (b"of the first site", b"of the second", b"of the second", b"of the third"):
        write_with_backup(answer, text)
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == {
        "answer-1.toml": b"of the first site",
        "answer-2.toml": b"of the second",
        "answer.toml": b"of the third",
    }
