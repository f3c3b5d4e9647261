"""Client-side encryption, tested against the shared vectors and a real node."""

import base64
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any, Dict, List

import pytest

from cryptoserve_appliance import Client, CryptoServe, CryptoServeError, DecryptionError, calls, sealing, wire

from .conftest import ROOT, Node, tokens_of

VECTORS: Dict[str, Any] = json.loads((ROOT / "api" / "testdata" / "vectors.json").read_text())
octets = base64.b64decode


def key_of(vector: Dict[str, Any], head: bytes) -> sealing.MessageKey:
    """Builds a message key from a test vector."""
    answer: Any = {"key": vector["key"], "messages": 100}
    return sealing.MessageKey(head, answer, time.monotonic() + 60)


@pytest.mark.parametrize("vector", VECTORS["message_keys"], ids=lambda vector: str(vector["algorithm"]))
def test_vectors(vector: Dict[str, Any], monkeypatch: pytest.MonkeyPatch) -> None:
    """The same key, nonce and message produce the same frame as the node."""
    key = key_of(vector, octets(vector["head"]))
    for message in vector["messages"]:
        frame, extra = octets(message["ciphertext"]), octets(message["associated_data"])
        monkeypatch.setattr(os, "urandom", lambda _, nonce=octets(message["nonce"]): nonce)
        assert key.seal(octets(message["plaintext"]), extra) == frame
        assert sealing.head_of(frame) == octets(vector["head"])
        assert key.open(frame, extra) == octets(message["plaintext"])


@pytest.mark.parametrize("vector", VECTORS["refused"], ids=lambda vector: str(vector["why"]))
def test_refused_vectors(vector: Dict[str, Any]) -> None:
    """Invalid frames fail to decrypt."""
    frame = octets(vector["ciphertext"])
    with pytest.raises(DecryptionError):
        key_of(vector, sealing.head_of(frame)).open(frame, octets(vector["associated_data"] or ""))


def test_hash_and_mac_vectors() -> None:
    """Hashes and MACs match the node's."""
    for vector in VECTORS["hashes"]:
        assert CryptoServe.hash(octets(vector["data"]), vector["algorithm"]) == vector["hex"]
    for vector in VECTORS["macs"]:
        data, key = octets(vector["data"]), octets(vector["key"])
        assert CryptoServe.mac(data, key, vector["algorithm"].upper()) == vector["hex"]
    with pytest.raises(CryptoServeError, match="choose one of blake2b"):
        CryptoServe.hash(b"", "md5")


@pytest.fixture
def allowed(node: Node, crypto: CryptoServe) -> CryptoServe:
    """An application with a context that allows message keys."""
    with node.owner() as owner:
        if "sealed-here" not in [c["name"] for c in owner.send(calls.list_contexts())["contexts"]]:
            owner.send(calls.create_context({"name": "sealed-here", "client_key_seconds": 60}))
        grants: List[wire.Grant] = [{"context": "sealed-here", "encrypt": True, "decrypt": True}]
        change: wire.ChangeApplicationRequest = {"team": "", "description": "", "grants": grants}
        owner.send(calls.change_application(str(crypto.app_id), change))
    tokens_of(crypto).refused(tokens_of(crypto)._access, None)  # refresh: the old token lacks the new grant
    return crypto


def test_sealed_here(allowed: CryptoServe, node: Node) -> None:
    """Messages after the first are encrypted locally, and the node can decrypt them."""
    sealed = [allowed.encrypt(str(n).encode(), "sealed-here", b"row") for n in range(50)]
    assert allowed.cache_stats()["hits"] == 48
    assert len({sealing.head_of(frame) for frame in sealed}) == 2
    with Client(node.url, tokens_of(allowed)._access, ca=node.ca) as raw:
        frame = base64.b64encode(sealed[7]).decode()
        request = calls.decrypt({"context": "sealed-here", "ciphertext": frame, "associated_data": "cm93"})
        assert octets(raw.send(request)["plaintext"]) == b"7"

    hits = allowed.cache_stats()["hits"]
    assert [int(allowed.decrypt(frame, "sealed-here", b"row")) for frame in sealed] == list(range(50))
    assert allowed.cache_stats()["hits"] - hits == 47  # excludes the first message and the first two under the key
    with pytest.raises(DecryptionError):
        allowed.decrypt(sealed[9], "sealed-here", b"another row")
    assert allowed.invalidate_cache("sealed-here") == 2


def test_key_is_used_up(allowed: CryptoServe, monkeypatch: pytest.MonkeyPatch) -> None:
    """A key's message limit holds across threads, and doubles for the next key."""
    monkeypatch.setattr(sealing, "FIRST_MESSAGES", 10)
    allowed.encrypt(b"", "sealed-here")
    with ThreadPoolExecutor(8) as pool:
        frames = list(pool.map(lambda _: allowed.encrypt(b"x", "sealed-here"), range(200)))
    heads = [sealing.head_of(frame) for frame in frames]
    assert {heads.count(head) for head in set(heads)} >= {10, 20, 40}


def test_end_of_a_key(allowed: CryptoServe, monkeypatch: pytest.MonkeyPatch) -> None:
    """An expired key is not used, and its replacement has the same message limit."""
    first = [sealing.head_of(allowed.encrypt(b"x", "sealed-here")) for _ in range(3)][1:]
    now = time.monotonic()
    monkeypatch.setattr(sealing, "time", SimpleNamespace(monotonic=lambda: now + 61))
    assert first[0] == first[1] != sealing.head_of(allowed.encrypt(b"x", "sealed-here"))
    key = allowed._keys._keys[("sealed-here", b"")]
    assert key and key.messages == 1000


def test_not_allowed(crypto: CryptoServe) -> None:
    """Without message keys, the node encrypts and the client backs off from requesting keys."""
    for _ in range(5):
        assert crypto.decrypt(crypto.encrypt(b"x", "user-pii"), "user-pii") == b"x"
    assert crypto.cache_stats()["hits"] == 0 and list(crypto._keys._not_before) == ["user-pii"]


def test_full_cache_evicts_one_decryption_key() -> None:
    keys = sealing.Keys(2, 60)
    encrypting = [(f"customer-{n}", b"") for n in range(10)]
    decrypting = [("user-pii", bytes([n])) for n in range(5)]
    for place in encrypting + decrypting:
        keys._put(place, None)
    assert list(keys._keys) == encrypting + decrypting[1:]
