"""Behavior with failing, misbehaving or untrusted nodes."""

import asyncio
import socket
import threading
from pathlib import Path
from typing import Iterator, List

import pytest

from cryptoserve_appliance import (
    AsyncCryptoServe,
    AuthorizationError,
    CertificateError,
    Client,
    ConnectionFailed,
    ContextMismatchError,
    CryptoServe,
    CryptoServeError,
    DecryptionError,
    StreamCutError,
    calls,
    errors,
    files,
    tokens,
    wire,
)

from .conftest import Node


class Relay:
    """A TCP proxy to a node that drops each connection after a set number of bytes in either direction."""

    def __init__(self, node: Node) -> None:
        self.target = ("127.0.0.1", int(node.url.rsplit(":", 1)[1]))
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"https://127.0.0.1:{self.listener.getsockname()[1]}"
        self.there = self.back = 1 << 40
        self.connections = self.returned = 0
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        """Stops listening."""
        self.listener.shutdown(socket.SHUT_RDWR)  # unblocks accept, which releases the port
        self.listener.close()

    def _accept(self) -> None:
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            self.connections += 1
            node = socket.create_connection(self.target)
            for source, sink, most in ((client, node, self.there), (node, client, self.back)):
                threading.Thread(target=self._pass, args=(source, sink, most, sink is client), daemon=True).start()

    def _pass(self, source: socket.socket, sink: socket.socket, most: int, back: bool) -> None:
        try:
            while most > 0:
                data = source.recv(min(most, 65536))
                if not data:
                    break
                self.returned += len(data) * back  # before the client can see the data
                sink.sendall(data)
                most -= len(data)
        except OSError:
            pass
        for one in (source, sink):
            try:
                one.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass


@pytest.fixture
def relay(node: Node) -> Iterator[Relay]:
    """A relay to the node for injecting connection failures."""
    made = Relay(node)
    yield made
    if made.listener.fileno() >= 0:
        made.close()


def saved(crypto: CryptoServe, servers: List[str]) -> CryptoServe:
    """Returns a client for the same application with different node addresses."""
    return CryptoServe("shop", "web", "test", server_url=servers, ca=files.home().joinpath("ca.pem").as_posix())


@pytest.mark.parametrize("phase", ["no listener", "handshake", "request", "answer"])
def test_node_dies(crypto: CryptoServe, node: Node, relay: Relay, phase: str) -> None:
    """Encryption fails over to the other node, regardless of the phase in which the first one fails."""
    both = saved(crypto, [relay.url, node.url])
    both._protocol.nodes.probed = True  # skip the probe so that the relay is tried first
    if phase == "no listener":
        relay.close()
    relay.there = {"handshake": 100, "request": 2000}.get(phase, relay.there)
    relay.back = {"answer": 3000}.get(phase, relay.back)
    sealed = both.encrypt(b"x" * 4000, "user-pii")
    assert both.decrypt(sealed, "user-pii") == b"x" * 4000
    assert relay.connections == (phase != "no listener")  # the failed node is not retried immediately


def test_nearest_is_asked(crypto: CryptoServe, node: Node, relay: Relay) -> None:
    """Both the sync and async clients start with the first node that reports ready."""
    relay.there = 0
    nodes = [relay.url, node.url]
    both = saved(crypto, nodes)
    both.encrypt(b"hello", "user-pii")
    assert both._protocol.nodes.addresses == [node.url, relay.url]

    async def program() -> None:
        other = AsyncCryptoServe("shop", "web", "test", server_url=", ".join(nodes), ca=node.ca)
        await other.encrypt(b"hello", "user-pii")
        assert other._protocol.nodes.addresses == [node.url, relay.url]
        await other.close()

    asyncio.run(program())


def test_nothing_is_done_twice(node: Node, relay: Relay) -> None:
    """A write is not retried if its response was lost, only if it was never sent."""
    with Client(relay.url, node.session, ca=node.ca) as owner:
        owner.send(calls.live())
    relay.back = relay.returned - 100  # in the middle of the response
    relay.connections = 0
    with Client([relay.url, node.url], node.session, ca=node.ca) as owner:
        owner._protocol.nodes.probed = True
        with pytest.raises(ConnectionFailed) as caught:
            owner.send(calls.create_context({"name": "once"}))
        assert caught.value.sent and relay.connections == 1
    relay.close()
    with Client([relay.url, node.url], node.session, ca=node.ca) as owner:
        owner._protocol.nodes.probed = True
        assert owner.send(calls.create_context({"name": "surely-once"}))["name"] == "surely-once"


def test_interrupted_stream(crypto: CryptoServe, relay: Relay) -> None:
    """A stream interrupted after the response has started raises StreamCutError."""
    data = b"x" * (1 << 20)
    through = saved(crypto, [relay.url])
    assert len(b"".join(through.encrypt_stream(data, "user-pii"))) > len(data)
    relay.back = relay.returned - 20_000  # in the last segment, which is sent after all input is read
    through = saved(crypto, [relay.url])
    with pytest.raises(StreamCutError, match="discard the output"):
        for _ in through.encrypt_stream(data, "user-pii"):
            pass


def test_wrong_ca(signed_in: Path, node: Node, tmp_path: Path) -> None:
    """An untrusted server is rejected, and the error names the setting to fix."""
    with pytest.raises(CertificateError, match="CRYPTOSERVE_CA"):
        Client(node.url, "token", ca=OTHER_CA).send(calls.live())
    (tmp_path / "ca.pem").write_text("no certificate")
    with pytest.raises(CryptoServeError, match="no certificate in PEM"):
        Client(node.url, "token", ca=str(tmp_path / "ca.pem"))
    with pytest.raises(CryptoServeError, match="cannot read the CA file"):
        Client(node.url, "token", ca=str(tmp_path / "none.pem"))


def test_unreachable(node: Node, relay: Relay) -> None:
    """A refused connection raises ConnectionFailed with advice."""
    relay.close()
    with pytest.raises(ConnectionFailed, match="cannot reach https://127.0.0.1.*cryptoserve status"):
        Client(relay.url, "token", ca=node.ca).send(calls.live())


def test_bad_address() -> None:
    """An address is checked before anything is sent."""
    for address in ("http://node-1:8443", "node-1:8443", "https://", "https://user@node-1"):
        with pytest.raises(CryptoServeError, match="https://node-1:8443"):
            Client(address)


def test_refusals(crypto: CryptoServe, node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each API error has its own exception type and suggests a fix."""
    sealed = crypto.encrypt(b"hello", "user-pii", b"row 7")
    with pytest.raises(DecryptionError, match="context and associated data") as caught:
        crypto.decrypt(sealed, "user-pii", b"row 8")
    assert caught.value.code == "decrypt-failed" and caught.value.status_code == 400 and caught.value.request_id
    with pytest.raises(AuthorizationError, match="cryptoserve app grant"):
        crypto.encrypt(b"hello", "payment-data")
    with node.owner() as owner:
        owner.send(calls.change_application(str(crypto.app_id), {"team": "web", "description": "", "grants": GRANTS}))
    monkeypatch.setattr(tokens, "JUST_MADE", 0)  # let a new grant take effect immediately
    with pytest.raises(ContextMismatchError):
        crypto.decrypt(sealed, "payment-data", b"row 7")


def test_text_where_bytes_belong(crypto: CryptoServe) -> None:
    """Confusing str and bytes raises an error that names the right method."""
    with pytest.raises(TypeError, match="encrypt_string"):
        crypto.encrypt("hello", "user-pii")
    with pytest.raises(TypeError, match="use encrypt for bytes"):
        crypto.encrypt_string(b"hello", "user-pii")
    with pytest.raises(CryptoServeError, match="not base64"):
        crypto.decrypt_string("hello!", "user-pii")
    with pytest.raises(ValueError, match="Usage"):
        crypto.encrypt(b"hello", "user-pii", usage="sometimes")


GRANTS: List[wire.Grant] = [
    {"context": name, "encrypt": True, "decrypt": True} for name in ("user-pii", "payment-data")
]

OTHER_CA = """\
-----BEGIN CERTIFICATE-----
MIIBgTCCASegAwIBAgIUQ+5XyreQzS7Ppdilj9On8WbFhZkwCgYIKoZIzj0EAwIw
FTETMBEGA1UEAwwKQW5vdGhlciBDQTAgFw0yNjEyMjQwMjAyNTFaGA8yMTI2MTEz
MDAyMDI1MVowFTETMBEGA1UEAwwKQW5vdGhlciBDQTBZMBMGByqGSM49AgEGCCqG
SM49AwEHA0IABJS1WW5YOn+9s1UDEj/vOpfKpbXp/9xNbEusNWI/Gb5CixBZ/WcP
6CHqMg5BybXRt9bSvU6VKCX5QMrxqnZco3WjUzBRMB0GA1UdDgQWBBSSMUL/xX7Q
7NL9aBY/HoC+SvFcsjAfBgNVHSMEGDAWgBSSMUL/xX7Q7NL9aBY/HoC+SvFcsjAP
BgNVHRMBAf8EBTADAQH/MAoGCCqGSM49BAMCA0gAMEUCIQDbviQrNkVFdFXGi8EE
mr3QAm3pyvENDyJYLXjp6PSvsgIgImWVvjY2b+nTn0n0DWsPdA1ydSirRpW4Xrh8
RXUcMpU=
-----END CERTIFICATE-----
"""


def test_next_step() -> None:
    """The node's next step replaces the SDK's advice, however the detail is worded."""
    item = {"code": "forbidden", "detail": "Denied. Ask for a role."}
    assert "app grant" in str(errors.item_problem(item, {}))
    assert "app grant" not in str(errors.item_problem({**item, "next_step": "Ask for a role."}, {}))
