"""Basic application usage against a real node."""

import asyncio
import socket
import ssl
from pathlib import Path


from cryptoserve_appliance import AsyncCryptoServe, CryptoServe


def test_round_trip(signed_in: Path) -> None:
    """A new application registers itself, encrypts and decrypts."""
    crypto = CryptoServe(app_name="intake", team="web", environment="test", contexts=["user-pii"])
    sealed = crypto.encrypt(b"hello", context="user-pii", associated_data=b"row 7")
    assert crypto.decrypt(sealed, context="user-pii", associated_data=b"row 7") == b"hello"


def test_requests_are_not_delayed(crypto: CryptoServe) -> None:
    """Nagle's algorithm is off, on a socket of the standard class."""
    crypto.encrypt(b"hello", context="user-pii")
    connection = crypto._runner._transport.idle.get().take(crypto._protocol.nodes.pick())
    assert connection

    with connection.line._socket as sock:
        assert type(sock) is ssl.SSLSocket
        assert sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)


def test_round_trip_awaited(signed_in: Path) -> None:
    """The async client completes a round trip and can be reused in successive event loops."""
    crypto = AsyncCryptoServe("intake", contexts=["user-pii"])

    async def program() -> None:
        async with crypto:
            sealed = await crypto.encrypt(b"hello", context="user-pii")
            assert await crypto.decrypt(sealed, context="user-pii") == b"hello"

    asyncio.run(program())
    asyncio.run(program())
