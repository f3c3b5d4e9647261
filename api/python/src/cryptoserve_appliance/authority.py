"""CA certificates in credential files."""

from __future__ import annotations

import base64
import re
import ssl
from contextlib import suppress

_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----([A-Za-z0-9+/=\s]+)-----END CERTIFICATE-----")
# Matches text from a setup record, the document with the secrets from initial setup: its title, a password, a
# recovery share or a join invitation. Keep in sync with api/credentials/scrub.go.
_SETUP_RECORD = re.compile(r"RECORD OF A FIRST RUN|first password|recovery share|(\d{7} ){3}\d{7}|csj1_")


def certificates(text: str) -> str:
    """Extracts the PEM certificates from text."""
    found = []
    for body in _CERTIFICATE.findall(text):
        with suppress(ValueError, ssl.SSLError):
            der = base64.b64decode(body)
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=der)
            found.append(ssl.DER_cert_to_PEM_cert(der))
    return "".join(found)


def with_cluster_cas(trusted: str, reported: str) -> str:
    """Adds the CAs that the cluster reports to the trusted certificates, which may include a proxy's CA."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    valid = certificates(reported)
    if valid:
        context.load_verify_locations(cadata=valid)

    cas = map(ssl.DER_cert_to_PEM_cert, context.get_ca_certs(binary_form=True))
    return "".join(ca for ca in cas if ca not in trusted) + trusted


def disclosure(text: str) -> str:
    """Describes the secrets in a CA file and how to rotate them. Returns "" if there are none."""
    found = []
    if _SETUP_RECORD.search(text):
        found.append(
            "the setup record, with the custodian shares and the owners' initial passwords (have an operator hold a "
            "new custodian ceremony, take a backup, destroy the older backups and change every owner's password)"
        )
    if "PRIVATE KEY-----" in text:
        found.append("a private key (have it replaced)")
    return " and ".join(found)
