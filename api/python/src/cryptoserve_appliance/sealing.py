"""Local encryption and decryption with message keys, in the same format 4 that nodes write.

If an administrator sets the context's ``client_key_seconds``, a node issues a key for one salt, limited in lifetime and
message count. It never reveals the context's key. In all other cases the node performs the operation.
"""

from __future__ import annotations

import base64
import itertools
import json
import os
import threading
import time
from typing import Any, Dict, Optional, Set, Tuple

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from . import calls, wire
from .errors import AuthorizationError, DecryptionError, NotFoundError
from .protocol import Protocol, Steps

NONCE = 12
FIRST_MESSAGES = 1000
MOST_MESSAGES = 1 << 20
REFUSED = 60.0  # seconds before requesting a message key again after a node issued none

Place = Tuple[str, bytes]  # cache key: (context, ciphertext head); the head is empty for an encryption key


class MessageKey:
    """A short-lived key for all ciphertexts with the same head: ``2-byte length || header || KEM ciphertext``."""

    def __init__(self, head: bytes, answer: wire.MessageKeyResponse, ends: float) -> None:
        self._head = head
        self._prefix = head[: 2 + int.from_bytes(head[:2], "big")]
        self._cipher = AESGCM(base64.b64decode(answer["key"]))
        self._uses = itertools.count()  # a thread-safe counter
        self._ends = ends
        self.messages = answer["messages"]
        self.spent = False

    def take(self) -> bool:
        """Counts one use of the key. Returns False if it is exhausted or expired."""
        if time.monotonic() >= self._ends:
            return False
        self.spent = next(self._uses) >= self.messages
        return not self.spent

    def seal(self, plaintext: bytes, associated_data: bytes) -> bytes:
        """Encrypts a message and returns ``head || nonce || ciphertext || tag``."""
        nonce = os.urandom(NONCE)
        return self._head + nonce + self._cipher.encrypt(nonce, plaintext, self._prefix + associated_data)

    def open(self, frame: bytes, associated_data: bytes) -> bytes:
        """Decrypts a frame that starts with this key's head."""
        body = len(self._head) + NONCE
        nonce = frame[len(self._head) : body]
        try:
            return self._cipher.decrypt(nonce, frame[body:], self._prefix + associated_data)
        except (InvalidTag, ValueError):
            raise DecryptionError("decryption failed") from None


def head_of(frame: bytes) -> bytes:
    """Returns the bytes before the nonce of a format 4 frame, or b"" for other formats."""
    end = 2 + int.from_bytes(frame[:2], "big")
    try:
        header = json.loads(frame[2:end])
        return frame[: end + header.get("kem_ct_len", 0)] if header["v"] == 4 else b""
    except (ValueError, KeyError, TypeError, AttributeError):
        return b""


class Keys:
    """The message key cache: one encryption key per context, and a bounded number of decryption keys."""

    def __init__(self, size: int, seconds: float) -> None:
        self._size = size
        self._seconds = seconds
        self._lock = threading.Lock()  # guards _keys and _opening; never held during a request
        self._keys: Dict[Place, Optional[MessageKey]] = {}  # None: seen once, key not requested yet
        self._opening: Dict[Place, None] = {}  # the decryption keys in _keys, oldest first
        self._not_before: Dict[str, float] = {}
        self._asking: Set[Place] = set()
        self._process = os.getpid()
        self._hits = self._misses = 0

    def clear(self, context: Optional[str] = None) -> int:
        """Drops the keys of one context, or all keys, and returns their number."""
        with self._lock:
            places = [place for place in self._keys if context in (None, place[0])]
            for place in places:
                self._opening.pop(place, None)
            return sum(self._keys.pop(place) is not None for place in places)

    def stats(self) -> Dict[str, Any]:
        """Returns cache statistics."""
        with self._lock:
            size = sum(key is not None for key in self._keys.values())
        rate = self._hits / max(1, self._hits + self._misses)
        return {
            "enabled": self._size > 0,
            "size": size,
            "hits": self._hits,
            "misses": self._misses,
            "hit_rate": rate,
        }

    def to_seal(self, protocol: Protocol, context: str) -> Steps[Optional[MessageKey]]:
        """Returns the encryption key for a context, or None to encrypt on the server."""
        return (yield from self._key(protocol, (context, b""))) if self._size > 0 else None

    def to_open(self, protocol: Protocol, context: str, frame: bytes) -> Steps[Optional[MessageKey]]:
        """Returns the decryption key for a frame, or None to decrypt on the server."""
        head = head_of(frame) if self._size > 0 else b""
        return (yield from self._key(protocol, (context, head))) if head else None

    def _key(self, protocol: Protocol, place: Place) -> Steps[Optional[MessageKey]]:
        # A forked child must not use its parent's keys, or together they could exceed a key's message limit.
        if self._process != os.getpid():
            self._process = os.getpid()
            self._keys, self._opening, self._asking, self._lock = {}, {}, set(), threading.Lock()
        known = self._keys.get(place)
        if known and known.take():
            self._hits += 1
            return known
        self._misses += 1
        if place not in self._keys:  # a single message is not worth a key request
            self._put(place, None)
            return None
        if place in self._asking or time.monotonic() < self._not_before.get(place[0], 0.0):
            return None
        self._asking.add(place)
        try:
            fresh = yield from self._ask(protocol, place, known)
        # Not an error: the caller sends the message to a node instead, which reports any missing permission.
        except (AuthorizationError, NotFoundError):
            fresh = None
        finally:
            self._asking.discard(place)
        if fresh is None:
            self._not_before[place[0]] = time.monotonic() + REFUSED
        self._put(place, fresh)
        return fresh if fresh and fresh.take() else None

    def _ask(self, protocol: Protocol, place: Place, last: Optional[MessageKey]) -> Steps[Optional[MessageKey]]:
        """Requests a message key. Returns None if the application cannot have one in this context."""
        context, head = place
        messages = min(last.messages * (1 + last.spent), MOST_MESSAGES) if last else FIRST_MESSAGES
        began = time.monotonic()
        call: Any = calls.open_message_key if head else calls.message_key
        body: Dict[str, Any] = {"context": context, "messages": messages, "if_available": True}
        if head:
            body["head"] = base64.b64encode(head).decode()
        answer = yield from protocol.call(call(body))
        if answer is None:
            return None
        ends = began + min(answer["seconds"], self._seconds)
        return MessageKey(head or base64.b64decode(answer["head"]), answer, ends)

    def _put(self, place: Place, key: Optional[MessageKey]) -> None:
        """Caches a key, evicting the oldest decryption key if there are too many."""
        with self._lock:
            self._keys[place] = key
            if not place[1]:
                return
            self._opening.pop(place, None)
            self._opening[place] = None
            if len(self._opening) > 2 * self._size:
                oldest = next(iter(self._opening))
                del self._opening[oldest], self._keys[oldest]
