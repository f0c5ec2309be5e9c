"""The limits on failed logins."""

from contextlib import ExitStack

import pytest

from agent.api.authentication import failure_log, paths, rate_limit
from agent.api.authentication.rate_limit import limit_attempt, refuse_if_limited
from agent.api.errors import ApiError


def attempt(user, address, *, succeed=False):
    """Return whether the attempt was allowed."""
    try:
        with limit_attempt(user, address) as outcome:
            outcome.is_login = succeed
    except ApiError as error:
        assert error.status == 429
        return False
    return True


def test_strangers_can_lock_out_only_new_clients_of_an_account():
    assert attempt("anna", "192.0.2.200", succeed=True)
    assert sum(attempt("anna", f"192.0.2.{x}") for x in range(25)) == rate_limit.PER_ACCOUNT
    assert not attempt("anna", "192.0.2.201", succeed=True)
    assert attempt("anna", "192.0.2.200", succeed=True)
    assert attempt("bert", "192.0.2.201", succeed=True)


@pytest.mark.parametrize("address", ["192.0.2.1", "2001:db8::{}"])
def test_an_address_cannot_try_many_accounts(address):
    assert sum(attempt(f"user{x}", address.format(x)) for x in range(25)) == rate_limit.PER_NETWORK
    with pytest.raises(ApiError):
        refuse_if_limited("anna", address.format(99))
    assert attempt("anna", "2001:db8:1::1")


def test_a_successful_login_does_not_reset_the_count():
    guesses = [attempt("anna", "192.0.2.1", succeed=bool(x % 2)) for x in range(12)]
    assert guesses == [True] * 9 + [False] * 3


def test_parallel_attempts_wait_for_each_other(monkeypatch):
    with ExitStack() as running:
        for _ in range(rate_limit.PER_ADDRESS_AND_ACCOUNT):
            running.enter_context(limit_attempt("anna", "192.0.2.1")).is_login = True
        with monkeypatch.context() as patched:
            patched.setattr(rate_limit, "WAIT_SECONDS", 0)
            assert not attempt("anna", "192.0.2.1")
        monkeypatch.setattr(rate_limit.time, "sleep", lambda _seconds: running.close())
        assert attempt("anna", "192.0.2.1")


def test_the_state_is_bounded_and_has_no_names(monkeypatch):
    monkeypatch.setattr(rate_limit, "IN_TOTAL", 10)
    monkeypatch.setattr(rate_limit, "MAX_KNOWN_CLIENTS", 3)
    assert all(attempt("anna", f"198.51.100.{x}", succeed=True) for x in range(5))
    assert sum(attempt(f"user{x}", f"192.0.2.{x}") for x in range(15)) == 10
    allowed = [attempt("anna", f"198.51.100.{x}", succeed=True) for x in range(5)]
    assert allowed == [False, False, True, True, True]
    assert "anna" not in (paths.RUNTIME / rate_limit.STATE_NAME).read_text()


def test_the_log_is_bounded(caplog):
    for _ in range(2 * failure_log.MAX_LINES):
        failure_log.log_failure("anna", "192.0.2.1", "the secret is wrong")
    assert len(caplog.records) == failure_log.MAX_LINES
