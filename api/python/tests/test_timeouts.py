"""The timeout bounds a whole request, and an outage makes calls fail immediately."""

import fcntl
import time
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable, List, Optional

import pytest

from cryptoserve_appliance import ConnectionFailed, RateLimitError, ServerError, calls, files, nodes, silence
from cryptoserve_appliance.protocol import TIMEOUT, Answer, Exchange, Pause, Protocol, Steps, Tokens, Turn, Wait
from cryptoserve_appliance.request import Request
from cryptoserve_appliance.tokens import ApplicationTokens

from .fake_node import Caller, FakeNode, Handler

A, B = "https://a", "https://b"
READ, WRITE = calls.list_keys(), calls.disable_key("key")
DOWNLOAD: Request[bytes] = Request("GET", "/", repeatable=True, raw=True)
Connect = Callable[..., Caller]


class Simulation:
    """Runs the protocol against nodes that all behave alike, with a simulated clock and a timeout of 30 seconds."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.now = 1000.0
        self.answer: Optional[Answer] = None  # None: the nodes are silent
        self.sent: List[Exchange] = []
        self.probes = 0
        self.queueing = 0.0
        self.refuses = False
        self.nodes = nodes.Nodes([A], self._probe)
        self.protocol = Protocol(self.nodes, Tokens("token"), 30.0)
        monkeypatch.setattr(time, "monotonic", lambda: self.now)
        monkeypatch.setattr(nodes, "background", self._immediately)

    def _immediately(self, work: Callable[[], Any]) -> "Future[Any]":
        future: Future[Any] = Future()
        future.set_result(work())
        return future

    def _probe(self, *_: object) -> Optional[int]:
        self.probes += 1
        return self.answer.status if self.answer else None

    def _do(self, todo: Any) -> Any:
        if isinstance(todo, Turn):
            self.now += self.queueing
            return True
        if isinstance(todo, Pause):
            self.now += todo.seconds
            return None
        if isinstance(todo, Wait):
            return next((probe for probe in todo.probes if probe.result()), None)

        self.sent.append(todo)
        if self.answer:
            return self.answer
        if self.refuses:
            self.now += 1
            refused = ConnectionFailed("refused", sent=False)
            refused.__cause__ = ConnectionRefusedError()
            return refused
        self.now = min(todo.deadline, self.now + todo.read_timeout)
        return ConnectionFailed("no response", sent=True, timed_out=True)

    def run(self, request: Any) -> Any:
        """Returns the result or the error of a request."""
        steps: Steps[Any] = self.protocol.call(request)
        try:
            todo = next(steps)
            while True:
                done = self._do(todo)
                todo = steps.throw(done) if isinstance(done, Exception) else steps.send(done)
        except StopIteration as end:
            return end.value
        except (ConnectionFailed, RateLimitError) as error:
            return error


@pytest.fixture
def simulation(monkeypatch: pytest.MonkeyPatch) -> Simulation:
    return Simulation(monkeypatch)


@pytest.mark.parametrize("call", [READ, WRITE, DOWNLOAD])
def test_silent_node(simulation: Simulation, call: Any) -> None:
    assert simulation.run(call).sent
    assert simulation.now == 1030


def test_queueing_does_not_count(simulation: Simulation) -> None:
    simulation.queueing = 100
    assert simulation.run(READ).sent
    assert simulation.now == 1130


def test_queued_retry(simulation: Simulation) -> None:
    simulation.queueing = 100
    simulation.answer = Answer(503, {})
    with pytest.raises(ServerError):
        simulation.run(READ)
    assert len(simulation.sent) == 4


def test_pauses_count(simulation: Simulation) -> None:
    simulation.protocol.timeout = 7
    headers = {"content-type": "application/problem+json", "retry-after": "5"}
    simulation.answer = Answer(429, headers, b'{"code": "rate-limited", "retryable": true}')
    assert isinstance(simulation.run(READ), RateLimitError)
    assert (simulation.now, len(simulation.sent)) == (1005, 2)


def test_streams_have_an_idle_limit(simulation: Simulation) -> None:
    """A stream has no deadline, and still fails over after its idle limit."""
    simulation.nodes.add([B])
    simulation.run(DOWNLOAD)
    assert [(todo.node, todo.read_timeout) for todo in simulation.sent] == [(A, 30), (B, 30)]


def test_outage(simulation: Simulation) -> None:
    simulation.run(READ)
    for _ in range(40):
        error = simulation.run(WRITE)
        assert not error.sent and "no node has responded for at least 30 s" in str(error)
        assert str(error).endswith("the last error was: no response; " + ConnectionFailed.hint)
        simulation.now += 0.25
    assert (len(simulation.sent), simulation.probes, simulation.now) == (1, 10, 1040)

    simulation.answer = Answer(200, {}, b"{}")
    assert [simulation.run(WRITE) for _ in range(3)] == [{}] * 3


def test_refusals_are_no_outage(simulation: Simulation) -> None:
    simulation.refuses = True
    for _ in range(30):
        assert str(simulation.run(READ)).startswith("refused")


def test_one_silent_node_is_no_outage(simulation: Simulation) -> None:
    simulation.nodes.add([B])
    simulation.run(WRITE)
    simulation.run(WRITE)
    assert [todo.node for todo in simulation.sent] == [A, B]
    assert not simulation.run(WRITE).sent


def test_old_outage_is_forgotten(simulation: Simulation) -> None:
    """After a long time without calls, concurrent calls do not fail on outdated evidence."""
    simulation.run(READ)
    simulation.now += 3600
    assert simulation.run(READ).sent


@pytest.fixture
def expired(tmp_path: Path) -> Path:
    """A credential file whose access token must be refreshed."""
    files.write(tmp_path / "app.json", {"refresh_token": "refresh"})
    return tmp_path / "app.json"


def test_refresh_counts(simulation: Simulation, expired: Path) -> None:
    simulation.protocol.tokens = ApplicationTokens({"app_name": "app", "environment": ""}, False, [A], expired)
    with open(files.lock_of(expired), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert "renew the credential" in str(simulation.run(READ))
    assert round(simulation.now) == 1030 and not simulation.sent


def test_refresh_is_not_cut_short(simulation: Simulation, expired: Path) -> None:
    """A refresh is sent only if it can have the whole timeout, without delaying its call by more than half of it."""
    tokens = ApplicationTokens({"app_name": "app", "environment": ""}, False, [A], expired)
    simulation.protocol.tokens = tokens
    simulation.protocol.began = simulation.now - 16
    assert not simulation.run(READ).sent
    assert tokens._failure is None  # it says nothing about other calls

    simulation.protocol.began = simulation.now - 10
    simulation.run(READ)
    assert [todo.deadline for todo in simulation.sent] == [1030]
    assert files.read(expired) == {"refresh_token": "refresh"}


def test_due_refresh_is_not_starved(simulation: Simulation, expired: Path) -> None:
    """Neither a long queue nor a call with too little time left postpones a refresh."""
    tokens = ApplicationTokens({"app_name": "app", "environment": ""}, False, [A], expired)
    tokens._ends = time.time() + 200
    simulation.protocol.tokens = tokens
    simulation.answer = Answer(200, {}, b'{"access_token": "new", "refresh_token": "next"}')
    simulation.protocol.began = simulation.now - 16
    simulation.run(READ)

    simulation.protocol.began = None
    simulation.queueing = 20
    simulation.run(READ)
    assert files.read(expired)["refresh_token"] == "next"


@pytest.mark.parametrize("coalesce", [False, True])
def test_frozen_node(connect: Connect, fake: FakeNode, monkeypatch: pytest.MonkeyPatch, coalesce: bool) -> None:
    """Concurrent calls time out, later ones are not sent, and the client recovers."""
    monkeypatch.setattr(silence, "TRIAL_INTERVAL", 0)
    monkeypatch.setattr(silence, "MEMORY", 3600)
    monkeypatch.setattr("cryptoserve_appliance.protocol.TRIAL_WAIT", 3600)
    caller = connect(timeout=0.1, max_concurrency=2, coalesce=coalesce)
    cluster = caller.client._protocol.nodes
    cluster._get = lambda *_: None
    fake.freeze()

    with ThreadPoolExecutor(6) as pool:
        errors = [call.exception() for call in [pool.submit(caller.encrypt) for _ in range(6)]]
    assert all(isinstance(error, ConnectionFailed) and error.timed_out and not error.sent for error in errors)
    with pytest.raises(ConnectionFailed):
        caller.encrypt()
    fake.wait_until(lambda: not fake.open)

    fake.resume()
    cluster._get = lambda *_: 200
    caller.client._protocol.timeout = 60
    assert caller.encrypt() == b"ok"


def test_trickling_response(connect: Connect, fake: FakeNode) -> None:
    """The timeout ends a response that keeps arriving."""

    def trickle(request: Handler) -> None:
        request.reply(b"", headers={"Content-Length": str(1 << 40)})
        while True:
            request.wfile.write(b" ")
            time.sleep(0.01)

    fake.on_request = trickle
    with pytest.raises(ConnectionFailed, match="timed out"):
        connect(timeout=0.2).encrypt()


@pytest.mark.parametrize("timeout", ["5", (1, 2), 0, -1, float("nan"), True])
def test_invalid_timeout(connect: Connect, timeout: Any) -> None:
    with pytest.raises((TypeError, ValueError), match="timeout must be a positive number of seconds"):
        connect(timeout=timeout)


def test_default_timeout(connect: Connect) -> None:
    caller = connect(timeout=None)
    assert caller.encrypt() == b"ok"
    assert caller.client._protocol.timeout is TIMEOUT
