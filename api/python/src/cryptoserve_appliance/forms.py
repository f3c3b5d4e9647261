"""Recognizes the forms in which the CLI and the SDKs store a ciphertext. The Go package cipherform has the same rules.

A binary ciphertext is a single message or a stream. Either can be stored as base64, as a column value or in the JSON of
an encrypt response. The forms cannot be confused, because the third byte of a binary ciphertext is a brace, which is
not a base64 character.
"""

from __future__ import annotations

import base64
import codecs
import json
from contextlib import suppress
from typing import Any, AsyncIterable, AsyncIterator, Iterator, Optional, Tuple, Union

from .errors import DecryptionError
from .streams import AsyncSource, Pieces, Source, octets

Ciphertext = Union[bytes, str]

COLUMN_PREFIX = b"ENC:"
# The amount of data whose base64 fits in a 16 MiB JSON request, beside the other fields.
MAX_REQUEST_DATA = (12 << 20) - 1024
# Text up to this size is decoded in memory. It exceeds the JSON of any encrypt response.
MAX_BUFFERED_TEXT = 17 << 20

_BLANK = b' \t\r\n"'
_STANDARD_ALPHABET = bytes.maketrans(b"-_", b"+/")


def is_binary(head: bytes) -> bool:
    """Whether head starts a binary ciphertext: a two-byte length, then a JSON header."""
    return head.startswith(b'{"v":', 2)


def is_stream(ciphertext: bytes) -> bool:
    """Whether a binary ciphertext's header marks it as a stream."""
    return b'"seg":' in ciphertext[2 : 2 + int.from_bytes(ciphertext[:2], "big")]


def needs_stream(ciphertext: bytes, associated_data: Optional[bytes]) -> bool:
    """Whether a node can read a binary ciphertext only in a streaming request."""
    large = len(ciphertext) + len(associated_data or b"") > MAX_REQUEST_DATA
    return is_binary(ciphertext) and (large or is_stream(ciphertext))


def decode(value: Ciphertext) -> bytes:
    """Converts a ciphertext in any form to binary. Other input is unchanged, so that a node rejects and audits it."""
    return _recognize(value)[0]


def encode_like(original: Ciphertext, ciphertext: bytes) -> Any:
    """Gives a binary ciphertext the form and type of another. One inside JSON has the form of its string."""
    prefix = _recognize(original)[1]
    if prefix is None:
        return ciphertext
    text = prefix + base64.b64encode(ciphertext)
    return text.decode() if isinstance(original, str) else text


def decode_text(text: bytes) -> Tuple[bytes, bytes]:
    """Returns the content and the prefix of a text form, or raises ValueError.

    It accepts both alphabets of RFC 4648, and ignores whitespace, padding and quotation marks.
    """
    text, prefix = _cut_prefix(text)
    if text.startswith(b"{"):
        try:
            text, prefix = _cut_prefix(json.loads(text)["ciphertext"].encode())
        except (KeyError, AttributeError, RecursionError):
            raise ValueError("not an encrypt response") from None
    return _unpack(_pack(text)), prefix


def _recognize(value: Ciphertext) -> Tuple[bytes, Optional[bytes]]:
    """Returns the binary ciphertext, and the prefix of its text form or None."""
    data = value.encode(errors="replace") if isinstance(value, str) else octets(value, "ciphertext")
    if not is_binary(data):
        with suppress(ValueError):
            ciphertext, prefix = decode_text(data)
            if ciphertext.startswith(b'{"', 2):
                return ciphertext, prefix
    return data, None


def _cut_prefix(text: bytes) -> Tuple[bytes, bytes]:
    text = text.removeprefix(codecs.BOM_UTF8).lstrip(_BLANK)
    prefix = COLUMN_PREFIX if text.startswith(COLUMN_PREFIX) else b""
    return text[len(prefix) :], prefix


def _pack(text: bytes) -> bytes:
    return text.translate(_STANDARD_ALPHABET, _BLANK + b"=")


def _unpack(packed: bytes) -> bytes:
    return base64.b64decode(packed + b"=" * (-len(packed) % 4), validate=True)


class _Decoder:
    """The incremental version of ``decode``, in bounded memory."""

    def __init__(self) -> None:
        self._held = bytearray()
        self._text: Optional[bool] = None  # None until the form is known

    def feed(self, piece: bytes) -> Iterator[bytes]:
        """Takes the next chunk, or b"" at the end, and yields any output."""
        end = not piece
        if self._text is None:
            self._held += piece
            if not (end or is_binary(self._held) or len(self._held) >= MAX_BUFFERED_TEXT):
                return
            piece, self._held = bytes(self._held), bytearray()
            text = _cut_prefix(piece)[0]
            self._text = not end and _recognize(_pack(text[:64])[:8])[1] is not None
            piece = text if self._text else decode(piece) if end else piece
        if self._text:
            self._held += _pack(bytes(piece))
            count = len(self._held) if end else len(self._held) // 4 * 4
            try:
                piece = _unpack(self._held[:count])
            except ValueError:
                raise DecryptionError("the ciphertext is not valid base64", hint="check that it is intact") from None
            del self._held[:count]
        if piece:  # an empty chunk would end the request body
            yield piece


class CiphertextSource(Source):
    """A Source that converts a ciphertext in any form to binary."""

    def __init__(self, data: Union[Pieces, str]) -> None:
        super().__init__(decode(data) if isinstance(data, str) else data)

    def __iter__(self) -> Iterator[bytes]:
        decoder = _Decoder()
        for piece in super().__iter__():
            yield from decoder.feed(piece)
        yield from decoder.feed(b"")

    def length(self) -> Optional[int]:
        """Returns the length of the binary ciphertext. For a text form, this reads the whole input."""
        length = super().length()
        if length is not None and not is_binary(next(super().__iter__(), b"")):
            self.rewind()
            length = sum(map(len, self))
        self.rewind()
        return length


class AsyncCiphertextSource(AsyncSource):
    """A CiphertextSource for asyncio."""

    def __init__(self, data: Union[Pieces, str, AsyncIterable[bytes]]) -> None:
        source = decode(data) if isinstance(data, str) else data
        super().__init__(source)
        if not isinstance(source, AsyncIterable):
            self.length = CiphertextSource(source).length

    async def __aiter__(self) -> AsyncIterator[bytes]:
        decoder = _Decoder()
        async for piece in super().__aiter__():
            for decoded in decoder.feed(piece):
                yield decoded
        for decoded in decoder.feed(b""):
            yield decoded
