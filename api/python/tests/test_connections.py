"""Canceled, interrupted and failed-over calls free their connections."""

import asyncio
import functools
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable, Iterator, List

import pytest

from cryptoserve_appliance import AnswerError, ConnectionFailed, CryptoServe, StreamCutError, calls, nodes, pools

from .fake_node import PATIENCE, STREAM_HEADERS, Caller, FakeNode, Handler

Connect = Callable[..., Caller]


def stall(node: FakeNode, phase: str) -> None:
    """Makes a node hang in one phase of every request."""
    node.handshakes = phase != "handshake"
    node.on_request = Handler.hang_in_body if phase == "body" else Handler.hang


def give_up(caller: Caller, node: FakeNode, stream: bool) -> None:
    """Starts a call, and cancels or interrupts it once the node hangs."""
    hung = node.hung
    client = caller.client

    if isinstance(client, CryptoServe):

        def interrupt() -> None:
            node.wait_until(lambda: node.hung > hung)
            signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)

        with pytest.raises(KeyboardInterrupt):
            threading.Thread(target=interrupt).start()
            caller("encrypt_stream" if stream else "encrypt", b"", "context")
        return

    async def call() -> Any:
        return [piece async for piece in client.encrypt_stream(b"", "c")] if stream else await client.encrypt(b"", "c")

    pending = asyncio.run_coroutine_threadsafe(call(), caller.loop)
    node.wait_until(lambda: node.hung > hung)
    assert pending.cancel()


@pytest.fixture(autouse=True)
def few_connections(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Makes the first leaked connection block all later calls, and lets SIGINT interrupt a background job too."""
    monkeypatch.setattr(pools, "MAX_BUSY", 1)
    monkeypatch.setattr("cryptoserve_appliance.watch.LONGEST_WAIT", 0.05)  # a signal may arrive just before a wait
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, previous)


@pytest.mark.parametrize("phase", ["handshake", "headers", "body"])
@pytest.mark.parametrize("kind", ["single", "coalesced", "stream"])
def test_canceled_calls(connect: Connect, fake: FakeNode, phase: str, kind: str) -> None:
    caller = connect(max_concurrency=1, coalesce=kind == "coalesced")
    stall(fake, phase)
    for _ in range(3):
        give_up(caller, fake, kind == "stream")
        fake.wait_until(lambda: not fake.open)

    fake.resume()
    assert caller.encrypt() == caller.encrypt() == b"ok"
    assert fake.accepted == 4


@pytest.mark.parametrize("connect", ["asyncio"], indirect=True)
def test_canceled_at_every_step(connect: Connect, fake: FakeNode) -> None:
    """Cancels each call one iteration of the event loop later than the previous one."""
    caller = connect(max_concurrency=1)

    async def cancel_calls() -> None:
        for steps in range(100):
            call = asyncio.ensure_future(caller.client.encrypt(b"", "context"))
            for _ in range(steps):
                await asyncio.sleep(0)
            while call.cancel():
                await asyncio.sleep(0)

    asyncio.run_coroutine_threadsafe(cancel_calls(), caller.loop).result(PATIENCE)
    assert caller.encrypt() == b"ok"
    fake.wait_until(lambda: len(fake.open) == 1)


def test_abandoned_stream(connect: Connect, fake: FakeNode) -> None:
    caller = connect()
    stall(fake, "body")

    async def first_piece() -> Any:
        return await caller.client.encrypt_stream(b"", "context").__anext__()

    if isinstance(caller.client, CryptoServe):
        assert next(caller.client.encrypt_stream(b"", "context"))
    else:
        assert asyncio.run_coroutine_threadsafe(first_piece(), caller.loop).result(PATIENCE)
    fake.wait_until(lambda: not fake.open)

    fake.resume()
    assert caller.encrypt() == b"ok"


def test_truncated_stream(connect: Connect, fake: FakeNode) -> None:
    headers = {**STREAM_HEADERS, "Content-Length": "1000", "Connection": "close"}
    fake.on_request = lambda request: request.reply(headers=headers)
    with pytest.raises(StreamCutError):
        connect()("encrypt_stream", b"", "context")


def test_failing_source(connect: Connect, fake: FakeNode) -> None:
    """An error of a stream's input is not taken for a connection failure."""

    def source() -> Iterator[bytes]:
        yield b"first"
        raise BrokenPipeError("the input failed")

    stall(fake, "headers")
    with pytest.raises(BrokenPipeError, match="the input failed"):
        connect()("encrypt_stream", source(), "context")
    fake.wait_until(lambda: not fake.open)


@pytest.mark.parametrize("phase", ["handshake", "headers", "body"])
def test_failover(connect: Connect, fakes: List[FakeNode], monkeypatch: pytest.MonkeyPatch, phase: str) -> None:
    """A pending request leaves a node that fails its liveness probe, and closes its connection."""
    monkeypatch.setattr(nodes, "SLOW", 0.001)
    first, second = fakes
    caller = connect(first.url, second.url)
    stall(first, phase)

    def probe(node: str, *_: object) -> int:
        first.wait_until(lambda: first.hung)
        return 503 if node == first.url else 200

    caller.client._protocol.nodes._get = probe
    assert caller.encrypt() == b"ok"
    assert caller.client._protocol.nodes.pick() == second.url
    first.wait_until(lambda: not first.open)


def test_failover_adds_no_connections(connect: Connect, fakes: List[FakeNode]) -> None:
    first, second = fakes
    caller = connect(first.url, second.url)
    caller.encrypt()

    caller.client._protocol.nodes.prefer(second.url)
    caller.encrypt()
    first.wait_until(lambda: not first.open)


def test_slow_node_is_not_abandoned(connect: Connect, fakes: List[FakeNode], monkeypatch: pytest.MonkeyPatch) -> None:
    """A request is not repeated while its node responds to liveness probes."""
    monkeypatch.setattr(nodes, "SLOW", 0.001)
    first, second = fakes
    probes = threading.Semaphore(0)

    def probe(request: Handler) -> None:
        request.reply()
        probes.release()

    def slow(request: Handler) -> None:
        assert all(probes.acquire(timeout=PATIENCE) for _ in range(3))
        request.reply()

    first.on_probe, first.on_request = probe, slow
    assert connect(first.url, second.url).encrypt() == b"ok"
    assert (len(first.requests), len(second.requests)) == (1, 0)


def test_stale_connection(connect: Connect, fake: FakeNode) -> None:
    """A write, which is never repeated, succeeds after the node has closed the idle connection."""
    caller = connect()
    for _ in range(3):
        assert caller("send", calls.disable_key("key"))
        fake.disconnect()
    assert len(fake.requests) == 3


def test_expired_connection(connect: Connect, fake: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    """A connection is not reused after so long that a firewall may have forgotten it."""
    monkeypatch.setattr(pools, "KEEPALIVE", 0)
    caller = connect()
    assert caller.encrypt() == caller.encrypt()
    assert fake.accepted == 2
    fake.wait_until(lambda: len(fake.open) == 1)


@pytest.mark.parametrize("connect", ["blocking"], indirect=True)
@pytest.mark.parametrize("phase", ["handshake", "headers", "body"])
@pytest.mark.parametrize("method", ["encrypt", "encrypt_stream"])
def test_timeout_from_a_signal_handler(connect: Connect, fake: FakeNode, phase: str, method: str) -> None:
    """The application's own TimeoutError is neither a poll timeout nor a connection failure."""
    expired = TimeoutError("job timed out")

    def expire(*_: object) -> None:
        raise expired

    def interrupt() -> None:
        fake.wait_until(lambda: fake.hung)
        signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)

    stall(fake, phase)
    caller = connect(timeout=5)
    signal.signal(signal.SIGINT, expire)
    with pytest.raises(TimeoutError) as caught:
        threading.Thread(target=interrupt).start()
        caller(method, b"", "context")
    assert caught.value is expired


def test_no_library_retries(connect: Connect, fake: FakeNode) -> None:
    caller = connect()
    fake.on_request = Handler.drop
    with pytest.raises(ConnectionFailed) as caught:
        caller("send", calls.disable_key("key"))
    assert caught.value.sent

    fake.on_request = functools.partial(Handler.reply, status=307, headers={"Location": "/elsewhere"})
    with pytest.raises(AnswerError, match="status 307"):
        caller.encrypt()
    assert len(fake.requests) == 2


def test_queue_for_connections(connect: Connect, fake: FakeNode) -> None:
    caller = connect()
    with ThreadPoolExecutor(8) as pool:
        pending = [pool.submit(caller.encrypt) for _ in range(40)]
    assert {call.result() for call in pending} == {b"ok"}


def test_no_thread_per_call(connect: Connect, fakes: List[FakeNode], monkeypatch: pytest.MonkeyPatch) -> None:
    caller = connect(*(node.url for node in fakes))
    caller.encrypt()

    monkeypatch.setattr(threading.Thread, "start", lambda _: pytest.fail("a thread was started"))
    assert caller.encrypt() == b"ok"
