"""Logs in, and identifies the callers of tickets and tokens."""

import asyncio
import time

from agent.api.authentication import tickets
from agent.api.authentication.credentials import authenticate
from agent.api.errors import ApiError
from tests.unit.agent.api.authentication.conftest import PASSWORD


def log_in(client, user="anna@pam", password=PASSWORD, **more):
    return client.post("/access/ticket", username=user, password=password, **more)


def identify_ticket(ticket, method="GET", **headers):
    """Return the caller, or the message of the refusal."""
    try:
        headers = {"cookie": f"PVEAuthCookie={ticket}", **headers}
        return asyncio.run(authenticate(method, headers, "192.0.2.9"))
    except ApiError as error:
        assert error.status == 401
        return error.message


def sign(user="anna"):
    return tickets.sign_ticket(tickets.start_session(user, time.time()))


def identify_token(token, scheme="PVEAPIToken="):
    """Return the caller, or the message of the refusal."""
    try:
        return asyncio.run(authenticate("POST", {"authorization": scheme + token}, "192.0.2.9"))
    except ApiError as error:
        assert error.status == 401
        return error.message
