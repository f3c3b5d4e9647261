"""Batches, rewrapping and data keys against a real node."""

import json
from typing import Any, Callable, List, Tuple

import pytest

from cryptoserve_appliance import AuthorizationError, CryptoServe, Decrypted, DecryptionError, batches, calls, errors
from cryptoserve_appliance.protocol import Answer, Exchange

from .conftest import Node

CONTEXT = "user-pii"
Sent = List[Tuple[str, int]]


def record(crypto: Any, intercept: Callable[[str, int], Any] = lambda *_: None) -> Sent:
    """Records the route and item count of each data request. A response from intercept replaces the node's."""
    sent: Sent = []
    do = crypto._runner._do

    def recording(todo: Any) -> Any:
        if isinstance(todo, Exchange) and "/crypto/" in todo.url:
            sent.append((todo.url.split("/crypto/")[1], len(json.loads(todo.content).get("items", [None]))))
            return intercept(*sent[-1]) or do(todo)
        return do(todo)

    crypto._runner._do = recording
    return sent


def rejection(status: int, code: str, retry_after: int = 0) -> Answer:
    """Builds an error response."""
    headers = {"content-type": "application/problem+json", "retry-after": str(retry_after)}
    return Answer(status, headers, json.dumps({"code": code, "retryable": retry_after > 0}).encode())


def test_items_fail_independently(crypto: CryptoServe) -> None:
    """A batch is split by item count, keeps its order, and returns each error in its item's position."""
    plaintexts = [b"%d" % n for n in range(1001)] + [b""]
    extra = [b"row " + plaintext for plaintext in plaintexts]
    sent = record(crypto)
    ciphertexts: List[Any] = crypto.encrypt_batch(iter(plaintexts), CONTEXT, extra)
    assert sent == [("batch/encrypt", 1000), ("batch/encrypt", 2)]
    assert crypto.decrypt(ciphertexts[7], CONTEXT, b"row 7") == b"7"

    ciphertexts[3], extra[1000] = b"", b"another row"
    results = crypto.decrypt_batch(ciphertexts, CONTEXT, extra)
    assert [n for n, result in enumerate(results) if isinstance(result, DecryptionError)] == [3, 1000]
    assert [r.plaintext for r in results if isinstance(r, Decrypted)] == plaintexts[:3] + plaintexts[4:1000] + [b""]


def test_split_by_size(crypto: CryptoServe) -> None:
    """A large item is sent on its own, and one that exceeds the node's limit fails without being sent."""
    third = bytes(batches.MAX_BYTES // 3)
    sent = record(crypto)
    results = crypto.encrypt_batch([third, third, third, bytes(13 << 20), third * 4, b"a"], CONTEXT)
    assert [count for _, count in sent] == [2, 1, 1, 1]
    assert [type(result) for result in results] == [bytes, bytes, bytes, errors.TooLargeError, bytes, bytes]


def test_bad_batches(crypto: CryptoServe) -> None:
    """Invalid arguments and errors that affect a whole request are raised."""
    sent = record(crypto)
    assert crypto.encrypt_batch([], CONTEXT) == []
    bad: List[Any] = [b"one value", [b"a", "text"]]
    for plaintexts in bad:
        with pytest.raises(TypeError):
            crypto.encrypt_batch(plaintexts, CONTEXT)
    with pytest.raises(ValueError):
        crypto.encrypt_batch([b"a", b"b"], CONTEXT, [b"row 1"])
    assert not sent
    with pytest.raises(AuthorizationError):
        crypto.encrypt_batch([b"a"], "unknown")


def test_batch_larger_than_a_limit(node: Node, crypto: CryptoServe) -> None:
    """A batch that can never pass a limit is split, until the limit rejects requests only for the time being."""
    ciphertexts: List[Any] = crypto.encrypt_batch([b"a"] * 8, CONTEXT)
    grant: Any = {"context": CONTEXT, "encrypt": True, "decrypt": True, "budget": {"records": 5, "seconds": 3600}}
    with node.owner() as owner:
        owner.send(calls.change_application(str(crypto.app_id), {"team": "web", "description": "", "grants": [grant]}))
    sent = record(crypto)
    with pytest.raises(errors.RateLimitError):
        crypto.decrypt_batch(ciphertexts, CONTEXT)
    assert [count for _, count in sent] == [8, 4, 4]


def test_rewrap_and_data_keys(node: Node, crypto: CryptoServe) -> None:
    """After a rotation, decryption reports that a ciphertext should be rewrapped, until it is."""
    key = crypto.generate_data_key(CONTEXT, b"file 7", size=16)
    assert len(key.plaintext) == 16 and repr(key.plaintext) not in repr(key)
    assert crypto.unwrap_data_key(key.ciphertext, CONTEXT, b"file 7") == key.plaintext
    with node.owner() as owner:
        owner.send(calls.rotate_context(CONTEXT))
    stale = Decrypted(key.plaintext, key.key_id, rewrap=True)
    assert crypto.decrypt_result(key.ciphertext, CONTEXT, b"file 7") == stale
    assert crypto.decrypt_batch([key.ciphertext], CONTEXT, b"file 7") == [stale]

    rewrapped, failed = crypto.rewrap_batch([key.ciphertext, b"corrupt"], CONTEXT, b"file 7")
    assert isinstance(rewrapped, bytes) and isinstance(failed, DecryptionError)
    for ciphertext in (rewrapped, crypto.rewrap(key.ciphertext, CONTEXT, b"file 7")):
        result = crypto.decrypt_result(ciphertext, CONTEXT, b"file 7")
        assert result.plaintext == key.plaintext and not result.rewrap and result.key_id != key.key_id


def test_mac_batch(node: Node, crypto: CryptoServe) -> None:
    """MACs under a pinned key version do not change when the key is rotated."""
    with node.owner() as owner:
        owner.send(calls.create_key({"name": "batch-macs", "algorithm": "HMAC-SHA256", "context": CONTEXT}))
        macs = crypto.mac_batch([b"a", b"b", b"a"], "batch-macs")
        owner.send(calls.rotate_key("batch-macs", {"force": True}))
    assert macs[0] == macs[2] != macs[1]
    assert crypto.mac_batch([b"a"], "batch-macs", version=1) == macs[:1] != crypto.mac_batch([b"a"], "batch-macs")
