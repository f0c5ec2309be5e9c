"""A program that runs one PAM conversation. It reads a JSON object, and exits with the outcome.

It imports nothing of Slipway, so that it starts quickly. It calls libpam directly, because
python3-pampy answers every prompt with the password, accepts accounts without a password, and does
not pass on the client's address.
"""

from __future__ import annotations

import ctypes
import json
import os
from ctypes import POINTER, byref, c_char_p, c_int, c_size_t, c_void_p
from typing import Any

# PAM's own statuses are below this.
CODE_NEEDED = 100
# See security/_pam_types.h.
PAM_SUCCESS, PAM_CONV_ERR = 0, 19
PAM_PROMPT_ECHO_OFF, PAM_PROMPT_ECHO_ON = 1, 2
PAM_RHOST = 4
PAM_DISALLOW_NULL_AUTHTOK = 1


class _Message(ctypes.Structure):
    _fields_ = [("style", c_int), ("text", c_char_p)]


class _Response(ctypes.Structure):
    _fields_ = [("text", c_void_p), ("status", c_int)]


_Converse = ctypes.CFUNCTYPE(
    c_int, c_int, POINTER(POINTER(_Message)), POINTER(POINTER(_Response)), c_void_p
)


class _Conversation(ctypes.Structure):
    _fields_ = [("converse", _Converse), ("data", c_void_p)]


def run_conversation(service: str, user: str, address: str, answers: list[str]) -> int:
    """Authenticate with these answers, if there are any, and then check the account.

    Returns PAM's status.
    """
    libc, libpam = ctypes.CDLL(None), ctypes.CDLL("libpam.so.0")
    libc.calloc.restype, libc.calloc.argtypes = POINTER(_Response), [c_size_t, c_size_t]
    libc.strdup.restype = c_void_p
    remaining = list(answers)

    def converse(count: int, messages: Any, responses: Any, _data: Any) -> int:
        responses[0] = libc.calloc(count, ctypes.sizeof(_Response))
        for index in range(count):
            if messages[index].contents.style not in (PAM_PROMPT_ECHO_OFF, PAM_PROMPT_ECHO_ON):
                continue
            if not remaining and len(answers) == 1:
                # A return would make the TOTP module count one of its three attempts.
                os._exit(CODE_NEEDED)
            if not remaining:
                return PAM_CONV_ERR
            responses[0][index].text = libc.strdup(remaining.pop(0).encode())
        return PAM_SUCCESS

    handle, conversation = c_void_p(), _Conversation(_Converse(converse), None)
    status: int = libpam.pam_start(
        service.encode(), user.encode(), byref(conversation), byref(handle)
    )
    if status != PAM_SUCCESS:
        return status
    status = libpam.pam_set_item(handle, PAM_RHOST, address.encode())
    if status == PAM_SUCCESS and answers:
        status = libpam.pam_authenticate(handle, PAM_DISALLOW_NULL_AUTHTOK)
    if status == PAM_SUCCESS:
        status = libpam.pam_acct_mgmt(handle, PAM_DISALLOW_NULL_AUTHTOK)
    libpam.pam_end(handle, status)
    return status


if __name__ == "__main__":
    with open(0, "rb") as stream:
        raise SystemExit(run_conversation(**json.load(stream)))
