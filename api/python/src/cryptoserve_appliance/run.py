"""Performs the I/O that protocol steps yield: Blocking for threads, Awaiting for asyncio."""

from __future__ import annotations

import asyncio
import os
import queue
import ssl
import threading
import time
from typing import Any, AsyncIterator, Callable, Dict, Iterator, List, Optional, TypeVar

import httpx

from .errors import CertificateError, ConnectionFailed, StreamCutError
from .protocol import Answer, Exchange, Pause, Probe, Steps

A = TypeVar("A")

READY = "/health/ready"
PROBE_SECONDS = 2.0
CONNECTIONS = httpx.Limits(max_connections=100, max_keepalive_connections=64, keepalive_expiry=60)
BROKEN = (httpx.TransportError, ssl.SSLError)  # older httpx versions do not wrap every TLS error
NOT_SENT = (httpx.ConnectError, httpx.ConnectTimeout, httpx.PoolTimeout, httpx.ProxyError, httpx.UnsupportedProtocol)


def trust(ca: Optional[str]) -> ssl.SSLContext:
    """Returns a TLS context that trusts the given PEM CAs, or the system CAs."""
    try:
        return ssl.create_default_context(cadata=ca)
    except ssl.SSLError:
        raise CertificateError("the CA contains no certificate in PEM format", sent=False) from None


class _Runner:
    """A connection pool that is recreated after a fork or in a different event loop."""

    def __init__(self, connect: Callable[[], Any]) -> None:
        self._connect = connect
        self._client: Any = None
        self._owner: object = None

    def _user(self) -> object:
        return os.getpid()

    @property
    def client(self) -> Any:
        """The HTTP client for the current process and event loop."""
        user = self._user()
        if self._owner != user:
            self._client, self._owner = self._connect(), user
        return self._client


def _settings(ca: Optional[str], timeout: float) -> Dict[str, Any]:
    return {"verify": trust(ca), "timeout": httpx.Timeout(timeout, connect=min(10.0, timeout)), "limits": CONNECTIONS}


class Blocking(_Runner):
    """A blocking runner. It is thread-safe."""

    def __init__(self, ca: Optional[str], timeout: float) -> None:
        settings = _settings(ca, timeout)
        super().__init__(lambda: httpx.Client(**settings))

    def run(self, steps: Steps[A]) -> A:
        """Runs steps to completion and returns their result."""
        try:
            todo = next(steps)
            while True:
                try:
                    done = self._do(todo)
                except ConnectionFailed as failure:
                    todo = steps.throw(failure)
                else:
                    todo = steps.send(done)
        except StopIteration as end:
            return end.value  # type: ignore[no-any-return]
        finally:
            steps.close()  # release any lock immediately after an interrupt

    def _do(self, todo: Any) -> Any:
        if isinstance(todo, Pause):
            return time.sleep(todo.seconds)
        if isinstance(todo, Probe):
            return self._probe(todo.nodes)
        try:
            response = self.client.send(_request(self.client, todo), stream=True)
            if todo.stream and response.status_code < 300:
                return Answer(response.status_code, response.headers, response=response)
            try:
                return Answer(response.status_code, response.headers, response.read())
            finally:
                response.close()
        except BROKEN as error:
            raise failure_of(error, todo.url) from error

    def _probe(self, nodes: List[str]) -> List[str]:
        answers: queue.Queue[Optional[str]] = queue.Queue()

        def ask(node: str) -> None:
            try:
                ready = self.client.get(node + READY, timeout=PROBE_SECONDS).status_code == 200
            except BROKEN:
                ready = False
            answers.put(node if ready else None)

        for node in nodes:
            threading.Thread(target=ask, args=(node,), daemon=True).start()
        for _ in nodes:
            first = answers.get()
            if first:
                return _in_front(first, nodes)
        return nodes

    def pieces(self, steps: Steps[Answer]) -> Iterator[bytes]:
        """Yields the chunks of a streamed response."""
        response = self.run(steps).response
        try:
            yield from response.iter_raw()
        except BROKEN as error:
            raise _cut(error) from error
        finally:
            response.close()

    def close(self) -> None:
        """Closes the connections."""
        if self._client is not None:
            self._client.close()


class Awaiting(_Runner):
    """An asyncio runner. Tasks in one event loop can share it."""

    def __init__(self, ca: Optional[str], timeout: float) -> None:
        settings = _settings(ca, timeout)
        super().__init__(lambda: httpx.AsyncClient(**settings))

    def _user(self) -> object:
        return os.getpid(), asyncio.get_running_loop()

    async def run(self, steps: Steps[A]) -> A:
        """Runs steps to completion and returns their result."""
        try:
            todo = next(steps)
            while True:
                try:
                    done = await self._do(todo)
                except ConnectionFailed as failure:
                    todo = steps.throw(failure)
                else:
                    todo = steps.send(done)
        except StopIteration as end:
            return end.value  # type: ignore[no-any-return]
        finally:
            steps.close()  # release any lock immediately after cancellation

    async def _do(self, todo: Any) -> Any:
        if isinstance(todo, Pause):
            return await asyncio.sleep(todo.seconds)
        if isinstance(todo, Probe):
            return await self._probe(todo.nodes)
        try:
            response = await self.client.send(_request(self.client, todo), stream=True)
            if todo.stream and response.status_code < 300:
                return Answer(response.status_code, response.headers, response=response)
            try:
                return Answer(response.status_code, response.headers, await response.aread())
            finally:
                await response.aclose()
        except BROKEN as error:
            raise failure_of(error, todo.url) from error

    async def _probe(self, nodes: List[str]) -> List[str]:
        async def ask(node: str) -> Optional[str]:
            try:
                return node if (await self.client.get(node + READY, timeout=PROBE_SECONDS)).status_code == 200 else None
            except BROKEN:
                return None

        asked = [asyncio.ensure_future(ask(node)) for node in nodes]
        try:
            for answer in asyncio.as_completed(asked):
                first = await answer
                if first:
                    return _in_front(first, nodes)
            return nodes
        finally:
            for one in asked:
                one.cancel()

    async def pieces(self, steps: Steps[Answer]) -> AsyncIterator[bytes]:
        """Yields the chunks of a streamed response."""
        response = (await self.run(steps)).response
        try:
            async for piece in response.aiter_raw():
                yield piece
        except BROKEN as error:
            raise _cut(error) from error
        finally:
            await response.aclose()

    async def close(self) -> None:
        """Closes the connections."""
        if self._client is not None:
            await self._client.aclose()


def _request(client: Any, todo: Exchange) -> httpx.Request:
    request: httpx.Request = client.build_request(todo.method, todo.url, headers=todo.headers, content=todo.content)
    return request


def _cut(error: Exception) -> StreamCutError:
    return StreamCutError(f"the stream was truncated: {error or type(error).__name__}")


def _in_front(first: str, nodes: List[str]) -> List[str]:
    return [first] + [node for node in nodes if node != first]


def failure_of(error: Exception, url: str) -> ConnectionFailed:
    """Converts a transport error to ConnectionFailed or CertificateError."""
    node = "/".join(url.split("/")[:3])
    cause: Optional[BaseException] = error
    while cause is not None:
        if isinstance(cause, ssl.SSLCertVerificationError):
            return CertificateError(f"the certificate of {node} is not trusted: {cause.verify_message}", sent=False)
        cause = cause.__cause__ or cause.__context__
    text = str(error) or type(error).__name__
    if isinstance(error, NOT_SENT):
        return ConnectionFailed(f"cannot reach {node}: {text}", sent=False)
    return ConnectionFailed(f"the connection to {node} failed before the response was complete: {text}", sent=True)
