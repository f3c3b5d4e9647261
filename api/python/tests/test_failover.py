"""Failover from unresponsive nodes, and behavior under multiprocessing and asyncio."""

import asyncio
import json
import multiprocessing
import pickle
import socket
import threading
import time
import types
from concurrent.futures import wait
from typing import Any, Dict, Iterator, List, Optional, Type

import pytest

from cryptoserve_appliance import (
    AsyncCryptoServe,
    ConnectionFailed,
    CryptoServe,
    CryptoServeError,
    advice,
    nodes,
    watch,
)
from cryptoserve_appliance.protocol import Answer, Exchange

from .conftest import Node
from .test_failures import saved
from .test_tokens import age, file_of, works

A, B = "https://a", "https://b"


@pytest.fixture
def frozen(monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The URL of a port that accepts connections and never responds, like a suspended node."""
    monkeypatch.setattr(nodes, "SLOW", 0.01)
    monkeypatch.setattr(nodes, "LIVE_TIMEOUT", 0.05)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield f"https://127.0.0.1:{listener.getsockname()[1]}"


@pytest.fixture
def timeouts(monkeypatch: pytest.MonkeyPatch) -> List[str]:
    """The nodes at which a request, other than a probe, ran into a transport timeout."""
    found: List[str] = []
    check = watch.Watch.check

    def record(self: watch.Watch) -> float:
        found.extend([self.todo.node] * (time.monotonic() >= self.todo.deadline))
        return check(self)

    def convert(error: Exception, node: str, *args: Any, **options: Any) -> ConnectionFailed:
        failure = original(error, node, *args, **options)
        is_probe = threading.current_thread().name == "cryptoserve"
        found.extend([node] * (failure.timed_out and not is_probe))
        return failure

    original = advice.failure
    monkeypatch.setattr(advice, "failure", convert)
    monkeypatch.setattr(watch.Watch, "check", record)
    return found


@pytest.mark.parametrize("call", ["encrypt", "stream", "refresh", "awaited"])
def test_frozen_node(crypto: CryptoServe, node: Node, frozen: str, timeouts: List[str], call: str) -> None:
    """A call leaves a frozen node without waiting for its own timeout, and later calls avoid that node."""
    if call == "refresh":
        age(file_of(crypto))
    kind: Any = AsyncCryptoServe if call == "awaited" else CryptoServe
    both = kind("shop", "web", "test", server_url=[frozen, node.url], ca=node.ca)
    both._protocol.nodes.probed = True
    both._protocol.nodes._latency[node.url] = 60  # only the frozen node may miss the short liveness timeout
    if call == "awaited":
        sealed = asyncio.run(both.encrypt(b"hello", "user-pii"))
    elif call == "stream":
        sealed = b"".join(both.encrypt_stream(b"hello", "user-pii"))
    else:
        sealed = both.encrypt(b"hello", "user-pii")
    assert not timeouts and both._protocol.nodes.pick() == node.url
    assert crypto.decrypt(sealed, "user-pii") == b"hello"
    assert all(thread.daemon for thread in threading.enumerate() if thread.name == "cryptoserve")


def test_fork_during_probe(crypto: CryptoServe, node: Node, frozen: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """A forked child does not wait for a probe whose thread exists only in the parent."""
    both = saved(crypto, [frozen, node.url])
    both._protocol.nodes.probed = True
    both._protocol.nodes._latency[node.url] = 60
    release = threading.Event()
    both._protocol.nodes._probe(frozen, nodes.LIVE, lambda _: release.wait())
    child = multiprocessing.get_context("fork").Process(target=lambda: b"".join(both.encrypt_stream(b"x", "user-pii")))
    child.start()
    release.set()
    child.join(60)
    child.kill()
    assert child.exitcode == 0


def test_new_calls_avoid_a_node_with_overdue_calls(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = types.SimpleNamespace(monotonic=lambda: 100.0)
    monkeypatch.setattr(nodes, "time", clock)
    pool = nodes.Nodes(["a", "b"], lambda *_: 200)

    pool.still_pending("a", sent=99.5)
    assert pool.pick() == "a"

    pool.still_pending("a", sent=99.0)
    assert pool.pick() == "b"

    clock.monotonic = lambda: 101.0
    assert pool.pick() == "a"


def test_return_needs_readiness(monkeypatch: pytest.MonkeyPatch) -> None:
    """A node that failed is used again only after its readiness probe succeeds."""
    monkeypatch.setattr(nodes, "PROBE_INTERVAL", 0)
    status: Dict[str, Optional[int]] = {}
    cluster = nodes.Nodes([A, B], lambda node, path, timeout: status[node + path])
    cluster.failed(A)
    for status[A + nodes.READY], want in ((None, B), (503, B), (200, A)):
        cluster.pick()
        wait(list(cluster._probes.values()))
        assert cluster.pick() == want
        wait(list(cluster._probes.values()))


def test_health_check(crypto: CryptoServe, monkeypatch: pytest.MonkeyPatch) -> None:
    """The health check succeeds only if some node is ready."""
    assert crypto.health_check()

    def send(todo: Exchange) -> Answer:
        if todo.node == ready or not todo.url.endswith(nodes.READY):
            return Answer(200, {}, b'{"status": "ok"}')
        return Answer(503, {"content-type": "application/json"}, b'{"status": "unavailable"}')

    for ready in (B, ""):
        both = saved(crypto, [A, B])
        both._protocol.nodes.probed, both._protocol.nodes._get = True, lambda *_: 503
        monkeypatch.setattr(both._runner, "_send", send)
        assert both.health_check() == bool(ready)


def test_unreachable_issuer(crypto: CryptoServe, monkeypatch: pytest.MonkeyPatch) -> None:
    """A node that cannot reach a token's issuer is skipped for that call, but is not considered down."""

    def send(todo: Exchange) -> Answer:
        if todo.node == B:
            return Answer(200, {}, b'{"ciphertext": ""}')
        body = {"code": "unavailable", "reason": "issuer-unreachable", "retryable": True}
        return Answer(503, {"content-type": "application/problem+json"}, json.dumps(body).encode())

    both = saved(crypto, [A, B])
    both._protocol.nodes.probed, both._protocol.nodes._get = True, lambda *_: 200
    monkeypatch.setattr(both._runner, "_send", send)
    both.encrypt(b"hello", "user-pii")
    assert both._protocol.nodes.pick() == A


def test_gather_is_bounded(crypto: CryptoServe, monkeypatch: pytest.MonkeyPatch) -> None:
    """Calls beyond max_concurrency wait, also during a refresh, and canceled calls give up their turn."""
    age(file_of(crypto))
    other = AsyncCryptoServe("shop", "web", "test", enable_cache=False, max_concurrency=3)
    send, pending, peak = other._runner._send, [], []

    async def counted(todo: Exchange) -> Answer:
        pending.append(todo)
        peak.append(len(pending))
        try:
            return await send(todo)
        finally:
            pending.pop()

    async def program() -> None:
        async with other:
            await asyncio.gather(*(other.encrypt(b"x", "user-pii") for _ in range(20)))
            tasks = [asyncio.ensure_future(other.encrypt(b"x", "user-pii")) for _ in range(6)]
            await asyncio.sleep(0)
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            await asyncio.wait_for(other.encrypt(b"x", "user-pii"), 60)

    monkeypatch.setattr(other._runner, "_send", counted)
    asyncio.run(program())
    assert max(peak) == 3


def subclasses(kind: Type[CryptoServeError]) -> List[Type[CryptoServeError]]:
    """Returns an exception class and all classes derived from it."""
    return [kind] + [found for child in kind.__subclasses__() for found in subclasses(child)]


def test_errors_survive_pickling() -> None:
    """Every exception keeps its type, message and attributes, as multiprocessing requires."""
    for kind in subclasses(CryptoServeError):
        error = kind("failed", sent=True) if issubclass(kind, ConnectionFailed) else kind("failed", status_code=500)
        error.request_id = "request"
        copy = pickle.loads(pickle.dumps(error))
        assert (type(copy), str(copy), vars(copy)) == (kind, str(error), vars(error))


def test_no_denied_records(crypto: CryptoServe, monkeypatch: pytest.MonkeyPatch) -> None:
    """The node denies no request of an application that uses a context without message keys."""
    send, statuses = crypto._runner._send, []

    def record(todo: Exchange) -> Answer:
        answer = send(todo)
        statuses.append(answer.status)
        return answer

    monkeypatch.setattr(crypto._runner, "_send", record)
    for _ in range(3):
        works(crypto)
    assert sorted(statuses) == [200] * 6 + [204]  # six messages and one request for a message key
