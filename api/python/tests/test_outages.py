"""Queues, stalls of the client and slow requests are no outage. In a real outage, queued calls fail too."""

import asyncio
from typing import Any, Callable, List

import pytest

from cryptoserve_appliance import ConnectionFailed, silence
from cryptoserve_appliance.protocol import Answer
from cryptoserve_appliance.watch import Watch

from .fake_node import PATIENCE, RESULT, Caller, FakeNode
from .test_timeouts import Simulation, simulation  # noqa: F401

Connect = Callable[..., Caller]
only_async = pytest.mark.parametrize("connect", ["asyncio"], indirect=True)


def transport(caller: Caller, send: Callable[[Watch], Answer]) -> None:
    """Replaces a client's transport."""

    async def awaited(watch: Watch) -> Answer:
        await asyncio.sleep(0)
        return send(watch)

    caller.client._runner._transport.send = awaited if hasattr(caller.client, "__aenter__") else send


def gather(caller: Caller, count: int) -> List[Any]:
    """Makes concurrent calls, and returns their results or errors."""

    async def calls() -> List[Any]:
        pending = [caller.client.encrypt(b"", "c") for _ in range(count)]
        return list(await asyncio.gather(*pending, return_exceptions=True))

    return asyncio.run_coroutine_threadsafe(calls(), caller.loop).result(PATIENCE)


def hang(clock: Simulation, watch: Watch) -> Answer:
    """Waits as a transport does for a response that never arrives."""
    while True:
        clock.now += max(watch.check(), 0.001)


@pytest.fixture
def clock(simulation: Simulation) -> Simulation:  # noqa: F811
    """A simulated clock. Probes run in the calling thread."""
    return simulation


@only_async
@pytest.mark.parametrize("coalesce", [False, True])
def test_long_queue(connect: Connect, clock: Simulation, monkeypatch: pytest.MonkeyPatch, coalesce: bool) -> None:
    def slow(_: Watch) -> Answer:
        clock.now += 20
        return Answer(200, {}, RESULT)

    monkeypatch.setattr("cryptoserve_appliance.batches.MAX_ITEMS", 1)
    caller = connect(max_concurrency=1, coalesce=coalesce)
    transport(caller, slow)
    assert gather(caller, 10) == [b"ok"] * 10


@only_async
@pytest.mark.parametrize("coalesce", [False, True])
@pytest.mark.parametrize("count", [1, 2])
def test_queue_in_outage(
    connect: Connect, fakes: List[FakeNode], clock: Simulation, coalesce: bool, count: int
) -> None:
    caller = connect(*(node.url for node in fakes[:count]), max_concurrency=1, coalesce=coalesce)
    caller.client._protocol.nodes._get = lambda *_: None
    transport(caller, lambda watch: hang(clock, watch))

    errors = gather(caller, 50)
    assert all(isinstance(error, ConnectionFailed) for error in errors)
    assert "no node has responded" in str(errors[-1])
    assert clock.now < 1032


def assert_no_outage(caller: Caller, monkeypatch: pytest.MonkeyPatch) -> None:
    """Checks that a call is sent even if it is not the trial."""
    monkeypatch.setattr(silence.Silence, "trial_due", lambda _: False)
    transport(caller, lambda _: Answer(200, {}, RESULT))
    assert caller.encrypt() == b"ok"


@pytest.mark.parametrize("idle_limit", [False, True])
def test_stalled_client(connect: Connect, clock: Simulation, monkeypatch: pytest.MonkeyPatch, idle_limit: bool) -> None:
    """The time for which the event loop was blocked, or the process suspended, is not silence."""

    def stalled(watch: Watch) -> Answer:
        watch.check()
        clock.now += 100
        if not idle_limit:
            watch.check()
        raise ConnectionFailed("timed out", sent=True, timed_out=True)

    caller = connect()
    caller.client._protocol.nodes._get = lambda *_: None
    transport(caller, stalled)
    with pytest.raises(ConnectionFailed):
        caller.encrypt()
    assert_no_outage(caller, monkeypatch)


@pytest.mark.parametrize("phase", ["headers", "body"])
def test_slow_request(connect: Connect, clock: Simulation, monkeypatch: pytest.MonkeyPatch, phase: str) -> None:
    caller = connect()
    cluster = caller.client._protocol.nodes
    cluster._get = lambda *_: 200

    def slow(watch: Watch) -> Answer:
        if phase == "body":
            watch.responded()
        else:
            cluster.silence.heard()  # the response to a concurrent call
        return hang(clock, watch)

    transport(caller, slow)
    with pytest.raises(ConnectionFailed):
        caller.encrypt()
    assert_no_outage(caller, monkeypatch)


@only_async
def test_silent_from_the_start(connect: Connect, fakes: List[FakeNode], clock: Simulation) -> None:
    """The wait for a client's first probes counts as silence."""
    caller = connect(*(node.url for node in fakes), timeout=2, max_concurrency=1)
    cluster = caller.client._protocol.nodes
    cluster.probed = False
    cluster._get = lambda *_: None
    transport(caller, lambda watch: hang(clock, watch))

    async def wait(_: object) -> None:
        clock.now = max(clock.now, 1002)

    caller.client._runner._wait = wait
    assert all(isinstance(error, ConnectionFailed) for error in gather(caller, 5))
    assert clock.now == 1002
