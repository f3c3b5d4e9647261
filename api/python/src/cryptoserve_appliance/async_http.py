"""Sends requests with httpx, in an asyncio event loop.

A cancellation can corrupt an httpx pool or leak its socket. Therefore each connection has its own pool, which is
discarded after any incomplete request, and this module closes the socket.
"""

from __future__ import annotations

import asyncio
import math
import os
import socket
import ssl
from contextlib import suppress
from typing import Any, AsyncIterator, Dict, Optional, Set

import httpx

from . import advice, pools, proxies
from .errors import ConnectionFailed
from .protocol import Answer, check_encoding
from .tls import Trust
from .watch import Watch

BROKEN = (httpx.TransportError, ssl.SSLError)  # older httpx versions do not wrap every TLS error
ONE_CONNECTION = httpx.Limits(max_connections=1, keepalive_expiry=None)
# Seconds that the TCP handshake of an abandoned request may continue. anyio leaks a socket if it is canceled just as
# the handshake completes.
CONNECT_GRACE = 0.25


def event_loop() -> object:
    """Identifies the running event loop."""
    return os.getpid(), asyncio.get_running_loop()


class _Connection:
    """An httpx pool of one connection, which it replaces if the node has closed it."""

    def __init__(self, node: str, trust: Trust) -> None:
        proxy = _proxy(node, trust)
        try:
            self.pool = httpx.AsyncHTTPTransport(verify=trust.for_nodes(), limits=ONE_CONNECTION, proxy=proxy)
        except ImportError as error:
            if proxy is None or proxy.url.scheme != "socks5":
                raise
            text = "the async client needs the package socksio for a SOCKS5 proxy"
            hint = "run 'pip install socksio', or add the server to NO_PROXY"
            raise ConnectionFailed(text, sent=False, hint=hint) from error
        self.tcp: Any = None  # httpcore's network stream

    def shut_down(self) -> None:
        """Makes all pending and further socket operations fail."""
        if self.tcp:
            with suppress(OSError, TypeError, AttributeError):  # it is closed, or uvloop does not allow this
                self.tcp.get_extra_info("socket").shutdown(socket.SHUT_RDWR)

    async def close(self) -> None:
        """Closes the socket before it first suspends, so a cancellation cannot prevent that."""
        self.shut_down()
        tcp, self.tcp = self.tcp, None
        if tcp:
            await tcp.aclose()


def _proxy(node: str, trust: Trust) -> Optional[httpx.Proxy]:
    proxy = proxies.for_node(node)
    if proxy is None:
        return None

    url = f"{proxy.scheme}://{proxies.authority(proxy.host, proxy.port)}"
    if proxy.scheme == "https":
        trusted: Dict[str, Any] = {"ssl_context": trust.for_proxies()}
        with suppress(TypeError):  # older httpx versions have no such parameter
            return httpx.Proxy(url, auth=proxy.credentials, **trusted)
    return httpx.Proxy(url, auth=proxy.credentials)


class Transport:
    """The connections of a client. Tasks in one event loop can share it."""

    def __init__(self, trust: Trust) -> None:
        self.trust = trust
        self.idle: pools.Owned[pools.Idle[_Connection]] = pools.Owned(pools.Idle, event_loop)
        self.gates = pools.Owned(lambda: pools.Turns(pools.MAX_BUSY), event_loop)
        self._abandoned: Set[asyncio.Task[Answer]] = set()  # the event loop holds only weak references to tasks

    async def send(self, watch: Watch) -> Answer:
        """Sends a request in another task, while this one checks the watch."""
        request = Request(self, watch)
        sending = asyncio.ensure_future(request.send())
        try:
            while not sending.done():
                await asyncio.wait([sending], timeout=watch.check())
            return sending.result()
        except BaseException as error:
            self._abandoned.add(sending)
            sending.add_done_callback(self._forget)
            await request.abandon(sending)
            if isinstance(error, ConnectionFailed):
                await request.close_idle()
            raise

    def _forget(self, sending: asyncio.Task[Answer]) -> None:
        self._abandoned.discard(sending)
        if not sending.cancelled():
            sending.exception()  # otherwise asyncio logs it

    async def close(self) -> None:
        """Closes the idle connections, and the others when their requests end."""
        for idle in self.idle.drain():
            for connection in idle.close():
                await connection.close()


class Request:
    """A request, which holds a connection until it is closed."""

    def __init__(self, transport: Transport, watch: Watch) -> None:
        self._watch = watch
        self._node = watch.todo.node
        self._trust = transport.trust
        self._idle = transport.idle.get()
        self._gate = transport.gates.get(self._node)
        self._admitted = False
        self._connecting = False
        self._abandoned = False
        self._connection: Optional[_Connection] = None
        self._response: Any = None

    async def send(self) -> Answer:
        """Returns the response, which for a successful stream has its body unread."""
        try:
            return await self._exchange()
        except BaseException as error:
            await self.close()
            if isinstance(error, httpx.DecodingError):
                raise advice.undecodable() from error
            if isinstance(error, BROKEN):
                timed_out = isinstance(error, httpx.TimeoutException)
                raise advice.failure(error, self._node, self._trust, self._watch.sent, timed_out) from error
            raise

    async def _exchange(self) -> Answer:
        todo = self._watch.todo
        connection = await self._take_connection()
        limits = {"connect": todo.connect_timeout, "read": todo.read_timeout, "write": todo.write_timeout}
        extensions = {"trace": self._trace, "timeout": {name: t for name, t in limits.items() if t < math.inf}}
        content = todo.content if isinstance(todo.content, bytes) else todo.content.awaited()
        request = httpx.Request(todo.method, todo.url, headers=todo.headers, content=content, extensions=extensions)
        response = self._response = await connection.pool.handle_async_request(request)
        self._watch.responded()

        answer = Answer(response.status_code, response.headers)
        if todo.verbatim:
            check_encoding(answer)
            answer.warnings = response.headers.get_list("x-warning")

        if todo.stream and answer.status < 300:
            answer.response = self
        else:
            answer.body = await response.aread()
            await self._finish()
        return answer

    async def _take_connection(self) -> _Connection:
        self._admitted = await self._gate.acquire(self._watch.queue_deadline)
        if not self._admitted:
            raise self._watch.overloaded()
        for expired in self._idle.expired():
            await expired.close()
        for displaced in self._idle.displaced_by(self._node):
            await displaced.close()

        self._connection = self._idle.take(self._node) or _Connection(self._node, self._trust)
        return self._connection

    async def _trace(self, event: str, info: Dict[str, Any]) -> None:
        """Follows the progress of the request through httpcore's trace extension."""
        if ".connect_tcp." in event:
            self._connecting = event.endswith(".started")
            if self._connection and event.endswith(".complete"):
                self._connection.tcp = info["return_value"]
        elif event == "http11.send_request_headers.started" and info["request"].method != b"CONNECT":
            self._watch.sent = True
        else:
            return

        if self._abandoned and not event.endswith(".failed"):
            raise asyncio.CancelledError

    async def abandon(self, sending: asyncio.Task[Answer]) -> None:
        """Stops the task that runs ``send``, and closes the connection."""
        self._abandoned = True
        if self._connecting and not sending.done():
            asyncio.get_running_loop().call_later(CONNECT_GRACE, sending.cancel)
            return

        sending.cancel()
        await self.close()

    async def pieces(self) -> AsyncIterator[bytes]:
        """Yields the chunks of the response body."""
        try:
            async for piece in self._response.aiter_raw():
                yield piece
        except BROKEN as error:
            raise advice.truncated(error) from error
        await self._finish()

    async def _finish(self) -> None:
        """Keeps the connection after a complete response."""
        self._response = None
        if self._connection and not self._abandoned and self._idle.put(self._node, self._connection):
            self._connection = None
        await self.close()

    async def close(self) -> None:
        """Closes the connection, unless the response was complete."""
        if self._admitted:
            self._admitted = False
            self._gate.release()
        if self._connection:
            await self._connection.close()

    async def close_idle(self) -> None:
        """Closes the node's other connections after a failure, because they would probably fail too."""
        for connection in self._idle.remove(self._node):
            await connection.close()
