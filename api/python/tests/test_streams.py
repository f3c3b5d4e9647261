"""Streaming encryption against a real node."""

import asyncio
import io
import os
from pathlib import Path
from typing import Any, AsyncIterator, List

import pytest

from cryptoserve_appliance import (
    AsyncCryptoServe,
    AuthorizationError,
    ConnectionFailed,
    CryptoServe,
    DecryptionError,
    calls,
)
from cryptoserve_appliance.files import Place
from cryptoserve_appliance.operations import Operations
from cryptoserve_appliance.protocol import Answer, Exchange, Protocol, Tokens
from cryptoserve_appliance.run import Blocking
from cryptoserve_appliance.forms import is_stream
from cryptoserve_appliance.sealing import Keys
from cryptoserve_appliance.streams import Source

from .conftest import tokens_of

DATA = os.urandom(3 << 20)


def test_file(crypto: CryptoServe, tmp_path: Path) -> None:
    """A file round-trips, and a failed decryption leaves no output file."""
    plain, sealed, opened = tmp_path / "plain", tmp_path / "sealed", tmp_path / "opened"
    plain.write_bytes(DATA)
    crypto.encrypt_file(plain, sealed, "user-pii", b"row 7")
    crypto.decrypt_file(sealed, opened, "user-pii", b"row 7")
    assert opened.read_bytes() == DATA and opened.stat().st_mode & 0o777 == 0o600
    assert crypto.decrypt(sealed.read_bytes(), "user-pii", b"row 7") == DATA

    changed = bytearray(sealed.read_bytes())
    changed[-9] ^= 1
    sealed.write_bytes(changed)
    before = set(tmp_path.iterdir())
    with pytest.raises(Exception) as caught:
        crypto.decrypt_file(sealed, opened, "user-pii", b"row 7")
    assert "truncated" in str(caught.value)
    assert opened.read_bytes() == DATA and set(tmp_path.iterdir()) == before


def test_sources(crypto: CryptoServe) -> None:
    """Chunks, bytes and files can be streamed, and a plaintext range can be decrypted."""
    sealed = b"".join(crypto.encrypt_stream((DATA[i : i + 999_999] for i in range(0, len(DATA), 999_999)), "user-pii"))
    assert b"".join(crypto.decrypt_stream(io.BytesIO(sealed), "user-pii")) == DATA
    assert b"".join(crypto.decrypt_stream(sealed, "user-pii", first=1_000_000, last=1_000_009)) == DATA[1000000:1000010]
    with pytest.raises(ValueError, match="of known length"):
        next(crypto.decrypt_stream(iter([sealed]), "user-pii", first=1))
    with pytest.raises(TypeError, match="mode 'rb'"):
        next(crypto.encrypt_stream(io.StringIO("text"), "user-pii"))


def test_refused(crypto: CryptoServe) -> None:
    """The API error is raised even though the node does not read the rest of the stream."""
    with pytest.raises(AuthorizationError):
        next(crypto.encrypt_stream(io.BytesIO(DATA * 5), "payment-data"))
    with pytest.raises(DecryptionError):
        next(crypto.decrypt_stream(DATA, "user-pii"))


def test_new_token(crypto: CryptoServe) -> None:
    """A stream is resent from the start after its access token is rejected."""
    crypto.send(calls.revoke_token({"token": tokens_of(crypto)._access}))
    sealed = b"".join(crypto.encrypt_stream(io.BytesIO(DATA[:5000]), "user-pii"))
    assert b"".join(crypto.decrypt_stream(sealed, "user-pii")) == DATA[:5000]


def test_long_message(crypto: CryptoServe) -> None:
    """A message too large for a JSON request is streamed automatically."""
    data = DATA * 3
    sealed = crypto.encrypt(data, "user-pii", b"x")
    assert is_stream(sealed) and crypto.decrypt(sealed, "user-pii", b"x") == data


def test_sent_again(monkeypatch: pytest.MonkeyPatch) -> None:
    """After a connection failure, only a seekable source is resent, from its original offset."""
    received: List[bytes] = []

    def node(todo: Any) -> Any:
        if isinstance(todo, Exchange) and todo.content:
            received.append(b"".join(todo.content))
            raise ConnectionFailed("it broke", sent=True)
        # The error response arrives only for a request without a body.
        return Answer(403, {"content-type": "application/problem+json"}, b'{"code": "forbidden"}')

    runner = Blocking(Place(["https://node"]))
    monkeypatch.setattr(runner, "_do", node)
    operations = Operations(Protocol(runner.nodes, Tokens("token")), Keys(0, 0))
    file = io.BytesIO(b"the head, and the rest")
    file.seek(10)
    for source, times in ((file, 4), (iter([b"and the rest"]), 1)):
        received.clear()
        with pytest.raises(AuthorizationError):
            runner.run(operations.stream("encrypt", Source(source), "user-pii"))
        assert received == [b"and the rest"] * times


def test_awaited(crypto: CryptoServe, tmp_path: Path) -> None:
    """The async client supports streams and files."""
    (tmp_path / "plain").write_bytes(DATA)

    async def pieces() -> AsyncIterator[bytes]:
        yield DATA[:1000]
        yield DATA[1000:]

    async def program() -> None:
        async with AsyncCryptoServe("shop", "web", "test") as other:
            await other.encrypt_file(tmp_path / "plain", tmp_path / "sealed", "user-pii")
            await other.decrypt_file(tmp_path / "sealed", tmp_path / "opened", "user-pii")
            assert b"".join([piece async for piece in other.encrypt_stream(pieces(), "user-pii")])

    asyncio.run(program())
    assert (tmp_path / "opened").read_bytes() == DATA
    assert crypto.decrypt((tmp_path / "sealed").read_bytes(), "user-pii") == DATA


def test_file_changes_size(tmp_path: Path) -> None:
    """A source yields exactly the length that it declared, or fails."""
    with open(tmp_path / "log", "w+b", buffering=0) as file:
        source = Source(file)
        assert source.fix_length() is None  # as in /proc
        file.truncate(300_000)
        assert source.fix_length() == 300_000
        file.truncate(400_000)
        assert sum(map(len, source)) == 300_000 and source.rewind()
        file.truncate(5)
        with pytest.raises(OSError, match="truncated"):
            list(source)


def test_in_place(crypto: CryptoServe, tmp_path: Path) -> None:
    """A file can replace itself, and keeps its mode."""
    file = tmp_path / "file"
    file.write_bytes(DATA)
    file.chmod(0o640)

    crypto.encrypt_file(file, file, "user-pii")
    assert is_stream(file.read_bytes())

    crypto.decrypt_file(file, file, "user-pii")
    assert file.read_bytes() == DATA and file.stat().st_mode & 0o777 == 0o640
