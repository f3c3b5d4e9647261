"""Request, retry and failover logic, without I/O.

The logic is written as generators ("steps") that yield an Exchange, a Pause or a Probe. The ``run`` module performs
these actions, either blocking or with asyncio.
"""

from __future__ import annotations

import itertools
import json
import random
import time
from dataclasses import dataclass, field
from typing import Any, Dict, Generator, List, Mapping, Optional, TypeVar, Union
from urllib.parse import urlencode

from .errors import AnswerError, CertificateError, ConnectionFailed, CryptoServeError, problem
from .request import Request
from .streams import AsyncSource, Source

A = TypeVar("A")

ATTEMPTS = 4
FIRST_PAUSE = 0.1
LONGEST_PAUSE = 5.0  # seconds; a longer Retry-After fails the call
REST = 5.0  # seconds to avoid a node after it fails
AWAY = (502, 503, 504)


@dataclass
class Exchange:
    """A step that sends one request to one node. The generator receives an Answer, or ConnectionFailed is raised."""

    method: str
    url: str
    headers: Dict[str, str] = field(repr=False)
    content: Any = field(default=b"", repr=False)  # bytes, or an iterable of chunks
    stream: bool = False  # leave the body of a successful response unread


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
    """A step that probes all nodes concurrently. The generator receives the nodes, with the first ready one first."""

    nodes: List[str]


Steps = Generator[Union[Exchange, Pause, Probe], Any, A]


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

    def refused(self, token: str, context: Optional[str]) -> bool:
        """Records that a token was rejected, possibly for one context only. Returns whether a new token may help."""
        return False


class Nodes:
    """The nodes of a cluster, in order of preference."""

    def __init__(self, addresses: List[str]) -> None:
        self.addresses = addresses
        self._probed = len(addresses) < 2
        self._rests: Dict[str, float] = {}

    def pick(self) -> Steps[str]:
        """Returns the first node that has not failed recently."""
        if not self._probed:
            self._probed = True
            self.addresses = yield Probe(self.addresses)
        now = time.monotonic()
        return min(self.addresses, key=lambda node: max(0.0, self._rests.get(node, 0.0) - now))

    def failed(self, node: str) -> bool:
        """Avoids a failed node for a while, and returns whether another node can be tried immediately."""
        now = time.monotonic()
        self._rests[node] = now + REST
        return any(self._rests.get(other, 0.0) <= now for other in self.addresses)


class Protocol:
    """Sends requests to one cluster."""

    def __init__(self, nodes: Nodes, tokens: Tokens) -> None:
        self.nodes = nodes
        self.tokens = tokens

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
        try:
            return json.loads(answer.body)  # type: ignore[no-any-return]  # the OpenAPI document defines A
        except ValueError:
            raise AnswerError("the response is not JSON") from None

    def exchange(
        self, request: Request[Any], headers: Dict[str, str], content: Any, token: str = "", stream: bool = False
    ) -> Steps[Answer]:
        """Sends a request with retries and failover, until it succeeds or a retry would be unsafe or futile."""
        query = urlencode({name: _text(value) for name, value in request.query.items() if value is not None})
        path = request.path + ("?" + query if query else "")
        context = str((request.body or request.query).get("context", ""))
        refused = False
        for tries in itertools.count(1):
            shown = token
            if request.authenticated:
                shown = token or (yield from self.tokens.token(self))
                headers["Authorization"] = "Bearer " + shown
            node = yield from self.nodes.pick()
            at_once = False
            try:
                answer: Answer = yield Exchange(request.method, node + path, headers, content, stream)
                if _useful(answer):
                    return answer
                names = {"APPLICATION": self.tokens.app_id, "CONTEXT": context}
                failure = problem(answer.status, answer.headers, answer.body, names)
                if answer.status in AWAY:
                    at_once = self.nodes.failed(node)
            except ConnectionFailed as error:
                failure = error
                at_once = self.nodes.failed(node)
            renewed = False
            if failure.code in ("unauthenticated", "forbidden") and request.authenticated and not token and not refused:
                refused = True
                renewed = self.tokens.refused(shown, context if failure.code == "forbidden" else None)
            if not renewed and (tries >= ATTEMPTS or not _may_repeat(failure, request.repeatable, at_once)):
                raise failure
            if isinstance(content, (Source, AsyncSource)) and not content.rewind():
                raise failure
            if not renewed and not at_once:
                yield Pause(max(failure.retry_after or 0.0, _pause(tries)))
        raise AssertionError("unreachable")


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
