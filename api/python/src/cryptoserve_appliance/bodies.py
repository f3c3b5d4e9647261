"""Encodes and decodes JSON bodies, and keeps a message's large base64 text away from the json module.

That module scans text for escapes, which takes longer than base64 itself.
"""

from __future__ import annotations

import json
import re
from binascii import a2b_base64, b2a_base64
from contextlib import suppress
from typing import Any, List, Mapping, Union

LARGE = 16 << 10  # bytes; below this size, the json module is as fast

_MESSAGE_START = re.compile(rb'\{"(ciphertext|plaintext)":"')
# Stands for large text in the json module's output. No valid body has a lone surrogate, because UTF-8 cannot encode it.
_PLACEHOLDER = "\ud800"


class LargeText:
    """Base64 text that stays in bytes, because each conversion would copy it."""

    def __init__(self, text: bytes) -> None:
        self.text = text

    def __len__(self) -> int:
        return len(self.text)


Base64 = Union[str, LargeText]


def base64_of(data: bytes) -> Base64:
    """Encodes bytes as the value of a request's member."""
    text = b2a_base64(data, newline=False)
    return text.decode() if len(text) < LARGE else LargeText(text)


def encode(body: Mapping[str, object]) -> bytes:
    """Returns a request body as compact JSON."""
    texts: List[bytes] = []

    def set_aside(value: object) -> str:
        if not isinstance(value, LargeText):
            raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")
        texts.append(value.text)
        return _PLACEHOLDER

    outline = json.dumps(body, ensure_ascii=False, separators=(",", ":"), default=set_aside)
    first, *others = outline.split(_PLACEHOLDER, len(texts))

    parts = [first.encode()]
    for text, following in zip(texts, others):
        parts += [text, following.encode()]
    return b"".join(parts)


def decode_message(body: bytes) -> Any:
    """Like json.loads, but a large leading ciphertext or plaintext may be bytes already. Read it with bytes_of."""
    if len(body) >= LARGE:
        with suppress(ValueError):
            return _decode_node_layout(body)
    return json.loads(body)


def bytes_of(value: Union[str, bytes]) -> bytes:
    """Decodes the value of a response's member."""
    return value if isinstance(value, bytes) else a2b_base64(value)


def _decode_node_layout(body: bytes) -> Any:
    """Accepts only the layout that a node writes, and raises ValueError for anything else, even valid JSON."""
    start = _MESSAGE_START.match(body)
    if not start:
        raise ValueError("the body does not start with a message")

    end = body.index(b'"', start.end())
    if not body.startswith(b'","', end):
        raise ValueError("no member follows the message")

    text = memoryview(body)[start.end() : end]
    data = a2b_base64(text)
    padding = bytes(text[-2:]).count(b"=")
    if (len(data) + padding) * 4 != len(text) * 3:
        raise ValueError("the decoder skipped a character, which may be an escape or invalid in JSON")

    others = json.loads(b"{" + body[end + len('",') :])
    return {start[1].decode(): data, **others}
