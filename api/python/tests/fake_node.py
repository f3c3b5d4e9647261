"""A TLS server and a proxy whose faults a test controls, and a common interface to both clients."""

import asyncio
import base64
import select
import socket
import ssl
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any, Callable, Dict, Iterator, List, Optional, Set

import pytest
from cryptography.hazmat.primitives import serialization

from cryptoserve_appliance import AsyncCryptoServe, CryptoServe, nodes

from .test_advice import KEYS, issue

PATIENCE = 60  # seconds; only a failing test waits that long
RESULT = b'{"ciphertext": "b2s=", "status": "ok"}'  # encrypt returns b"ok"
STREAM_HEADERS = {"Content-Type": "application/octet-stream", "X-Key-Id": "key", "X-Algorithm": "A", "X-Format": "4"}
EMPTY_STREAM = b'\x00\x0d{"seg":65536}' + bytes(56)  # has the length of an encrypted b""


def tls_context(directory: Path, address: str) -> ssl.SSLContext:
    """Returns a server context with a certificate for an IP address."""
    key = KEYS["node"].private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    (directory / "node.pem").write_text(issue("node", address=address) + key.decode())
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(directory / "node.pem")
    return context


class Server:
    """Serves each connection to a loopback port in a thread."""

    def __init__(self) -> None:
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self.open: Set[socket.socket] = set()
        self.accepted = 0
        self.changed = threading.Condition()
        threading.Thread(target=self._accept, daemon=True).start()

    def serve(self, connection: socket.socket) -> None:
        """Handles one connection."""
        raise NotImplementedError

    def wait_until(self, condition: Callable[[], object]) -> None:
        """Waits for a change of the server's state."""
        with self.changed:
            assert self.changed.wait_for(condition, PATIENCE)

    def disconnect(self) -> None:
        """Closes all connections."""
        for connection in self.open.copy():
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
        self.wait_until(lambda: not self.open)

    def close(self) -> None:
        """Stops the server."""
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self.disconnect()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                connection, _ = self._listener.accept()
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self.open.add(connection)
                self.accepted += 1
                threading.Thread(target=self._run, args=(connection,), daemon=True).start()

    def _run(self, connection: socket.socket) -> None:
        with connection.dup() as own, suppress(OSError):
            self.serve(own)
        with self.changed, connection:
            self.open.remove(connection)
            self.changed.notify_all()


class Handler(BaseHTTPRequestHandler):
    """One connection to a FakeNode."""

    protocol_version = "HTTP/1.1"
    server: Any

    def do_GET(self) -> None:
        self.body = self._read_body()
        node = self.server
        if self.path == nodes.READY:
            node.on_probe(self)
        else:
            node.requests.append(self.headers)
            node.on_request(self)

    do_POST = do_GET

    def _read_body(self) -> bytes:
        if "Transfer-Encoding" not in self.headers:
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))

        body = b""
        while size := int(self.rfile.readline() or b"0", 16):
            body += self.rfile.read(size + 2)[:size]
        self.rfile.readline()
        return body

    def reply(self, body: bytes = RESULT, status: int = 200, headers: Optional[Dict[str, str]] = None) -> None:
        """Sends a response."""
        self.send_response_only(status)
        for name, value in {"Content-Length": str(len(body)), **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def hang(self) -> None:
        """Sends nothing more."""
        self.close_connection = True
        self.server.hang(self.connection)

    def drop(self) -> None:
        """Closes the connection without a response."""
        self.close_connection = True

    def hang_in_body(self) -> None:
        """Sends only the first MiB of a response."""
        self.reply(bytes(1 << 20), headers={**STREAM_HEADERS, "Content-Length": str(2 << 20)})
        self.hang()


class FakeNode(Server):
    """A node that passes probes and other requests to two replaceable functions."""

    def __init__(self, context: ssl.SSLContext) -> None:
        super().__init__()
        self.url = f"https://127.0.0.1:{self.port}"
        self.context = context
        self.requests: List[Any] = []  # their headers
        self.hung = 0
        self.resume()

    def resume(self) -> None:
        """Responds normally."""
        self.handshakes = True
        self.on_probe: Callable[[Handler], object] = Handler.reply
        self.on_request: Callable[[Handler], object] = Handler.reply

    def freeze(self) -> None:
        """Stops responding."""
        self.handshakes = False
        self.on_probe = self.on_request = Handler.hang

    def hang(self, connection: socket.socket) -> None:
        """Waits until the client closes a connection."""
        with self.changed:
            self.hung += 1
            self.changed.notify_all()
        while connection.recv(1 << 16):
            pass

    def serve(self, connection: socket.socket) -> None:
        if not self.handshakes:
            return self.hang(connection)
        with self.context.wrap_socket(connection, server_side=True) as secured:
            server: Any = self
            Handler(secured, ("", 0), server)


class FakeProxy(Server):
    """An HTTP or SOCKS5 proxy that connects every client to one node, and records what they asked for."""

    def __init__(self, node: FakeNode, context: Optional[ssl.SSLContext] = None) -> None:
        super().__init__()
        self._node = node
        self._context = context
        self.received = b""
        self.status = b"200 OK"

    def serve(self, connection: socket.socket) -> None:
        if self._context:
            connection = self._context.wrap_socket(connection, server_side=True)
        with connection, socket.create_connection(("127.0.0.1", self._node.port)) as node:
            self._negotiate(connection)
            while True:
                source = select.select([connection, node], [], [])[0][0]
                data = source.recv(1 << 16)
                if not data:
                    return
                (node if source is connection else connection).sendall(data)

    def _negotiate(self, connection: socket.socket) -> None:
        self.received = connection.recv(1 << 16)
        if self.received.startswith(b"CONNECT"):
            self.received += base64.b64decode(self.received.partition(b"Basic ")[2].partition(b"\r")[0])
            connection.sendall(b"HTTP/1.1 " + self.status + b"\r\nContent-Length: 0\r\n\r\n")
            return

        for reply in (b"\x05\x02", b"\x01\x00"):
            connection.sendall(reply)
            self.received += connection.recv(1 << 16)
        connection.sendall(b"\x05\x00\x00\x01" + bytes(6))


class Caller:
    """Calls either kind of client from blocking code. An asyncio client's event loop runs in another thread."""

    def __init__(self, client: Any, loop: asyncio.AbstractEventLoop) -> None:
        self.client = client
        self.loop = loop

    def __call__(self, method: str, *args: Any, **options: Any) -> Any:
        """Calls a method, and joins the chunks if it returns a stream."""
        result = getattr(self.client, method)(*args, **options)
        if isinstance(self.client, CryptoServe):
            return b"".join(result) if method.endswith("_stream") else result

        async def wait() -> Any:
            return b"".join([piece async for piece in result]) if method.endswith("_stream") else await result

        return asyncio.run_coroutine_threadsafe(wait(), self.loop).result(PATIENCE)

    def encrypt(self) -> Any:
        """Makes a call that is safe to repeat."""
        return self("encrypt", b"", "context")


@pytest.fixture
def fakes(tmp_path: Path) -> Iterator[List[FakeNode]]:
    """Two nodes."""
    context = tls_context(tmp_path, "127.0.0.1")
    made = [FakeNode(context), FakeNode(context)]
    yield made
    for node in made:
        node.close()


@pytest.fixture
def fake(fakes: List[FakeNode]) -> FakeNode:
    """The first node."""
    return fakes[0]


@pytest.fixture(params=["blocking", "asyncio"])
def connect(request: pytest.FixtureRequest, fake: FakeNode, tmp_path: Path) -> Iterator[Callable[..., Caller]]:
    """Returns a function that creates a client, by default for the first node. It tries its nodes in order."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, daemon=True)
    thread.start()
    (tmp_path / "token").write_text("token")
    callers = []

    def create(*urls: str, **options: Any) -> Caller:
        options = {"token_file": tmp_path / "token", "enable_cache": False, "ca": issue(), **options}
        kind = AsyncCryptoServe if request.param == "asyncio" else CryptoServe
        client = kind("app", server_url=list(urls) or fake.url, auto_register=False, **options)
        client._protocol.nodes.probed = True
        callers.append(Caller(client, loop))
        return callers[-1]

    yield create
    for caller in callers:
        caller("close")
    loop.call_soon_threadsafe(loop.stop)
    thread.join()
    loop.close()
