"""Each cause of a connection failure has its own advice, with both runners."""

import asyncio
import ipaddress
import os
import socket
import ssl
import threading
from contextlib import contextmanager, suppress
from datetime import datetime
from pathlib import Path
from typing import Any, Callable, Dict, Iterator

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from cryptoserve_appliance import AsyncClient, CertificateError, Client, ConnectionFailed, calls, protocol

KEYS = {name: ec.generate_private_key(ec.SECP256R1()) for name in ("ca", "other", "node")}
Failure = Callable[..., ConnectionFailed]


def issue(name: str = "ca", issuer: str = "ca", start: int = 2000, end: int = 2999, address: str = "127.0.0.1") -> str:
    """Returns a certificate that is valid between two years."""
    key, is_ca = KEYS[name].public_key(), name != "node"
    builder = (
        x509.CertificateBuilder(public_key=key, serial_number=1)
        .subject_name(x509.Name.from_rfc4514_string("CN=" + name))
        .issuer_name(x509.Name.from_rfc4514_string("CN=" + issuer))
        .not_valid_before(datetime(start, 1, 1))
        .not_valid_after(datetime(end, 1, 1))
        .add_extension(x509.BasicConstraints(is_ca, None), True)
        .add_extension(x509.KeyUsage(True, False, False, False, False, is_ca, False, False, False), True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key), False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(KEYS[issuer].public_key()), False)
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address(address))]), False)
    )
    return builder.sign(KEYS[issuer], hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()


@pytest.fixture(params=["blocking", "asyncio"])
def failure(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Failure:
    """Returns a function that calls a socket's port, and returns the error."""
    monkeypatch.setattr(protocol, "FIRST_PAUSE", 0)
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)

    async def send(url: str, ca: str, timeout: float) -> None:
        async with AsyncClient(url, "token", ca=ca, timeout=timeout) as client:
            await client.send(calls.live())

    def call(server: socket.socket, ca: str = issue(), host: str = "127.0.0.1", timeout: float = 60) -> Any:
        url = f"https://{host}:{server.getsockname()[1]}"
        with pytest.raises(ConnectionFailed) as raised:
            if request.param == "asyncio":
                asyncio.run(send(url, ca, timeout))
            else:
                with Client(url, "token", ca=ca, timeout=timeout) as client:
                    client.send(calls.live())
        return raised.value

    return call


@contextmanager
def serving(respond: Callable[[socket.socket], object]) -> Iterator[socket.socket]:
    """Passes each connection to a function."""

    def accept() -> None:
        with suppress(OSError):  # the listener was shut down
            while True:
                with listener.accept()[0] as connection, suppress(OSError):
                    respond(connection)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=accept, daemon=True)
        thread.start()
        yield listener
        listener.shutdown(socket.SHUT_RDWR)
        thread.join()


@pytest.mark.parametrize(
    "ca, leaf, want",
    [
        ({}, {"issuer": "other"}, "not from a trusted CA; set CRYPTOSERVE_CA"),
        ({"end": 2001}, {}, "CA certificate has expired"),
        ({}, {"end": 2001}, "node's certificate or an issuer has expired"),
        ({}, {"start": 2998}, "is not valid yet by this host's clock; check the clocks"),
        ({}, {"address": "127.0.0.2"}, "for other names"),
        ({}, {"issuer": "node"}, "sealed or not set up"),
    ],
)
def test_certificates(failure: Failure, tmp_path: Path, ca: Dict[str, Any], leaf: Dict[str, Any], want: str) -> None:
    """A rejected certificate raises CertificateError, whatever the cause."""
    key = KEYS["node"].private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    (tmp_path / "node.pem").write_text(issue("node", **leaf) + key.decode())
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "node.pem")

    def handshake(connection: socket.socket) -> None:
        context.wrap_socket(connection, server_side=True).close()

    with serving(handshake) as server:
        error = failure(server, issue(**ca))
    assert isinstance(error, CertificateError)
    assert want in str(error)


def test_plain_http(failure: Failure) -> None:
    """A port without TLS is not reported as a stopped node."""

    def respond(connection: socket.socket) -> None:
        connection.recv(1 << 16)
        connection.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")

    with serving(respond) as server:
        assert "plain HTTP" in str(failure(server))


def test_network(failure: Failure, monkeypatch: pytest.MonkeyPatch) -> None:
    """A closed port, a stopped proxy, an unresponsive server and an unknown name are distinguished."""

    def unknown_name(*args: object, **options: object) -> None:
        raise socket.gaierror(socket.EAI_NONAME, "unknown name")

    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        assert "nothing accepts connections" in str(failure(server))

        monkeypatch.setenv("HTTPS_PROXY", f"http://127.0.0.1:{server.getsockname()[1]}")
        assert "check HTTPS_PROXY" in str(failure(server, host="node.invalid"))
        monkeypatch.delenv("HTTPS_PROXY")

        server.listen()
        assert "increase the timeout" in str(failure(server, timeout=0.05))

        monkeypatch.setattr(socket, "getaddrinfo", unknown_name)
        assert "cannot be resolved" in str(failure(server, host="localhost"))
