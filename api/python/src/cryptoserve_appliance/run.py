"""Performs the I/O that protocol steps yield: Blocking for threads, Awaiting for asyncio."""

from __future__ import annotations

import asyncio
import functools
import os
import socket
import ssl
import time
from concurrent import futures
from contextlib import suppress
from typing import Any, AsyncIterator, Callable, Dict, Iterator, Optional, Tuple, TypeVar, Union

import httpx

from . import advice, nodes
from .errors import CertificateError, ConnectionFailed, CredentialFileError, StreamCutError
from .files import Name, Place
from .protocol import Answer, Delegate, Exchange, Pause, Probe, Search, Steps, Turn

A = TypeVar("A")
# A PEM file with a certificate and its key, or (certificate file, key file), or (certificate file, key file, password).
Certificate = Union[Name, Tuple[Name, Name], Tuple[Name, Name, str]]

# The CPU time of each request grows with the number of pending requests and connections in an httpx pool.
CONCURRENCY = 16
CONNECTIONS = httpx.Limits(max_connections=100, max_keepalive_connections=64, keepalive_expiry=60)
BROKEN = (httpx.TransportError, ssl.SSLError)  # older httpx versions do not wrap every TLS error
KEYGEN_TIMEOUT = 1800.0  # seconds; the node enforces the deadline of the HSM's profile, which is shorter
NOT_SENT = (httpx.ConnectError, httpx.ConnectTimeout, httpx.PoolTimeout, httpx.ProxyError, httpx.UnsupportedProtocol)


def _disable_nagle(event: str, info: Dict[str, Any]) -> None:
    """A callback for httpx's trace extension. Older httpcore versions leave Nagle's algorithm on for blocking sockets.

    A request body would then wait up to 40 ms for the acknowledgment of its headers.
    """
    if event == "connection.connect_tcp.complete":
        with suppress(OSError):  # the handshake reports a broken connection
            info["return_value"].get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


def trust(place: Place, cert: Optional[Certificate] = None) -> ssl.SSLContext:
    """Returns a TLS context that trusts the cluster's CAs and presents the client certificate, if any."""
    try:
        context = ssl.create_default_context(cadata=place.ca)
    except ssl.SSLError:
        raise CertificateError(f"{place.ca_source} contains no certificate in PEM format", sent=False) from None
    if cert is not None:
        parts: Tuple[Any, ...] = tuple(cert) if isinstance(cert, (tuple, list)) else (cert,)
        certificate, key, password = (*parts, None, None)[:3]
        try:
            context.load_cert_chain(certificate, key, password or "")  # without a password, OpenSSL would prompt
        except OSError as error:
            raise CredentialFileError(
                f"cannot load the client certificate {certificate} and its private key: {error.strerror}",
                hint="pass PEM files as cert=(certificate, key), or cert=(certificate, key, password)",
            ) from None
    return context


class _Owned:
    """Named objects that are created on first use, and again when the owner (the process or event loop) changes."""

    def __init__(self, create: Callable[[], Any], owner: Callable[[], object]) -> None:
        self._create = create
        self._owner = owner
        self._state: Tuple[object, Dict[str, Any]] = (None, {})

    def _objects(self) -> Dict[str, Any]:
        owner, state = self._owner(), self._state
        if state[0] != owner:
            state = self._state = (owner, {})
        return state[1]

    def get(self, name: str) -> Any:
        """Returns the object with the given name."""
        objects = self._objects()
        return objects.get(name) or objects.setdefault(name, self._create())

    def drain(self) -> Iterator[Any]:
        """Removes and yields the current owner's objects."""
        objects = self._objects()
        while objects:
            yield objects.popitem()[1]


class DefaultTimeout(float):
    """A timeout that the caller did not choose, and that therefore does not apply to key generation."""


class _Runner:
    """The state that both runners share.

    Each node has its own connection pools, so requests to an unresponsive node cannot block those to other nodes.
    Probes always run in threads, so a busy event loop cannot make them fail.
    """

    def __init__(self, place: Place, timeout: float, cert: Optional[Certificate]) -> None:
        self._trust = functools.partial(trust, place, cert)
        self._tls = self._trust()
        self._settings: Dict[str, Any] = {
            "timeout": httpx.Timeout(timeout, connect=min(10.0, timeout)),
            "limits": CONNECTIONS,
            "auth": httpx.Auth(),  # otherwise httpx 0.23 replaces the token with a password from ~/.netrc
        }
        read = KEYGEN_TIMEOUT if isinstance(timeout, DefaultTimeout) else timeout
        self._keygen_timeout = httpx.Timeout(timeout, connect=min(10.0, timeout), read=read)
        unlimited = None if isinstance(timeout, DefaultTimeout) else timeout
        self._long_timeout = httpx.Timeout(timeout, connect=min(10.0, timeout), read=unlimited)
        self._ca_source = place.ca_source
        self._probes = _Owned(lambda: self._client(httpx.Client), os.getpid)
        self.nodes = nodes.Nodes(place.nodes, self._get)
        self.nodes.learned = [node for node in place.learned if node not in place.nodes]

    def _client(self, kind: Callable[..., A]) -> A:
        # gevent replaces the class, with gunicorn --preload after this runner was created. In any other case the
        # context is kept, because a forked process may be unable to read the client certificate.
        if not isinstance(self._tls, ssl.SSLContext):
            self._tls = self._trust()
        return kind(verify=self._tls, **self._settings)

    def _request(self, client: Any, todo: Exchange, **extensions: Any) -> httpx.Request:
        if todo.generates_key:
            extensions["timeout"] = self._keygen_timeout.as_dict()
        if todo.long_running:
            extensions["timeout"] = self._long_timeout.as_dict()
        request: httpx.Request = client.build_request(
            todo.method, todo.url, headers=todo.headers, content=todo.content, extensions=extensions
        )
        return request

    def _get(self, node: str, path: str, timeout: float) -> Optional[int]:
        try:
            client = self._probes.get(node)
            return int(client.get(node + path, timeout=timeout, extensions={"trace": _disable_nagle}).status_code)
        except (*BROKEN, RuntimeError):  # RuntimeError: the client was just closed
            return None

    def _close_probes(self) -> None:
        for client in self._probes.drain():
            with suppress(RuntimeError):  # httpcore 0.16 raises this if a request is still pending
                client.close()

    def _failure(self, error: Exception, node: str) -> ConnectionFailed:
        """Converts a transport error to ConnectionFailed or CertificateError."""
        for cause in advice.causes(error):
            if isinstance(cause, ssl.SSLCertVerificationError):
                text = f"cannot verify the certificate of {node} with {self._ca_source}: {cause.verify_message}"
                return CertificateError(text, sent=False, hint=advice.for_certificate(cause, self._tls))

        sent = not isinstance(error, NOT_SENT)
        what = f"the connection to {node} failed before the response was complete" if sent else f"cannot reach {node}"
        return ConnectionFailed(
            f"{what}: {str(error) or type(error).__name__}",
            sent=sent,
            hint=advice.for_network(error, node, sent),
            timed_out=isinstance(error, httpx.TimeoutException),
        )


class Blocking(_Runner):
    """A blocking runner. It is thread-safe, and the caller's threads determine its concurrency."""

    def __init__(
        self, place: Place, timeout: float, cert: Optional[Certificate] = None, concurrency: int = CONCURRENCY
    ) -> None:
        super().__init__(place, timeout, cert)
        self._pools = _Owned(lambda: self._client(httpx.Client), os.getpid)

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
        if isinstance(todo, Turn):
            return None
        if isinstance(todo, Pause):
            return time.sleep(todo.seconds)
        if isinstance(todo, Delegate):
            return todo.function()
        if isinstance(todo, Probe):
            return self.nodes.probe_liveness(todo.node).result() if todo.node else self._probe()
        if isinstance(todo, Search):
            with suppress(futures.TimeoutError):
                any(probe.result() for probe in futures.as_completed(self.nodes.search(), nodes.LEARNED_WAIT))
            return None
        return self._watch(todo) if todo.watched else self._send(todo)

    def _send(self, todo: Exchange) -> Answer:
        client = self._pools.get(todo.node)
        try:
            response = client.send(self._request(client, todo, trace=_disable_nagle), stream=True)
            if todo.stream and response.status_code < 300:
                return Answer(response.status_code, response.headers, response=response)
            try:
                return Answer(response.status_code, response.headers, response.read())
            finally:
                response.close()
        except BROKEN as error:
            raise self._failure(error, todo.node) from error

    def _watch(self, todo: Exchange) -> Answer:
        """Sends a request in another thread, because a blocking socket call cannot be canceled."""
        sending: futures.Future[Any] = nodes.background(lambda: self._send(todo))
        sent = time.monotonic()
        while not futures.wait([sending], nodes.SLOW).done:
            self.nodes.still_pending(todo.node, sent)
            probe = self.nodes.probe_liveness(todo.node)
            futures.wait([sending, probe], return_when=futures.FIRST_COMPLETED)
            if not sending.done() and not probe.result() and self.nodes.has_alternative(todo.node):
                raise _unresponsive(todo.node)
        answer: Answer = sending.result()
        return answer

    def _probe(self) -> None:
        probes = self.nodes.first_probes()
        for probe in futures.as_completed(probes):
            if probe.result():
                return self.nodes.prefer(probes[probe])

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
        self._close_probes()
        for client in self._pools.drain():
            with suppress(RuntimeError):  # see _close_probes
                client.close()


class Awaiting(_Runner):
    """An asyncio runner. Tasks in one event loop can share it."""

    def __init__(
        self, place: Place, timeout: float, cert: Optional[Certificate] = None, concurrency: int = CONCURRENCY
    ) -> None:
        super().__init__(place, timeout, cert)
        self._pools = _Owned(lambda: self._client(httpx.AsyncClient), _event_loop)
        self._limits = _Owned(lambda: asyncio.Semaphore(concurrency), _event_loop)

    def limit(self, name: str) -> asyncio.Semaphore:
        """Returns the semaphore that bounds the concurrency of one kind of work in the current event loop."""
        semaphore: asyncio.Semaphore = self._limits.get(name)
        return semaphore

    async def run(self, steps: Steps[A]) -> A:
        """Runs steps to completion and returns their result."""
        limit, has_turn = self.limit("requests"), False
        try:
            todo = next(steps)
            while True:
                if isinstance(todo, Turn):
                    has_turn = has_turn or await limit.acquire()
                    todo = next(steps)
                    continue
                resume: Callable[[Any], Any] = steps.send
                try:
                    done = await self._do(todo)
                except ConnectionFailed as failure:
                    resume, done = steps.throw, failure
                if has_turn and isinstance(todo, Exchange) and todo.ends_turn:
                    has_turn = False
                    limit.release()
                todo = resume(done)
        except StopIteration as end:
            return end.value  # type: ignore[no-any-return]
        finally:
            if has_turn:
                limit.release()
            steps.close()  # release any lock immediately after cancellation

    async def _do(self, todo: Any) -> Any:
        if isinstance(todo, Pause):
            return await asyncio.sleep(todo.seconds)
        if isinstance(todo, Delegate):
            return await todo.function()
        if isinstance(todo, Probe):
            return await (asyncio.wrap_future(self.nodes.probe_liveness(todo.node)) if todo.node else self._probe())
        if isinstance(todo, Search):
            return await self._search()
        return await (self._watch(todo) if todo.watched else self._send(todo))

    async def _send(self, todo: Exchange) -> Answer:
        client = self._pools.get(todo.node)
        try:
            response = await client.send(self._request(client, todo), stream=True)
            if todo.stream and response.status_code < 300:
                return Answer(response.status_code, response.headers, response=response)
            try:
                return Answer(response.status_code, response.headers, await response.aread())
            finally:
                await response.aclose()
        except BROKEN as error:
            raise self._failure(error, todo.node) from error

    async def _watch(self, todo: Exchange) -> Answer:
        sending: asyncio.Future[Any] = asyncio.ensure_future(self._send(todo))
        sent = time.monotonic()
        try:
            while not (await asyncio.wait([sending], timeout=nodes.SLOW))[0]:
                self.nodes.still_pending(todo.node, sent)
                probe = self.nodes.probe_liveness(todo.node)
                await _first(sending, asyncio.wrap_future(probe))
                if not sending.done() and not probe.result() and self.nodes.has_alternative(todo.node):
                    raise _unresponsive(todo.node)
            answer: Answer = sending.result()
            return answer
        except asyncio.CancelledError:
            self.nodes.probe_liveness(todo.node)  # callers with short deadlines must also leave an unresponsive node
            raise
        finally:
            if sending.cancel():
                sending.add_done_callback(lambda task: task.cancelled() or task.exception())

    async def _probe(self) -> None:
        probes = {asyncio.wrap_future(probe): node for probe, node in self.nodes.first_probes().items()}
        try:
            while probes:
                for probe in (await asyncio.wait(probes, return_when=asyncio.FIRST_COMPLETED))[0]:
                    node = probes.pop(probe)
                    if probe.result():
                        return self.nodes.prefer(node)
        finally:
            for probe in probes:
                probe.cancel()  # detaches the probe from this event loop; its thread continues

    async def _search(self) -> None:
        pending = {asyncio.wrap_future(probe) for probe in self.nodes.search()}
        deadline = time.monotonic() + nodes.LEARNED_WAIT
        try:
            while pending and (left := deadline - time.monotonic()) > 0:
                done, pending = await asyncio.wait(pending, timeout=left, return_when=asyncio.FIRST_COMPLETED)
                if any(probe.result() for probe in done):
                    return
        finally:
            for probe in pending:
                probe.cancel()  # detaches the probe from this event loop; its thread continues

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
        self._close_probes()
        for client in self._pools.drain():
            with suppress(RuntimeError):  # see _close_probes
                await client.aclose()


def _event_loop() -> object:
    return os.getpid(), asyncio.get_running_loop()


async def _first(sending: asyncio.Future[Any], probe: asyncio.Future[Any]) -> None:
    """Waits for a request or a probe, whichever ends first, and detaches the probe from the event loop."""
    try:
        await asyncio.wait([sending, probe], return_when=asyncio.FIRST_COMPLETED)
    finally:
        probe.cancel()


def _unresponsive(node: str) -> ConnectionFailed:
    text = f"{node} did not respond to a request, and failed a liveness probe"
    return ConnectionFailed(text, sent=True, hint=advice.TIMEOUT, timed_out=True)


def _cut(error: Exception) -> StreamCutError:
    return StreamCutError(f"the stream was truncated: {error or type(error).__name__}")
