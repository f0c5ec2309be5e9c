"""Large site files: their size limit, and work that does not grow with the number of tables."""

from __future__ import annotations

import random
import sqlite3
from pathlib import Path

import pytest

from image.serve import boot, match, site_check
from image.serve.facts import MachineFacts
from image.serve.load_site import SiteError, load_site
from image.serve.site import Machine, Match
from tests.bench.serve.site_size import site_with_tables
from tests.serve.simulated import mac_of


def load(folder, count):
    (folder / "site.toml").write_text(site_with_tables(count))
    return load_site(folder / "site.toml")


def test_an_endless_file_is_rejected_before_it_is_read():
    with pytest.raises(SiteError, match="larger than 8 MiB"):
        load_site(Path("/dev/zero"))


def test_a_boot_request_compares_few_of_ten_thousand_tables(tmp_path, monkeypatch):
    site = load(tmp_path, 10_000).site
    assert (tmp_path / "site.toml").stat().st_size > 1 << 20
    compared, holds = [], match.evaluate_match
    monkeypatch.setattr(match, "evaluate_match", lambda *given: compared.append(1) or holds(*given))
    for facts, name, approved in [
        (MachineFacts((mac_of(9999),), "X"), "server9999", True),
        (MachineFacts((mac_of(0),), "S9998"), "server9998", True),
        (MachineFacts((mac_of(0),), "X"), None, False),
        (MachineFacts((mac_of(0),)), None, None),
    ]:
        matched = match.find_matching_site_entries(site, facts)
        assert (matched.machine and matched.machine.name) == name
        assert boot.is_approved_by_site(site, matched, facts) is approved
    assert len(compared) < 20


def test_the_database_work_of_validate_is_linear(tmp_path, monkeypatch):
    steps, connect = [], sqlite3.connect

    def connect_counting(name):
        db = connect(name)
        db.set_progress_handler(lambda: steps.append(1), 1)
        return db

    monkeypatch.setattr(sqlite3, "connect", connect_counting)
    counts = []
    for count in (20, 40, 60):
        steps.clear()
        assert site_check.find_site_problems(load(tmp_path, count)) == ()
        counts.append(len(steps))
    assert counts[2] - counts[1] <= 1.02 * (counts[1] - counts[0])


def test_the_index_finds_what_a_scan_of_all_tables_finds():
    draw = random.Random(1)
    pieces = ["a", "b", "ab", "*", "?", "[ab]", "[!a]", "[", "]"]

    def word(parts):
        return "".join(draw.choices(parts, k=draw.randint(1, 3)))

    def conditions():
        kinds = draw.sample(["mac", "serial", "uuid", "identity"], draw.randint(1, 2))
        return {x: {"/k/*": word(pieces)} if x == "identity" else word(pieces) for x in kinds}

    for _ in range(40):
        scopes = [Machine(name=f"m{n}", match=Match(**conditions())) for n in range(15)]
        tables = match.SiteEntryIndex(scopes)
        for _ in range(25):
            numbers = (draw.choice(["", word("ab[")]) for _ in range(2))
            posted = draw.choice([None, {"k": [word("ab"), word("ab")]}])
            facts = MachineFacts((word("ab"), word("ab")), *numbers, posted)
            results = [(match.evaluate_match(x.match, facts), x) for x in scopes]
            assert bool(tables.find_open(facts)) is any(found is None for found, _ in results)
            fitting = [x for found, x in results if found]
            most = max((match.specificity(x.match) for x in fitting), default=None)
            best = [x for x in fitting if match.specificity(x.match) == most]
            if len(best) > 1:
                with pytest.raises(
                    match.AmbiguousMatchError, match=f"{best[0].name} and {best[1].name} "
                ):
                    tables.find_best(facts)
            else:
                assert tables.find_best(facts) == next(iter(best), None)
