"""Sends requests with urllib3, in the calling thread."""

from __future__ import annotations

import http.client
import os
import socket
from typing import Any, Iterable, Iterator, Optional

import urllib3
from urllib3.connection import HTTPSConnection
from urllib3.exceptions import DecodeError, HTTPError

from . import advice, pools
from .errors import ConnectionFailed
from .protocol import Answer, check_encoding
from .sockets import Line
from .streams import PIECE
from .tls import Trust
from .watch import Watch

BROKEN = (HTTPError, http.client.HTTPException, OSError)
NO_RETRIES = urllib3.Retry(total=False)


class _LineConnection(HTTPSConnection):  # type: ignore[misc]
    """A urllib3 connection whose socket is a Line."""

    def __init__(self, *args: Any, line: Line, **options: Any) -> None:
        super().__init__(*args, **options)
        self._line = line

    def connect(self) -> None:
        stream: Any = self._line.open()
        self.sock = stream
        self.is_verified = True

    def putrequest(self, *args: Any, **options: Any) -> None:
        self._line.watch.sent = True
        super().putrequest(*args, **options)


class _Connection(urllib3.HTTPSConnectionPool):  # type: ignore[misc]
    """A urllib3 pool of one connection, which it replaces if the node has closed it."""

    ConnectionCls: Any = _LineConnection

    def __init__(self, node: str, trust: Trust) -> None:
        self.line = Line(node, trust)
        super().__init__(self.line.host, self.line.port, maxsize=1, retries=NO_RETRIES, line=self.line)


class _SourceError(Exception):
    """Carries the error of a stream's input through urllib3, which would report it as a connection failure."""


def _guarded(source: Iterable[bytes]) -> Iterator[bytes]:
    try:
        yield from source
    except Exception as error:
        raise _SourceError(error) from None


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
        except BaseException as error:
            request.close()
            if not isinstance(error, _SourceError):
                raise
            cause: Exception = error.args[0]
        raise cause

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
            self._close_idle()
            raise self._failure(error) from error
        except ConnectionFailed:
            self._close_idle()
            raise

    def _exchange(self) -> Answer:
        todo = self._watch.todo
        connection = self._take_connection()
        whole = isinstance(todo.content, bytes)
        response = self._response = connection.urlopen(
            todo.method,
            todo.url[len(self._node) :],
            body=(todo.content or None) if whole else _guarded(todo.content),
            headers=todo.headers,
            chunked=not whole and "Content-Length" not in todo.headers,
            redirect=False,
            assert_same_host=False,
            preload_content=False,
            enforce_content_length=True,
        )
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

        connection = self._connection = self._idle.take(self._node) or _Connection(self._node, self._trust)
        connection.line.watch = self._watch
        return connection

    def pieces(self) -> Iterator[bytes]:
        """Yields the chunks of the response body."""
        try:
            yield from self._response.stream(PIECE, decode_content=False)
        except BROKEN as error:
            raise advice.truncated(error) from error
        self._finish()

    def _finish(self) -> None:
        """Keeps the connection after a complete response."""
        self._response.release_conn()
        self._response = None

        connection, self._connection = self._connection, None
        if connection:
            del connection.line.watch  # it refers to the request's token and plaintext
            if connection.line.write_failed or not self._idle.put(self._node, connection, self._keep):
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
