"""Basic application usage against a real node."""

import asyncio
import socket
import ssl
from pathlib import Path
from typing import Any

import httpx
import pytest

from cryptoserve_appliance import AsyncCryptoServe, CryptoServe


def test_round_trip(signed_in: Path) -> None:
    """A new application registers itself, encrypts and decrypts."""
    crypto = CryptoServe(app_name="intake", team="web", environment="test", contexts=["user-pii"])
    sealed = crypto.encrypt(b"hello", context="user-pii", associated_data=b"row 7")
    assert crypto.decrypt(sealed, context="user-pii", associated_data=b"row 7") == b"hello"


def test_requests_are_not_delayed(crypto: CryptoServe, monkeypatch: pytest.MonkeyPatch) -> None:
    """Nagle's algorithm is off with every supported httpx version, on a socket of the standard class."""
    sockets = set()
    original = httpx.Client.send

    def send(*args: Any, **kwargs: Any) -> httpx.Response:
        response = original(*args, **kwargs)
        connection = response.extensions["network_stream"].get_extra_info("socket")
        sockets.add((type(connection), bool(connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY))))
        return response

    monkeypatch.setattr(httpx.Client, "send", send)
    crypto.encrypt(b"hello", context="user-pii")
    assert sockets == {(ssl.SSLSocket, True)}


def test_round_trip_awaited(signed_in: Path) -> None:
    """The async client completes a round trip and can be reused in successive event loops."""
    crypto = AsyncCryptoServe("intake", contexts=["user-pii"])

    async def program() -> None:
        async with crypto:
            sealed = await crypto.encrypt(b"hello", context="user-pii")
            assert await crypto.decrypt(sealed, context="user-pii") == b"hello"

    asyncio.run(program())
    asyncio.run(program())
