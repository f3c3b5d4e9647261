"""Request, retry and failover logic, without I/O.

The logic is written as generators ("steps") that yield an Exchange, a Pause, a Wait, a Turn or a Delegate.
The ``run`` module performs these actions, either blocking or with asyncio.
"""

from __future__ import annotations

import itertools
import json
import math
import numbers
import random
import time
from concurrent.futures import Future
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any, Callable, Collection, Dict, Generator, List, Mapping, Optional, TypeVar, Union
from urllib.parse import urlencode

from . import advice, bodies, calls, labels, nodes
from .errors import AnswerError, CertificateError, ConnectionFailed, CryptoServeError, clean, http_date, problem
from .nodes import READY, Nodes
from .request import Request
from .server_warnings import WarningLog
from .streams import Upload

A = TypeVar("A")

ATTEMPTS = 4
FIRST_PAUSE = 0.1
LONGEST_PAUSE = 5.0  # seconds; a longer Retry-After fails the call
CONNECT_TIMEOUT = 10.0
KEYGEN_TIMEOUT = 1800.0  # seconds; the node enforces the deadline of the HSM's profile, which is shorter
TRIAL_WAIT = 0.8  # seconds that a call waits for any response during an outage
USER_AGENT = "cryptoserve-python"
AWAY = (502, 503, 504)
DOWNLOAD_TYPES = ("application/octet-stream", "application/x-ndjson", "application/yaml", "text/plain")
DATA_PATH = "/api/v1/crypto/"
REFRESH_PATH = calls.refresh({"refresh_token": ""}).path


class DefaultTimeout(float):
    """A timeout that the caller did not choose, and that therefore does not apply to long operations."""


TIMEOUT: float = DefaultTimeout(30.0)


def checked_timeout(timeout: object) -> float:
    """Validates a client's ``timeout`` argument. None selects the default."""
    if timeout is None or timeout is TIMEOUT:
        return TIMEOUT

    message = f"timeout must be a positive number of seconds, or None for the default, not {timeout!r}"
    if isinstance(timeout, bool) or not isinstance(timeout, numbers.Real):
        raise TypeError(message)
    if not float(timeout) > 0:  # also rejects NaN
        raise ValueError(message)
    return float(timeout)


@dataclass
class Exchange:
    """A step that sends one request to one node. The generator receives an Answer, or ConnectionFailed is raised."""

    method: str
    url: str
    headers: Dict[str, str] = field(repr=False)
    content: Any = field(default=b"", repr=False)  # bytes or an Upload
    stream: bool = False  # leave the body of a successful response unread
    watched: bool = False  # abandon the request if it is slow and the node fails a liveness probe
    ends_turn: bool = False  # see Turn
    verbatim: bool = False  # the body is not JSON; see check_encoding
    deadline: float = math.inf  # the monotonic time at which the request is abandoned
    # The longest wait for each socket operation, in seconds.
    connect_timeout: float = math.inf
    read_timeout: float = math.inf
    write_timeout: float = math.inf
    outage_after: float = math.inf  # seconds of silence that make an outage
    unobserved: float = 0.0  # seconds for which the client itself was stalled; set by Watch

    @property
    def node(self) -> str:
        """The URL of the node."""
        return "/".join(self.url.split("/", 3)[:3])


@dataclass
class Answer:
    """An HTTP response."""

    status: int
    headers: Mapping[str, str]
    body: bytes = field(default=b"", repr=False)
    response: Any = None  # for a stream, the transport's request, with the body unread
    warnings: List[str] = field(default_factory=list)  # the X-Warning headers, if the Exchange is verbatim

    @property
    def media(self) -> str:
        """The media type, without parameters."""
        return self.headers.get("content-type", "").partition(";")[0].strip().lower()

    @property
    def request_id(self) -> str:
        """The ID of the request in the node's logs, or ""."""
        return clean(self.headers.get("x-request-id", ""))

    @property
    def close_delimited(self) -> bool:
        """Whether the body ends with the connection, so that HTTP cannot detect a truncation."""
        chunked = "chunked" in self.headers.get("transfer-encoding", "").lower()
        return not chunked and not self.headers.get("content-length", "").isdigit()


@dataclass
class Pause:
    """Sleeps for the given number of seconds."""

    seconds: float


@dataclass
class Wait:
    """A step that waits for one of the probes to succeed. The generator receives that probe, or None."""

    probes: Collection[Future[bool]]
    deadline: float

    def seconds(self) -> Optional[float]:
        """Returns the remaining time, or None if it is unlimited."""
        return max(0.0, self.deadline - time.monotonic()) if self.deadline < math.inf else None


@dataclass
class Turn:
    """A step that waits until the client's concurrency limit admits another request.

    The turn lasts until an Exchange with ``ends_turn`` is complete. The token and the node are chosen during the turn,
    so that they cannot become stale while the call is queued. The wait does not count toward the timeout.
    """


@dataclass
class Delegate:
    """A step that calls a function, which may block or, with asyncio, must return an awaitable."""

    function: Callable[[], Any] = field(repr=False)


Steps = Generator[Union[Exchange, Pause, Wait, Turn, Delegate], Any, A]


class Tokens:
    """A source of access tokens. This base class always returns the same token."""

    def __init__(self, token: str = "") -> None:
        self._token = token

    @property
    def app_id(self) -> str:
        """The application ID, or "" if it is unknown."""
        return ""

    def token(self, protocol: Protocol) -> Steps[str]:
        """Returns a valid access token."""
        yield from ()
        return self._token

    def ready(self, protocol: Protocol) -> Steps[None]:
        """Obtains a credential if there is none yet."""
        yield from ()

    def refused(self, token: str, context: Optional[str]) -> bool:
        """Records that a token was rejected, possibly for one context only. Returns whether a new token may help."""
        return False

    def set_node_time(self, now: float) -> None:
        """Records the Unix time of a node that rejected a token. It is called before ``refused``."""

    def explain(self, token: str, failure: CryptoServeError) -> CryptoServeError:
        """Returns the error to raise after a node rejected a token and no retry is left."""
        return failure


class Protocol:
    """Sends requests to one cluster."""

    def __init__(self, nodes: Nodes, tokens: Tokens, timeout: float = TIMEOUT) -> None:
        self.nodes = nodes
        self.tokens = tokens
        self.timeout = timeout
        self.began: Optional[float] = None  # see timed
        self._warnings = WarningLog()

    def timed(self) -> Protocol:
        """Returns a copy whose requests share one timeout, which starts now unless it is already running."""
        timed = Protocol(self.nodes, self.tokens, self.timeout)
        timed._warnings = self._warnings
        timed.began = time.monotonic() if self.began is None else self.began
        return timed

    @property
    def deadline(self) -> float:
        """The monotonic time at which the running timeout expires."""
        return math.inf if self.began is None else self.began + self.timeout

    def can_refresh(self) -> bool:
        """Whether half of the timeout is left. A refresh is never cut short; see _set_limits."""
        return self.began is None or time.monotonic() - self.began < self.timeout / 2

    def pause(self, seconds: float, cause: str) -> Steps[None]:
        """Pauses while a call waits for ``cause``. Raises ConnectionFailed after the deadline."""
        self._check_deadline(cause)
        yield Pause(seconds)

    def polling(self, steps: Steps[A], cause: str) -> Steps[A]:
        """Runs steps that only pause, such as those of a file lock, until the deadline."""
        with closing(steps):
            try:
                while True:
                    todo = next(steps)
                    self._check_deadline(cause)
                    yield todo
            except StopIteration as end:
                return end.value  # type: ignore[no-any-return]

    def _check_deadline(self, cause: str) -> None:
        if time.monotonic() >= self.deadline:
            raise self._expired(cause)

    def _expired(self, cause: str) -> ConnectionFailed:
        text = f"the request was not sent, because it spent its timeout of {self.timeout:g} s waiting for {cause}"
        return ConnectionFailed(text, sent=False, hint=advice.TIMEOUT, timed_out=True)

    def admit(self) -> Steps[None]:
        """Raises ConnectionFailed if all nodes have been silent for the timeout, and still are.

        One call per second checks that. It waits only briefly, or these calls would soon occupy all workers.
        """
        silence = self.nodes.silence
        if not silence.lasts(self.timeout, self.nodes.usable()):
            return
        if not (silence.trial_due() and (yield self._wait(self.nodes.survey(), TRIAL_WAIT))):
            raise silence.error(self.timeout)

    def _take_turn(self) -> Steps[None]:
        """Waits for a turn with the timeout suspended, and fails if an outage has begun meanwhile."""
        queued_at = time.monotonic()
        yield Turn()
        if self.began is not None:
            self.began += time.monotonic() - queued_at

        yield from self.admit()

    def call(self, request: Request[A], token: str = "", decode: Callable[[bytes], Any] = json.loads) -> Steps[A]:
        """Sends a request and decodes the response. ``token`` overrides the token source."""
        headers = {"Accept": "application/json, application/problem+json"}
        if request.plan:
            headers["Act-Plan"] = request.plan
        content = b""
        if request.body is not None:
            headers["Content-Type"] = "application/json"
            content = bodies.encode(request.body)
        answer: Answer = yield from self.exchange(request, headers, content, token)
        if request.raw:
            _check_download(answer)
            return answer.body  # type: ignore[return-value]  # A is bytes
        if answer.status == 204:
            return None  # type: ignore[return-value]  # only for a message key request with if_available
        try:
            decoded: A = decode(answer.body)
        except ValueError:
            raise AnswerError("the response is not JSON") from None
        if isinstance(decoded, dict):
            self._warnings.add(decoded.get("warnings"))
        return decoded

    def exchange(
        self, request: Request[Any], headers: Dict[str, str], content: Any, token: str = "", stream: bool = False
    ) -> Steps[Answer]:
        """Sends a request with retries and failover, until it succeeds or a retry would be unsafe or futile."""
        return self.timed()._attempts(request, headers, content, token, stream)

    def _attempts(
        self, request: Request[Any], headers: Dict[str, str], content: Any, token: str, stream: bool
    ) -> Steps[Answer]:
        query = {name: _text(value) for name, value in request.query.items() if value is not None}
        path = request.path + ("?" + urlencode(query) if query else "")
        context = str((request.body or request.query).get("context", ""))
        own_token = request.authenticated and not token
        label = labels.current() if own_token else ""  # the other requests obtain tokens, which serve all callers
        # A stream may wait for another call that produces its input, so it cannot hold a turn or be sent twice at once.
        queued = own_token and not stream
        reads = request.method == "GET" and request.authenticated
        watched = request.repeatable and not stream and (reads or path.startswith(DATA_PATH) or path == READY)
        headers = {**headers, "User-Agent": USER_AGENT, "Accept-Encoding": "identity"}
        refused, avoid = False, ""
        failure: Optional[CryptoServeError] = None
        for tries in itertools.count(1):
            yield from self.admit()
            if queued:
                yield from self._take_turn()
            shown = (yield from self.tokens.token(self)) if own_token else token
            if request.authenticated and shown:  # there is no token if a client certificate is used
                headers = {**headers, "Authorization": "Bearer " + shown}
            if label:
                headers = {**headers, "X-Request-Id": labels.new_id(label)}
            node = yield from self._pick(avoid, check=stream or path == REFRESH_PATH)
            has_time = self.can_refresh() if path == REFRESH_PATH else time.monotonic() < self.deadline
            if not has_time:
                raise failure or self._expired("a node or a token")

            last = tries >= max(ATTEMPTS, len(self.nodes.usable()) + 1)
            watch = watched and not last and (self.nodes.has_alternative(node) or bool(self.nodes.learned))
            asks = self.nodes.discovery_due()
            sent = {**headers, "Cluster-Discovery": "1"} if asks else headers
            todo = Exchange(request.method, node + path, sent, content, stream, watch, queued, request.raw)
            self._set_limits(todo, request)

            at_once = False
            started = time.monotonic()
            try:
                answer = yield from self._send(todo)
                if asks:
                    self.nodes.learn(node, answer.headers.get("cluster-servers"))
                if _useful(answer, request):
                    if answer.status == 503 and path == READY:
                        yield from self._leave(node)
                    self._warnings.add(answer.warnings)
                    return answer
                names = {"APPLICATION": self.tokens.app_id, "CONTEXT": context}
                failure = problem(answer.status, answer.headers, answer.body, names)
                if failure.reason == "issuer-unreachable":  # the node still serves other credentials
                    at_once, avoid = self.nodes.has_alternative(node), node
                elif answer.status in AWAY:
                    at_once = yield from self._leave(node)
                if answer.status == 401 and (date := http_date(answer.headers.get("date", ""))) is not None:
                    self.tokens.set_node_time(date)
            except ConnectionFailed as error:
                failure = error
                now = time.monotonic()
                if now >= todo.deadline and now - started < self.timeout / 2:
                    raise  # the call used up its time elsewhere, so the node may be healthy
                at_once = yield from self._leave(node, error.timed_out)
                if error.timed_out and todo.deadline == math.inf and not at_once:
                    raise  # a retry would multiply the idle limit

            renewed = False
            if failure.code in ("unauthenticated", "forbidden") and own_token and not refused:
                refused = True
                renewed = self.tokens.refused(shown, context if failure.code == "forbidden" else None)
            if failure.code == "unauthenticated" and own_token and not renewed:
                raise self.tokens.explain(shown, failure)
            if not renewed and (last or not _may_repeat(failure, request.repeatable, at_once)):
                raise failure
            if isinstance(content, Upload) and not content.rewind():
                raise failure

            pause = 0.0 if renewed or at_once else max(failure.retry_after or 0.0, _pause(tries))
            if time.monotonic() + pause >= self.deadline:
                raise failure
            if not renewed and not at_once:
                yield Pause(pause)
        raise AssertionError("unreachable")

    def _set_limits(self, todo: Exchange, request: Request[Any]) -> None:
        """Gives an attempt the call's deadline or, for a stream or a long operation, idle limits."""
        now = time.monotonic()
        exempt = isinstance(self.timeout, DefaultTimeout) and (request.generates_key or request.long_running)
        if exempt:
            todo.read_timeout = KEYGEN_TIMEOUT if request.generates_key else math.inf
            todo.write_timeout = self.timeout
        elif request.raw:
            todo.read_timeout = todo.write_timeout = self.timeout
        elif request.path == REFRESH_PATH:
            # A node may execute an abandoned refresh after the next one, and so invalidate the token that was saved.
            todo.deadline = now + self.timeout
        else:
            todo.deadline = self.deadline

        todo.outage_after = self.timeout
        todo.connect_timeout = min(CONNECT_TIMEOUT, self.timeout)
        if self.nodes.has_alternative(todo.node):  # leave time to fail over
            todo.connect_timeout = min(CONNECT_TIMEOUT, self.timeout / 2)

    def _send(self, todo: Exchange) -> Steps[Answer]:
        """Makes one attempt, and records whether the node responded."""
        started = time.monotonic()
        began = started if self.began is None else self.began
        try:
            answer: Answer = yield todo
        except CertificateError:
            self.nodes.silence.heard()
            raise
        except ConnectionFailed as error:
            self.nodes.silence.failed(todo.node, error)
            if not advice.is_refusal(error):  # a refusal occupies no worker, and its error names the cause
                self.nodes.silence.extend(started + todo.unobserved)
            raise
        finally:
            if todo.deadline == math.inf:  # the duration of such an attempt does not count toward the timeout
                self.began = began + time.monotonic() - started
        self.nodes.silence.heard()
        return answer

    def _wait(self, probes: Collection[Future[bool]], seconds: float = math.inf) -> Wait:
        return Wait(probes, min(self.deadline, time.monotonic() + seconds))

    def _await_probes(self, probes: Collection[Future[bool]], seconds: float = math.inf) -> Steps[Any]:
        """Returns the first probe that succeeds, or None. A wait without any response counts toward an outage."""
        started = time.monotonic()
        first = yield self._wait(probes, seconds)

        if probes and self.nodes.silence.last_response < started:
            earliest = time.monotonic() - nodes.READY_TIMEOUT  # a longer wait may be a stall of the client
            self.nodes.silence.extend(max(started, earliest))
        return first

    def _leave(self, node: str, unresponsive: bool = False) -> Steps[bool]:
        """Marks a node as down, and returns whether another node is up."""
        if not self.nodes.failed(node, unresponsive) and self.nodes.learned:
            yield from self._await_probes(self.nodes.search(), nodes.LEARNED_WAIT)
        return self.nodes.has_alternative(node)

    def _pick(self, avoid: str, check: bool) -> Steps[str]:
        """Chooses a node. ``check`` first probes its liveness, for a request that cannot be abandoned once sent."""
        if probes := self.nodes.first_probes():
            if first := (yield from self._await_probes(probes)):
                self.nodes.prefer(probes[first])

        node = self.nodes.pick(avoid)
        for _ in self.nodes.addresses if check else ():
            if not self.nodes.has_alternative(node) or (
                yield from self._await_probes([self.nodes.probe_liveness(node)])
            ):
                break
            node = self.nodes.pick(avoid)
        return node


def check_encoding(answer: Answer) -> None:
    """Rejects a successful stream or download that a proxy has re-encoded."""
    if answer.status < 300 and answer.headers.get("content-encoding", "").strip().lower() not in ("", "identity"):
        raise AnswerError("a proxy re-encoded the stream (Content-Encoding)", hint=advice.ENCODING)


def check_origin(answer: Answer, status: int, types: Collection[str], headers: Collection[str]) -> None:
    """Rejects a stream or download that lacks a node's status, media type or headers, such as a proxy's login page."""
    missing = [name for name in headers if name not in answer.headers]
    if answer.status != status:
        reason = f"its status is {answer.status} instead of {status}"
    elif answer.media not in types:
        reason = f"its media type is {clean(answer.media)!r}"
    elif missing:
        reason = f"it lacks the header {missing[0].title()}"
    else:
        return
    raise AnswerError(f"the response is not from a node, or a proxy altered it: {reason}")


def _check_download(answer: Answer) -> None:
    check_origin(answer, 200, DOWNLOAD_TYPES, ("x-request-id",))
    if answer.close_delimited:
        raise AnswerError(
            "the download may be truncated, because it has neither a Content-Length nor chunked encoding",
            hint="configure the proxy in front of the node to use HTTP/1.1",
        )

    announced = answer.headers.get("x-content-length")
    if announced not in (None, str(len(answer.body))):
        raise AnswerError(
            f"a proxy altered the download: it has {len(answer.body)} bytes instead of {clean(announced)}"
        )


def _text(value: Any) -> Any:
    """Formats a query value for the API."""
    return str(value).lower() if isinstance(value, bool) else value


def _useful(answer: Answer, request: Request[Any]) -> bool:
    if answer.status == 503 and not request.raw:  # health endpoints return their normal body with 503
        return answer.media == "application/json"
    return answer.status < 300


def _may_repeat(failure: CryptoServeError, repeatable: bool, elsewhere: bool) -> bool:
    """Whether a retry may succeed and cannot execute a write twice."""
    if isinstance(failure, CertificateError):
        return elsewhere  # retrying the same node cannot help
    if isinstance(failure, ConnectionFailed):
        return repeatable or not failure.sent
    if (failure.retry_after or 0.0) > LONGEST_PAUSE and not elsewhere:
        return False
    # With these error codes, the node rejected the request before executing it.
    untouched = failure.code in ("rate-limited", "stale-replica")
    return (failure.retryable or elsewhere) and (repeatable or untouched)


def _pause(tries: int) -> float:
    longest: float = min(LONGEST_PAUSE, FIRST_PAUSE * 2 ** (tries - 1))
    return longest * random.uniform(0.5, 1)
