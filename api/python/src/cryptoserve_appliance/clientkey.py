"""Client keys: Ed25519 keys with which an application signs its own short-lived access tokens."""

from __future__ import annotations

import base64
import json
import secrets
import socket
from typing import Any, Dict, Tuple

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from . import wire

# All in seconds. A token is accepted while the client's clock is within five minutes of the node's.
BACKDATE = 300
LIFETIME = 600
REUSE = 300


class ClientKey:
    """The ``client_key`` member of a credential file. The constructor raises ValueError if the member is invalid."""

    def __init__(self, member: Any) -> None:
        if not isinstance(member, dict):
            raise ValueError("client_key must be an object")
        for name in ("id", "application", "tenant", "private_key"):
            if not member.get(name) or not isinstance(member[name], str):
                raise ValueError(f"client_key.{name} must be a nonempty string")
        try:
            self._key = Ed25519PrivateKey.from_private_bytes(base64.b64decode(member["private_key"], validate=True))
        except ValueError:
            raise ValueError("client_key.private_key must be 32 bytes in base64") from None
        self.id: str = member["id"]
        self.application: str = member["application"]
        self._tenant: str = member["tenant"]
        self._signed = ("", 0)  # the current token, and when it was signed

    def token(self, now: float) -> str:
        """Returns an access token that is valid at the given Unix time."""
        token, signed = self._signed
        if not token or not signed <= now < signed + REUSE:
            token = self._sign(int(now))
            self._signed = (token, int(now))
        return token

    def discard(self, token: str) -> None:
        """Stops using a token that a node rejected."""
        if self._signed[0] == token:
            self._signed = ("", 0)

    def _sign(self, now: int) -> str:
        header = {"alg": "EdDSA", "typ": "JWT", "kid": self.id}
        claims = {
            "iss": "cryptoserve",
            "aud": "cryptoserve-api",
            "type": "access",
            "sub": self.application,
            "tid": self._tenant,
            "jti": secrets.token_urlsafe(16),
            "iat": now - BACKDATE,
            "exp": now + LIFETIME,
        }
        signed = f"{_encode(json.dumps(header).encode())}.{_encode(json.dumps(claims).encode())}"
        return f"{signed}.{_encode(self._key.sign(signed.encode()))}"


def generate() -> Tuple[str, wire.NewClientKey]:
    """Generates a key pair. Returns the private key in base64, and the ``client_key`` field of a registration."""
    seed = secrets.token_bytes(32)
    public = Ed25519PrivateKey.from_private_bytes(seed).public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)
    field: wire.NewClientKey = {"public_key": base64.b64encode(public).decode(), "name": socket.gethostname()[:128]}
    return base64.b64encode(seed).decode(), field


def claims_of(token: str) -> Dict[str, Any]:
    """Decodes JWT claims (RFC 7519) without verifying the signature. ``exp`` is 0 if it is missing or invalid."""
    try:
        text = token.split(".")[1]
        claims = {**json.loads(base64.urlsafe_b64decode(text + "=" * (-len(text) % 4)))}
    except (IndexError, TypeError, ValueError):
        return {"exp": 0}
    return claims if isinstance(claims.get("exp"), (int, float)) else {**claims, "exp": 0}


def _encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()
