"""Request, retry and failover logic, without I/O.

The logic is written as generators ("steps") that yield an Exchange, a Pause, a Probe, a Search, a Turn or a Delegate.
The ``run`` module performs these actions, either blocking or with asyncio.
"""

from __future__ import annotations

import itertools
import json
import random
from dataclasses import dataclass, field
from typing import Any, Callable, Dict, Generator, Mapping, Optional, TypeVar, Union
from urllib.parse import urlencode

import httpx

from . import calls
from .errors import AnswerError, CertificateError, ConnectionFailed, CryptoServeError, http_date, problem
from .nodes import READY, Nodes
from .request import Request
from .server_warnings import WarningLog
from .streams import AsyncSource, Source

A = TypeVar("A")

ATTEMPTS = 4
FIRST_PAUSE = 0.1
LONGEST_PAUSE = 5.0  # seconds; a longer Retry-After fails the call
AWAY = (502, 503, 504)
DATA_PATH = "/api/v1/crypto/"
REFRESH_PATH = calls.refresh({"refresh_token": ""}).path


@dataclass
class Exchange:
    """A step that sends one request to one node. The generator receives an Answer, or ConnectionFailed is raised."""

    method: str
    url: str
    headers: Dict[str, str] = field(repr=False)
    content: Any = field(default=b"", repr=False)  # bytes, or an iterable of chunks
    stream: bool = False  # leave the body of a successful response unread
    watched: bool = False  # abandon the request if it is slow and the node fails a liveness probe
    ends_turn: bool = False  # see Turn
    generates_key: bool = False  # see Request
    long_running: bool = False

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
    response: Any = None  # for a stream, the httpx.Response with its body unread

    @property
    def media(self) -> str:
        """The media type, without parameters."""
        return self.headers.get("content-type", "").partition(";")[0].strip().lower()


@dataclass
class Pause:
    """Sleeps for the given number of seconds."""

    seconds: float


@dataclass
class Probe:
    """A step that waits for a liveness probe of one node, or without a node for the initial readiness probes."""

    node: str = ""


class Search:
    """A step that waits briefly for a learned node to pass its readiness probe; see ``Nodes.search``."""


class Turn:
    """A step that waits until the client's concurrency limit admits another request.

    The turn lasts until an Exchange with ``ends_turn`` is complete. The token and the node are chosen during the turn,
    so that they cannot become stale while the call is queued.
    """


@dataclass
class Delegate:
    """A step that calls a function, which may block or, with asyncio, must return an awaitable."""

    function: Callable[[], Any] = field(repr=False)


Steps = Generator[Union[Exchange, Pause, Probe, Search, Turn, Delegate], Any, A]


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

    def __init__(self, nodes: Nodes, tokens: Tokens) -> None:
        self.nodes = nodes
        self.tokens = tokens
        self._warnings = WarningLog()

    def call(self, request: Request[A], token: str = "") -> Steps[A]:
        """Sends a request and decodes the response. ``token`` overrides the token source."""
        headers = {"Accept": "application/json, application/problem+json"}
        if request.plan:
            headers["Act-Plan"] = request.plan
        content = b""
        if request.body is not None:
            headers["Content-Type"] = "application/json"
            content = json.dumps(request.body, ensure_ascii=False, separators=(",", ":")).encode()
        answer: Answer = yield from self.exchange(request, headers, content, token)
        if request.raw:
            return answer.body  # type: ignore[return-value]  # A is bytes
        if answer.status == 204:
            return None  # type: ignore[return-value]  # only for a message key request with if_available
        try:
            decoded: A = json.loads(answer.body)
        except ValueError:
            raise AnswerError("the response is not JSON") from None
        if isinstance(decoded, dict):
            self._warnings.add(decoded.get("warnings"))
        return decoded

    def exchange(
        self, request: Request[Any], headers: Dict[str, str], content: Any, token: str = "", stream: bool = False
    ) -> Steps[Answer]:
        """Sends a request with retries and failover, until it succeeds or a retry would be unsafe or futile."""
        query = urlencode({name: _text(value) for name, value in request.query.items() if value is not None})
        path = request.path + ("?" + query if query else "")
        context = str((request.body or request.query).get("context", ""))
        own_token = request.authenticated and not token
        # A stream may wait for another call that produces its input, so it cannot hold a turn or be sent twice at once.
        queued = own_token and not stream
        reads = request.method == "GET" and request.authenticated
        watched = request.repeatable and not stream and (reads or path.startswith(DATA_PATH) or path == READY)
        refused, avoid = False, ""
        for tries in itertools.count(1):
            if queued:
                yield Turn()
            shown = (yield from self.tokens.token(self)) if own_token else token
            if request.authenticated and shown:  # there is no token if a client certificate is used
                headers = {**headers, "Authorization": "Bearer " + shown}
            node = yield from self._pick(avoid, check=stream or path == REFRESH_PATH)
            last = tries >= max(ATTEMPTS, len(self.nodes.usable()) + 1)
            watch = watched and not last and (self.nodes.has_alternative(node) or bool(self.nodes.learned))
            asks = self.nodes.discovery_due()
            sent = {**headers, "Cluster-Discovery": "1"} if asks else headers
            at_once = False
            try:
                answer: Answer = yield Exchange(
                    request.method,
                    node + path,
                    sent,
                    content,
                    stream,
                    watch,
                    queued,
                    request.generates_key,
                    request.long_running,
                )
                if asks:
                    self.nodes.learn(node, answer.headers.get("cluster-servers"))
                if _useful(answer):
                    if answer.status == 503 and path == READY:
                        yield from self._leave(node)
                    if request.raw:
                        self._warnings.add(httpx.Headers(answer.headers).get_list("x-warning"))
                    return answer
                names = {"APPLICATION": self.tokens.app_id, "CONTEXT": context}
                failure = problem(answer.status, answer.headers, answer.body, names)
                if failure.reason == "issuer-unreachable":  # the node still serves other credentials
                    at_once, avoid = self.nodes.has_alternative(node), node
                elif answer.status in AWAY:
                    at_once = yield from self._leave(node)
                if answer.status == 401 and (now := http_date(answer.headers.get("date", ""))) is not None:
                    self.tokens.set_node_time(now)
            except ConnectionFailed as error:
                failure = error
                at_once = yield from self._leave(node, error.timed_out)
            renewed = False
            if failure.code in ("unauthenticated", "forbidden") and own_token and not refused:
                refused = True
                renewed = self.tokens.refused(shown, context if failure.code == "forbidden" else None)
            if failure.code == "unauthenticated" and own_token and not renewed:
                raise self.tokens.explain(shown, failure)
            if not renewed and (last or not _may_repeat(failure, request.repeatable, at_once)):
                raise failure
            if isinstance(content, (Source, AsyncSource)) and not content.rewind():
                raise failure
            if not renewed and not at_once:
                yield Pause(max(failure.retry_after or 0.0, _pause(tries)))
        raise AssertionError("unreachable")

    def _leave(self, node: str, unresponsive: bool = False) -> Steps[bool]:
        """Marks a node as down, and returns whether another node is up."""
        if not self.nodes.failed(node, unresponsive) and self.nodes.learned:
            yield Search()
        return self.nodes.has_alternative(node)

    def _pick(self, avoid: str, check: bool) -> Steps[str]:
        """Chooses a node. ``check`` first probes its liveness, for a request that cannot be abandoned once sent."""
        if not self.nodes.probed:
            yield Probe()
        node = self.nodes.pick(avoid)
        for _ in self.nodes.addresses if check else ():
            if not self.nodes.has_alternative(node) or (yield Probe(node)):
                break
            node = self.nodes.pick(avoid)
        return node


def _text(value: Any) -> Any:
    """Formats a query value for the API."""
    return str(value).lower() if isinstance(value, bool) else value


def _useful(answer: Answer) -> bool:
    if answer.status == 503:  # health endpoints return their normal body with 503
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
