"""One function creates HTTP sessions, and one creates the TLS contexts of clients."""

import re

from tests.places import TOP

CREATORS = {"agent/core/http_session.py", "agent/core/tls_client.py"}
METHODS = "Session|session|request|get|head|post|put|patch|delete|options"
CREATION = re.compile(
    rf"\brequests\.({METHODS})\(|from requests(\.\w+)* import .*\b({METHODS}|HTTPAdapter)\b"
    r"|urllib\.request|from urllib import .*request|\b(Pool|Proxy)Manager\b|\bhttpx\b"
    r"|SSLContext\((?!ssl\.PROTOCOL_TLS_SERVER\))|create_(default|unverified|urllib3)_context"
    r"|CERT_NONE|check_hostname"
)


def test_no_other_module_creates_a_session_or_a_client_context():
    paths = (x for name in ("agent", "installer", "image") for x in (TOP / name).rglob("*.py"))
    texts = {str(x.relative_to(TOP)): x.read_text() for x in paths}
    # A module that does not import requests may have a variable of that name.
    found = {
        name
        for name, text in texts.items()
        for match in CREATION.finditer(text)
        if not match[0].startswith("requests.") or "import requests" in text
    }
    assert found == CREATORS
