"""Cryptographic operations as generators, shared by CryptoServe and AsyncCryptoServe."""

from __future__ import annotations

import base64
import functools
import hashlib
import hmac
import json
from binascii import a2b_base64
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Dict, Iterable, List, Optional, Tuple, Union

from . import batches, calls, coalescing
from .batches import AssociatedData, Item
from .coalescing import Coalescer, Lane
from .errors import ConnectionFailed, CryptoServeError, DecryptionError
from .protocol import Answer, Delegate, Protocol, Steps
from .request import Request
from .sealing import Keys, is_stream
from .streams import AsyncSource, Source, octets

# Longer messages exceed the JSON body limit and are sent as streams.
LONGEST_MESSAGE = 8 << 20

HASHES = {"sha256": "sha256", "sha384": "sha384", "sha512": "sha512", "sha3-256": "sha3_256", "blake2b": "blake2b"}
MACS = {"hmac-sha256": "sha256", "hmac-sha512": "sha512"}


class Usage(str, Enum):
    """A hint that the server uses to choose the algorithm."""

    AT_REST = "at_rest"
    IN_TRANSIT = "in_transit"
    IN_USE = "in_use"
    STREAMING = "streaming"
    DISK = "disk"


@dataclass
class Decrypted:
    """A plaintext and the key version that decrypted it."""

    plaintext: bytes = field(repr=False)
    key_id: str
    rewrap: bool  # the context now uses another key version or format, so the ciphertext should be rewrapped


@dataclass
class DataKey:
    """A key for envelope encryption. Use the plaintext, and store only the ciphertext."""

    plaintext: bytes = field(repr=False)
    ciphertext: bytes
    key_id: str


class Operations:
    """The operations of an application."""

    def __init__(self, protocol: Protocol, keys: Keys) -> None:
        self.protocol = protocol
        self.keys = keys
        self.coalescer: Optional[Coalescer] = None

    def encrypt(
        self,
        plaintext: bytes,
        context: str,
        associated_data: Optional[bytes] = None,
        usage: Union[Usage, str, None] = None,
    ) -> Steps[bytes]:
        """Encrypts bytes in a context.

        Associated data is authenticated but not encrypted. Decryption requires the same value.
        """
        data = octets(plaintext, "plaintext", "encrypt_string")
        extra = octets(associated_data or b"", "associated_data")
        if len(data) > LONGEST_MESSAGE and usage is None:
            return (yield from self._whole("encrypt", data, context, stream_headers(extra)))
        if usage is None:
            key = yield from self.keys.to_seal(self.protocol, context)
            if key:
                return key.seal(data, extra)
        lane = Lane("encrypt", context, None if usage is None else Usage(usage).value)
        return _ciphertext((yield from self._send(lane, batches.item_of("plaintext", data, extra))))

    def decrypt(self, ciphertext: bytes, context: str, associated_data: Optional[bytes] = None) -> Steps[bytes]:
        """Decrypts the output of encrypt, encrypt_file or encrypt_stream."""
        data = octets(ciphertext, "ciphertext", "decrypt_string")
        extra = octets(associated_data or b"", "associated_data")
        if len(data) > LONGEST_MESSAGE or is_stream(data):
            return (yield from self._whole("decrypt", data, context, stream_headers(extra)))
        key = yield from self.keys.to_open(self.protocol, context, data)
        if key:
            return key.open(data, extra)
        return (yield from self.decrypt_result(data, context, extra)).plaintext

    def encrypt_string(
        self,
        text: str,
        context: str,
        associated_data: Optional[bytes] = None,
        usage: Union[Usage, str, None] = None,
    ) -> Steps[str]:
        """Encrypts a string and returns the ciphertext in base64."""
        if not isinstance(text, str):
            raise TypeError(
                f"text must be str, not {type(text).__name__}; use encrypt for bytes or encrypt_json for other values"
            )
        return text_of((yield from self.encrypt(text.encode(), context, associated_data, usage)))

    def decrypt_string(self, ciphertext: str, context: str, associated_data: Optional[bytes] = None) -> Steps[str]:
        """Decrypts the output of encrypt_string."""
        try:
            data = base64.b64decode(ciphertext, validate=True)
        except ValueError:
            raise CryptoServeError("the ciphertext is not base64", hint="pass the encrypt_string output") from None
        plaintext = yield from self.decrypt(data, context, associated_data)
        with suppress(UnicodeDecodeError):  # the exception holds the plaintext
            return plaintext.decode()
        raise CryptoServeError("the plaintext is not valid UTF-8", hint="use decrypt, which returns bytes")

    def encrypt_json(
        self,
        obj: Any,
        context: str,
        associated_data: Optional[bytes] = None,
        usage: Union[Usage, str, None] = None,
    ) -> Steps[str]:
        """Encrypts a JSON-serializable value and returns the ciphertext in base64."""
        return (yield from self.encrypt_string(json.dumps(obj), context, associated_data, usage))

    def decrypt_json(self, ciphertext: str, context: str, associated_data: Optional[bytes] = None) -> Steps[Any]:
        """Decrypts the output of encrypt_json."""
        text = yield from self.decrypt_string(ciphertext, context, associated_data)
        with suppress(json.JSONDecodeError):  # the exception holds the plaintext
            return json.loads(text)
        raise CryptoServeError("the plaintext is not valid JSON", hint="use decrypt_string")

    def decrypt_result(
        self, ciphertext: bytes, context: str, associated_data: Optional[bytes] = None
    ) -> Steps[Decrypted]:
        """Decrypts a message on a node, and reports whether the ciphertext should be rewrapped."""
        item = batches.item_of("ciphertext", ciphertext, associated_data)
        return _decrypted((yield from self._send(Lane("decrypt", context), item)))

    def rewrap(self, ciphertext: bytes, context: str, associated_data: Optional[bytes] = None) -> Steps[bytes]:
        """Re-encrypts a message under the context's active key version. The plaintext does not leave the node."""
        body: Any = {"context": context, **batches.item_of("ciphertext", ciphertext, associated_data)}
        return _ciphertext((yield from self.protocol.call(calls.rewrap(body))))

    def encrypt_batch(
        self,
        plaintexts: Iterable[bytes],
        context: str,
        associated_data: AssociatedData = None,
        usage: Union[Usage, str, None] = None,
    ) -> Steps[List[Union[bytes, CryptoServeError]]]:
        """Encrypts any number of messages on a node, up to 1,000 per request.

        associated_data is one value for all items, or a sequence with one value per item. The result has one entry per
        item, in order: the ciphertext, or the error of that item. An error that affects a whole request is raised.
        """
        shared = {"context": context} if usage is None else {"context": context, "usage": Usage(usage).value}
        items = batches.items_of("plaintext", plaintexts, associated_data)
        return (yield from batches.send(self.protocol, calls.encrypt_batch, shared, items, _ciphertext))

    def decrypt_batch(
        self, ciphertexts: Iterable[bytes], context: str, associated_data: AssociatedData = None
    ) -> Steps[List[Union[Decrypted, CryptoServeError]]]:
        """Decrypts any number of messages. See encrypt_batch."""
        items = batches.items_of("ciphertext", ciphertexts, associated_data)
        return (yield from batches.send(self.protocol, calls.decrypt_batch, {"context": context}, items, _decrypted))

    def rewrap_batch(
        self, ciphertexts: Iterable[bytes], context: str, associated_data: AssociatedData = None
    ) -> Steps[List[Union[bytes, CryptoServeError]]]:
        """Rewraps any number of messages. See encrypt_batch."""
        items = batches.items_of("ciphertext", ciphertexts, associated_data)
        return (yield from batches.send(self.protocol, calls.rewrap_batch, {"context": context}, items, _ciphertext))

    def mac_batch(
        self, messages: Iterable[bytes], key_id: str, version: Optional[int] = None
    ) -> Steps[List[Union[bytes, CryptoServeError]]]:
        """Computes the MACs of any number of messages with a named key. See encrypt_batch.

        Without a version, each request uses the key's active version.
        """
        shared: Dict[str, Any] = {"key": key_id} if version is None else {"key": key_id, "version": version}
        items = batches.items_of("message", messages)
        return (yield from batches.send(self.protocol, calls.mac_batch, shared, items, lambda r: a2b_base64(r["mac"])))

    def generate_data_key(
        self, context: str, associated_data: Optional[bytes] = None, size: int = 32
    ) -> Steps[DataKey]:
        """Generates a key of 16, 24, 32 or 64 bytes, and encrypts it in a context."""
        body: Any = {"context": context, "bytes": size}
        if associated_data:
            body["associated_data"] = text_of(octets(associated_data, "associated_data"))
        answer = yield from self.protocol.call(calls.data_key(body))
        return DataKey(a2b_base64(answer["plaintext"]), _ciphertext(answer), answer["key_id"])

    def unwrap_data_key(self, ciphertext: bytes, context: str, associated_data: Optional[bytes] = None) -> Steps[bytes]:
        """Decrypts the ciphertext of a DataKey."""
        return (yield from self.decrypt_result(ciphertext, context, associated_data)).plaintext

    def sign(self, data: bytes, key_id: str) -> Steps[bytes]:
        """Signs data with a named key, created with ``cryptoserve key create``."""
        body = {"key": key_id, "message": text_of(octets(data, "data"))}
        answer = yield from self.protocol.call(calls.sign(body))  # type: ignore[arg-type]
        return base64.b64decode(answer["signature"])

    def verify_signature(
        self, data: bytes, signature: bytes, key_id: Optional[str] = None, public_key: Optional[str] = None
    ) -> Steps[bool]:
        """Returns whether the signature is valid for data under the named key.

        public_key is accepted for compatibility with upstream CryptoServe, and is ignored.
        """
        if key_id is None:
            raise CryptoServeError(
                f"verify_signature requires key_id{' and does not support public_key' if public_key else ''}",
                hint="use the cryptography package for keys outside the appliance",
            )
        body = {
            "key": key_id,
            "message": text_of(octets(data, "data")),
            "signature": text_of(octets(signature, "signature")),
        }
        return (yield from self.protocol.call(calls.verify(body)))["valid"]  # type: ignore[arg-type]

    def health_check(self) -> Steps[bool]:
        """Returns whether any node is ready to serve requests. A node that is sealed or has lost quorum is not."""
        for _ in self.protocol.nodes.addresses + self.protocol.nodes.learned[:1]:
            try:
                if (yield from self.protocol.call(calls.ready()))["status"] == "ok":
                    return True
            except CryptoServeError:
                break
        return False

    def stream(
        self,
        act: str,
        source: Union[Source, AsyncSource],
        context: str,
        associated_data: Optional[bytes] = None,
        part: Tuple[int, Optional[int]] = (0, None),
    ) -> Steps[Answer]:
        """Starts a streaming operation and returns when the response headers arrive."""
        extra = octets(associated_data or b"", "associated_data")
        headers = stream_headers(extra)
        first, last = part
        if part != (0, None):
            length = source.length()
            if length is None or first < 0 or (last is not None and last < first):
                raise ValueError("a range requires 0 <= first <= last and a source of known length (a file or bytes)")
            headers["Range"] = f"bytes={first}-{'' if last is None else last}"
            headers["Content-Length"] = str(length)
        try:
            return (yield from self.protocol.exchange(stream_request(act, context), headers, source, stream=True))
        except ConnectionFailed as broken:
            if broken.sent:
                # A node stops reading a rejected stream, and some httpx versions then lose the error response. Repeat
                # the request with an empty body to obtain that error.
                with suppress(DecryptionError):
                    yield from self._whole(act, b"", context, stream_headers(extra))
            raise

    def _send(self, lane: Lane, item: Item) -> Steps[Any]:
        """Encrypts or decrypts one item on a node, together with concurrent calls if coalescing is enabled."""
        if self.coalescer and batches.size_of(item) <= coalescing.MAX_CALL_BYTES:
            return (yield Delegate(functools.partial(self.coalescer.submit, lane, item)))
        return (yield from coalescing.alone(self.protocol, lane, item))

    def _whole(self, act: str, data: bytes, context: str, headers: Dict[str, str]) -> Steps[bytes]:
        """Runs a streaming operation on in-memory data."""
        return (yield from self.protocol.exchange(stream_request(act, context), headers, data)).body


def _ciphertext(result: Any) -> bytes:
    return a2b_base64(result["ciphertext"])


def _decrypted(result: Any) -> Decrypted:
    return Decrypted(a2b_base64(result["plaintext"]), result["key_id"], result.get("rewrap", False))


def text_of(data: bytes) -> str:
    """Encodes bytes as standard base64."""
    return base64.b64encode(data).decode("ascii")


def stream_request(act: str, context: str) -> Request[bytes]:
    """Returns the request for a streaming operation."""
    return Request("POST", f"/api/v1/crypto/{act}", query={"context": context}, repeatable=True, raw=True)


def stream_headers(associated_data: bytes = b"") -> Dict[str, str]:
    """Returns the request headers for a streaming operation."""
    headers = {
        "Content-Type": "application/octet-stream",
        "Accept": "application/octet-stream, application/problem+json",
    }
    if associated_data:
        headers["X-Associated-Data"] = text_of(associated_data)
    return headers


def digest(data: bytes, algorithm: str = "sha256") -> str:
    """Computes a hex digest locally: sha256, sha384, sha512, sha3-256 or blake2b."""
    return hashlib.new(_named(algorithm, HASHES), octets(data, "data")).hexdigest()


def mac(data: bytes, key: bytes, algorithm: str = "hmac-sha256") -> str:
    """Computes a hex MAC locally: hmac-sha256 or hmac-sha512."""
    return hmac.new(octets(key, "key"), octets(data, "data"), _named(algorithm, MACS)).hexdigest()


def _named(algorithm: str, names: Dict[str, str]) -> str:
    try:
        return names[algorithm.lower()]
    except KeyError:
        known: List[str] = sorted(names)
        raise CryptoServeError(
            f"unsupported algorithm {algorithm!r}", hint=f"choose one of {', '.join(known)}"
        ) from None
