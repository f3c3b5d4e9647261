"""Blocking TLS connections that a Watch can abandon in any phase, without a second thread.

Each operation waits only until the watch's next check, and then resumes.
"""

from __future__ import annotations

import base64
import errno
import functools
import io
import math
import os
import selectors
import socket
import ssl
import time
from concurrent import futures
from typing import Any, Callable, List, Optional, TypeVar

from urllib3.util.ssltransport import SSLTransport

from . import nodes, proxies
from .proxies import Proxy, TunnelError
from .tls import Trust
from .watch import Watch

A = TypeVar("A")

CONNECTING = (errno.EINPROGRESS, errno.EWOULDBLOCK, errno.EINTR)
MAX_PROXY_RESPONSE = 64 << 10
CLOCK_RESOLUTION = time.get_clock_info("monotonic").resolution


class WriteError(OSError):
    """The peer closed the connection during a write."""


class _Expired(socket.timeout):
    """A wait has reached its limit."""


class _NotReady(Exception):
    """An operation has reached the watch's next check, and can be resumed."""


def is_interrupt(error: Optional[BaseException]) -> bool:
    """Whether an error is a timeout that neither this module nor the kernel raised, but a signal handler."""
    return isinstance(error, (socket.timeout, TimeoutError)) and not error.errno and not isinstance(error, _Expired)


def _poll(timeout: float, operation: Callable[..., A], *args: Any) -> A:
    """Runs an operation on a socket that has the given timeout. Raises _NotReady if that elapses."""
    end = time.monotonic() + timeout - CLOCK_RESOLUTION
    try:
        return operation(*args)
    except socket.timeout as error:
        if error.errno or time.monotonic() < end:  # raised by the kernel or a signal handler
            raise
    raise _NotReady


class Line:
    """The socket of one connection to a node, and the watch of its current request."""

    watch: Watch

    def __init__(self, node: str, trust: Trust) -> None:
        self.proxy = proxies.for_node(node)
        self.host, self.port = proxies.endpoint(node)
        self._trust = trust
        self._socket: Any = None  # the operating system's socket, with the outermost TLS layer
        self._connect_by = math.inf

    def open(self) -> Stream:
        """Connects to the node, through the proxy if there is one."""
        self.close()
        proxy = self.proxy
        self._dial(*((proxy.host, proxy.port) if proxy else (self.host, self.port)))
        self._connect_by = time.monotonic() + self.watch.todo.connect_timeout

        if proxy and proxy.scheme == "https":
            self._start_tls(self._trust.for_proxies(), proxy.host)
        if proxy:
            tunnel = _socks_tunnel if proxy.scheme == "socks5" else _http_tunnel
            tunnel(Stream(self, self._socket), proxy, self.host, self.port)

        if isinstance(self._socket, ssl.SSLSocket):
            outer: Any = Stream(self, self._socket)
            secured: Any = SSLTransport(outer, self._trust.for_nodes(), self.host.rstrip("."))
        else:
            secured = self._start_tls(self._trust.for_nodes(), self.host)
        self._connect_by = math.inf
        return Stream(self, secured)

    def close(self) -> None:
        """Closes the socket."""
        if self._socket is not None:
            self._socket.close()

    def wait(self, operation: Callable[[float], A], limit: float) -> A:
        """Repeats an operation while it is not ready, for up to ``limit`` seconds. Its argument is its timeout."""
        end = min(time.monotonic() + limit, self._connect_by)
        while (left := end - time.monotonic()) > 0:
            try:
                return operation(min(self.watch.check(), left))
            except _NotReady:
                continue
        raise _Expired("timed out")

    def _dial(self, host: str, port: int) -> None:
        self._connect_by = math.inf
        limit = self.watch.todo.connect_timeout
        addresses = self._resolve(host, port)
        for count, (family, kind, protocol, _, address) in enumerate(addresses, 1):
            try:
                self._socket = socket.socket(family, kind, protocol)
                self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self._socket.setblocking(False)
                code = self._socket.connect_ex(address)
                if code in CONNECTING:
                    code = self.wait(self._connect_result, limit / len(addresses))
                if code:
                    raise OSError(code, os.strerror(code))
                return
            except OSError as error:
                self.close()
                if count == len(addresses) or is_interrupt(error):
                    raise

    def _connect_result(self, seconds: float) -> int:
        with selectors.DefaultSelector() as selector:
            selector.register(self._socket, selectors.EVENT_WRITE)
            if not selector.select(seconds):
                raise _NotReady
        return int(self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR))

    def _resolve(self, host: str, port: int) -> List[Any]:
        lookup = functools.partial(socket.getaddrinfo, host, port, type=socket.SOCK_STREAM)
        if proxies.address_of(host) or proxies.is_loopback(host):
            return lookup()

        pending = nodes.background(lookup)  # a DNS query has no timeout parameter

        def result(seconds: float) -> List[Any]:
            if not futures.wait([pending], seconds).done:
                raise _NotReady
            return pending.result()

        return self.wait(result, self.watch.todo.connect_timeout)

    def _start_tls(self, context: ssl.SSLContext, host: str) -> ssl.SSLSocket:
        secured = context.wrap_socket(self._socket, server_hostname=host.rstrip("."), do_handshake_on_connect=False)
        self._socket = secured

        def handshake(seconds: float) -> None:
            secured.settimeout(seconds)
            _poll(seconds, secured.do_handshake)

        self.wait(handshake, math.inf)
        return secured


class Stream:
    """The part of the socket interface that urllib3 uses. All timeouts come from the line's watch."""

    def __init__(self, line: Line, sock: Any) -> None:
        self._line = line
        self._socket = sock
        self._timeout = 0.0
        self._users = 1  # as with a socket, the files from makefile keep it open

    def settimeout(self, _: Optional[float]) -> None:
        """Does nothing."""

    def fileno(self) -> int:
        """Returns the file descriptor."""
        return int(self._socket.fileno())

    def sendall(self, data: bytes) -> None:
        """Writes all data."""
        rest = memoryview(data)
        try:
            while rest:
                sent = self._wait(self._socket.send, rest, self._line.watch.todo.write_timeout)
                rest = rest[sent:]
        except (ConnectionError, ssl.SSLError) as error:
            raise WriteError(str(error)) from error

    def recv_into(self, buffer: Any) -> int:
        """Reads into a buffer, and returns the number of bytes."""
        return self._wait(self._socket.recv_into, buffer, self._line.watch.todo.read_timeout)

    def recv(self, size: int) -> bytes:
        """Reads up to ``size`` bytes."""
        buffer = bytearray(size)
        return bytes(buffer[: self.recv_into(buffer)])

    def _wait(self, operation: Callable[[Any], int], buffer: Any, limit: float) -> int:
        if isinstance(self._socket, SSLTransport):  # the stream beneath it waits
            return operation(buffer)

        def attempt(seconds: float) -> int:
            if not seconds / 2 <= self._timeout <= seconds:  # a shorter wait is harmless, and saves a system call
                self._timeout = seconds * 0.9
                self._socket.settimeout(self._timeout)
            return _poll(self._timeout, operation, buffer)

        return self._line.wait(attempt, limit)

    def makefile(self, _: str) -> io.BufferedReader:
        """Returns a file for reading one response."""
        self._users += 1
        return io.BufferedReader(_Reader(self))

    def close(self) -> None:
        """Closes the socket once its files are closed too."""
        self._users -= 1
        if not self._users:
            self._socket.close()


class _Reader(io.RawIOBase):
    def __init__(self, stream: Stream) -> None:
        self._stream = stream

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        return self._stream.recv_into(buffer)

    def close(self) -> None:
        if not self.closed:
            super().close()
            self._stream.close()


def _receive(stream: Stream, size: int) -> bytes:
    data = b""
    while len(data) < size:
        piece = stream.recv(size - len(data))
        if not piece:
            raise TunnelError("the proxy closed the connection")
        data += piece
    return data


def _http_tunnel(stream: Stream, proxy: Proxy, host: str, port: int) -> None:
    """Sends a CONNECT request (RFC 9110 section 9.3.6)."""
    target = proxies.authority(host.encode("idna").decode(), port)
    request = f"CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n"
    if proxy.credentials:
        basic = base64.b64encode(":".join(proxy.credentials).encode()).decode()
        request += f"Proxy-Authorization: Basic {basic}\r\n"
    stream.sendall(f"{request}\r\n".encode())

    response = b""
    while not response.endswith((b"\r\n\r\n", b"\n\n")) and len(response) < MAX_PROXY_RESPONSE:
        response += _receive(stream, 1)

    status = response.partition(b" ")[2][:3]
    if not status.isdigit():
        raise TunnelError("the proxy's response is not HTTP")
    if not status.startswith(b"2"):
        raise TunnelError(f"the proxy returned status {status.decode()}")


def _socks_tunnel(stream: Stream, proxy: Proxy, host: str, port: int) -> None:
    """Opens a SOCKS5 connection (RFC 1928), with a password if there is one (RFC 1929)."""
    stream.sendall(b"\x05\x02\x00\x02" if proxy.credentials else b"\x05\x01\x00")
    method = _receive(stream, 2)
    if method == b"\x05\x02" and proxy.credentials:
        user, password = proxy.credentials
        stream.sendall(b"\x01" + _counted(user.encode()) + _counted(password.encode()))
        if _receive(stream, 2)[1]:
            raise TunnelError("the SOCKS proxy rejected the password")
    elif method != b"\x05\x00":
        raise TunnelError("the SOCKS proxy requires another authentication method")

    if address := proxies.address_of(host):
        target = (b"\x01" if address.version == 4 else b"\x04") + address.packed
    else:
        target = b"\x03" + _counted(host.encode("idna"))
    stream.sendall(b"\x05\x01\x00" + target + port.to_bytes(2, "big"))

    _, reply, _, address_type = _receive(stream, 4)
    if reply:
        raise TunnelError(f"the SOCKS proxy returned error {reply}")
    address_size = {1: 4, 4: 16}.get(address_type) or _receive(stream, 1)[0]
    _receive(stream, address_size + 2)


def _counted(value: bytes) -> bytes:
    if len(value) > 255:
        raise TunnelError("SOCKS limits names and passwords to 255 bytes")
    return bytes([len(value)]) + value
