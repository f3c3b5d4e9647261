"""Sends requests with urllib3, in the calling thread.

It uses urllib3's connections, which neither retry nor follow redirects, without its pools. Those add a quarter to the
CPU time, and can deadlock after an interrupt.
"""

from __future__ import annotations

import http.client
import os
import socket
from typing import Any, Iterator, List, Optional

import urllib3
from urllib3.connection import HTTPSConnection
from urllib3.exceptions import DecodeError, HTTPError, ReadTimeoutError
from urllib3.util.connection import is_connection_dropped

from . import advice, pools
from .errors import ConnectionFailed
from .protocol import Answer, Exchange, check_encoding
from .sockets import Line, WriteError, is_interrupt
from .streams import PIECE
from .tls import Trust
from .watch import Watch

BROKEN = (HTTPError, http.client.HTTPException, OSError)
URLLIB3_1 = urllib3.__version__.startswith("1.")
BODY_OPTIONS = {"preload_content": False, "decode_content": False, "enforce_content_length": True}
SMALL_BODY = 8 << 10  # up to this size, a body is written together with its headers


class _Connection(HTTPSConnection):  # type: ignore[misc]
    """A urllib3 connection whose socket is a Line."""

    sock: Any

    def __init__(self, node: str, trust: Trust) -> None:
        self.line = Line(node, trust)
        self.write_failed = False
        self._held: Optional[List[bytes]] = None
        super().__init__(self.line.host, self.line.port)

    def connect(self) -> None:
        self.sock = self.line.open()

    def send(self, data: bytes) -> None:
        if self._held is None:
            self.sock.sendall(data)
        else:
            self._held.append(data)

    def exchange(self, watch: Watch) -> Any:
        """Sends a request, and returns a urllib3 response with its body unread."""
        self.line.watch = watch
        if self.sock is None or is_connection_dropped(self):
            self.close()
            self.connect()

        watch.sent = True
        try:
            self._write(watch.todo)
        except WriteError:  # a node may reject a request before its body ends, so there may be a response
            self.write_failed = True

        response = self.getresponse()
        return urllib3.HTTPResponse.from_httplib(response, **BODY_OPTIONS) if URLLIB3_1 else response

    def _write(self, todo: Exchange) -> None:
        target = todo.url[len(todo.node) :]
        whole = isinstance(todo.content, bytes)
        body = (todo.content or None) if whole else iter(todo.content)
        chunked = not whole and "Content-Length" not in todo.headers
        self._held = [] if whole and len(todo.content) <= SMALL_BODY else None

        if not URLLIB3_1:
            self.request(todo.method, target, body, todo.headers, chunked=chunked, **BODY_OPTIONS)
        elif chunked:
            self.request_chunked(todo.method, target, body, todo.headers)
        else:
            self.request(todo.method, target, body, todo.headers)

        held, self._held = self._held, None
        if held:
            self.send(b"".join(held))


def _raise_if_interrupt(error: Exception) -> None:
    """Raises the TimeoutError of a signal handler again, which urllib3 may have wrapped."""
    cause = error.__context__ if isinstance(error, ReadTimeoutError) else error
    if cause and is_interrupt(cause):
        raise cause from None


class Transport:
    """The connections of a client. It is safe to share between threads and forked processes."""

    def __init__(self, trust: Trust) -> None:
        self.trust = trust
        self.idle: pools.Owned[pools.Idle[_Connection]] = pools.Owned(pools.Idle, os.getpid)
        self.gates = pools.Owned(pools.Gate, os.getpid)

    def send(self, watch: Watch, keep: int = pools.MAX_IDLE) -> Answer:
        """Sends a request. Afterward, at most ``keep`` connections to its node stay open."""
        request = Request(self, watch, keep)
        try:
            return request.send()
        except BaseException:
            request.close()
            raise

    def close(self) -> None:
        """Closes the idle connections, and the others when their requests end."""
        for idle in self.idle.drain():
            for connection in idle.close():
                connection.line.close()


class Request:
    """A request, which holds a connection until it is closed."""

    def __init__(self, transport: Transport, watch: Watch, keep: int) -> None:
        self._watch = watch
        self._keep = keep
        self._node = watch.todo.node
        self._trust = transport.trust
        self._idle = transport.idle.get()
        self._gate = transport.gates.get(self._node)
        self._ticket = pools.Ticket()
        self._connection: Optional[_Connection] = None
        self._response: Any = None

    def send(self) -> Answer:
        """Returns the response, which for a successful stream has its body unread."""
        try:
            return self._exchange()
        except DecodeError as error:
            raise advice.undecodable() from error
        except BROKEN as error:
            _raise_if_interrupt(error)
            self._close_idle()
            raise self._failure(error) from error
        except ConnectionFailed:
            self._close_idle()
            raise

    def _exchange(self) -> Answer:
        todo = self._watch.todo
        response = self._response = self._take_connection().exchange(self._watch)
        self._watch.responded()

        answer = Answer(response.status, response.headers)
        if todo.verbatim:
            check_encoding(answer)
            warnings = response.headers.getlist("x-warning")
            answer.warnings = [text.encode("latin-1").decode(errors="replace") for text in warnings]

        if todo.stream and answer.status < 300:
            answer.response = self
        else:
            answer.body = b"".join(response.stream(PIECE, decode_content=True))
            self._finish()
        return answer

    def _take_connection(self) -> _Connection:
        self._gate.enter(self._ticket, self._watch.check_queued)
        for expired in self._idle.expired():
            expired.line.close()
        for displaced in () if self._watch.is_probe else self._idle.displaced_by(self._node):
            displaced.line.close()

        self._connection = self._idle.take(self._node) or _Connection(self._node, self._trust)
        return self._connection

    def pieces(self) -> Iterator[bytes]:
        """Yields the chunks of the response body."""
        try:
            yield from self._response.stream(PIECE, decode_content=False)
        except BROKEN as error:
            _raise_if_interrupt(error)
            raise advice.truncated(error) from error
        self._finish()

    def _finish(self) -> None:
        """Keeps the connection after a complete response."""
        self._response = None

        connection, self._connection = self._connection, None
        if connection:
            del connection.line.watch  # it refers to the request's token and plaintext
            if connection.write_failed or not self._idle.put(self._node, connection, self._keep):
                connection.line.close()
        self.close()

    def close(self) -> None:
        """Closes the connection, unless the response was complete."""
        connection, self._connection = self._connection, None
        if connection:
            connection.line.close()
        self._gate.leave(self._ticket)

    def _close_idle(self) -> None:
        """Closes the node's other connections after a failure, because they would probably fail too."""
        for connection in self._idle.remove(self._node):
            connection.line.close()

    def _failure(self, error: Exception) -> ConnectionFailed:
        cause = next((cause for cause in advice.causes(error) if isinstance(cause, OSError)), error)
        timed_out = isinstance(cause, (socket.timeout, TimeoutError))
        return advice.failure(cause, self._node, self._trust, sent=self._watch.sent, timed_out=timed_out)
