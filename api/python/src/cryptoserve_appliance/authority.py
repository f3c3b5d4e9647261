"""CA certificates in credential files."""

from __future__ import annotations

import base64
import re
import ssl
from contextlib import suppress

_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----([A-Za-z0-9+/=\s]+)-----END CERTIFICATE-----")
_RECORD_MARKS = ("RECORD OF A FIRST RUN", "first password", "recovery share")


def certificates(text: str) -> str:
    """Returns the certificates in a text as PEM, and nothing else of it."""
    found = []
    for body in _CERTIFICATE.findall(text):
        with suppress(ValueError, ssl.SSLError):
            der = base64.b64decode(body)
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=der)
            found.append(ssl.DER_cert_to_PEM_cert(der))
    return "".join(found)


def is_setup_record(text: str) -> bool:
    """Reports whether a text is a setup record with custodian shares or initial passwords."""
    return any(mark in text for mark in _RECORD_MARKS)
