"""Cryptographic operations as generators, shared by CryptoServe and AsyncCryptoServe."""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
from contextlib import suppress
from enum import Enum
from typing import Any, Dict, List, Optional, Tuple, Union

from . import calls
from .errors import ConnectionFailed, CryptoServeError, DecryptionError
from .protocol import Answer, Protocol, Steps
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


class Operations:
    """The operations of an application."""

    def __init__(self, protocol: Protocol, keys: Keys) -> None:
        self.protocol = protocol
        self.keys = keys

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
        body: Dict[str, Any] = {"plaintext": text_of(data), "context": context}
        if extra:
            body["associated_data"] = text_of(extra)
        if usage is not None:
            body["usage"] = Usage(usage).value
        answer = yield from self.protocol.call(calls.encrypt(body))  # type: ignore[arg-type]
        return base64.b64decode(answer["ciphertext"])

    def decrypt(self, ciphertext: bytes, context: str, associated_data: Optional[bytes] = None) -> Steps[bytes]:
        """Decrypts the output of encrypt, encrypt_file or encrypt_stream."""
        data = octets(ciphertext, "ciphertext", "decrypt_string")
        extra = octets(associated_data or b"", "associated_data")
        if len(data) > LONGEST_MESSAGE or is_stream(data):
            return (yield from self._whole("decrypt", data, context, stream_headers(extra)))
        key = yield from self.keys.to_open(self.protocol, context, data)
        if key:
            return key.open(data, extra)
        body: Dict[str, Any] = {"ciphertext": text_of(data), "context": context}
        if extra:
            body["associated_data"] = text_of(extra)
        answer = yield from self.protocol.call(calls.decrypt(body))  # type: ignore[arg-type]
        return base64.b64decode(answer["plaintext"])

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
        """Returns whether a node responds to a liveness probe."""
        try:
            yield from self.protocol.call(calls.live())
        except CryptoServeError:
            return False
        return True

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

    def _whole(self, act: str, data: bytes, context: str, headers: Dict[str, str]) -> Steps[bytes]:
        """Runs a streaming operation on in-memory data."""
        return (yield from self.protocol.exchange(stream_request(act, context), headers, data)).body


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
