"""Proxy selection, tunnels, and proxies that compress responses."""

import gzip
import ipaddress
import os
import socket
import sys
from contextlib import closing
from pathlib import Path
from typing import Any, Callable, Optional

import pytest

from cryptoserve_appliance import AnswerError, ConnectionFailed, nodes, operations, proxies

from .fake_node import (
    EMPTY_STREAM,
    PATIENCE,
    RESULT,
    STREAM_HEADERS,
    Caller,
    FakeNode,
    FakeProxy,
    Handler,
    Server,
    tls_context,
)
from .test_advice import issue

Connect = Callable[..., Caller]
REMOTE = "192.0.2.1"  # only the fake proxy sees this address


@pytest.fixture(autouse=True)
def no_variables(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)


@pytest.mark.parametrize(
    "no_proxy, direct, proxied",
    [
        ("", "localhost:8443 127.0.0.1 127.9.9.9 [::1]:8443", "node 10.0.0.1 localhost.example"),
        ("*", "node 10.0.0.1", ""),
        ("other, Example.com", "example.com a.example.com:8443", "badexample.com"),
        (".example.com,*.test", "a.example.com a.test", "example.com test"),
        ("node:8443,secure:443", "node:8443 secure", "node node:9443"),
        ("10.0.0.0/8,fd00::/8", "10.1.2.3:8443 [fd00::1]", "11.0.0.1 [fe00::1] node"),
        ("10.0.0.1,10.0.0.2:8443,[fd00::1]:8443,fd00::2", "10.0.0.1:1 [fd00::1]:8443 [fd00::2]", "10.0.0.2 [fd00::1]"),
        ("0.1,,", "", "10.0.0.1 node."),
    ],
)
def test_no_proxy(monkeypatch: pytest.MonkeyPatch, no_proxy: str, direct: str, proxied: str) -> None:
    monkeypatch.setenv("https_proxy", "proxy:3128")
    monkeypatch.setenv("no_proxy", no_proxy)
    assert [host for host in f"{direct} {proxied}".split() if proxies.for_node("https://" + host)] == proxied.split()


def test_precedence(monkeypatch: pytest.MonkeyPatch) -> None:
    want: Optional[proxies.Proxy]
    for name, want in (
        ("HTTP_PROXY", None),
        ("ALL_PROXY", proxies.Proxy("http", "proxy", 9, None)),
        ("HTTPS_PROXY", proxies.Proxy("http", "proxy", 10, None)),
        ("https_proxy", proxies.Proxy("http", "proxy", 11, None)),
    ):
        monkeypatch.setenv(name, f"proxy:{want.port if want else 8}")
        assert proxies.for_node("https://node") == want

    monkeypatch.setenv("NO_PROXY", "other")
    monkeypatch.setenv("no_proxy", "node")
    assert proxies.for_node("https://node") is None


def test_invalid_proxy(connect: Connect, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cryptoserve_appliance.protocol.FIRST_PAUSE", 0)
    monkeypatch.setenv("HTTPS_PROXY", "http://user:secret")
    with pytest.raises(ConnectionFailed, match="proxy URL is invalid") as caught:
        connect("https://node.invalid").encrypt()
    assert "secret" not in str(caught.value) and not caught.value.sent


@pytest.mark.parametrize(
    "connect, scheme",
    [("blocking", "http"), ("asyncio", "http"), ("blocking", "https"), ("asyncio", "https"), ("blocking", "socks5")],
    indirect=["connect"],
)
def test_tunnel(connect: Connect, fake: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, scheme: str) -> None:
    proxy = FakeProxy(fake, fake.context if scheme == "https" else None)
    fake.context = tls_context(tmp_path, REMOTE)
    (tmp_path / "system.pem").write_text(issue())
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "system.pem"))
    monkeypatch.setenv("HTTPS_PROXY", f"{scheme}://user:p%40ss@127.0.0.1:{proxy.port}")

    with closing(proxy):
        caller = connect(f"https://{REMOTE}:8443", ca=None)
        assert caller.encrypt() == caller.encrypt() == b"ok"
        assert proxy.accepted == 1

    target = ipaddress.ip_address(REMOTE).packed if scheme == "socks5" else f"{REMOTE}:8443".encode()
    assert target in proxy.received and b"p@ss" in proxy.received
    assert "Proxy-Authorization" not in fake.requests[0]


def test_denied_tunnel(connect: Connect, fake: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cryptoserve_appliance.protocol.FIRST_PAUSE", 0)
    with closing(FakeProxy(fake)) as proxy:
        proxy.status = b"407 Proxy Authentication Required"
        monkeypatch.setenv("HTTPS_PROXY", f"127.0.0.1:{proxy.port}")
        with pytest.raises(ConnectionFailed, match="407.*check HTTPS_PROXY") as caught:
            connect("https://node.invalid").encrypt()
        assert not caught.value.sent

        assert connect().encrypt() == b"ok"  # loopback is exempt


class PlainProxy(Server):
    """Responds to a TLS handshake as an HTTP server does."""

    def serve(self, connection: socket.socket) -> None:
        while connection.recv(1 << 16):
            connection.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")


def test_proxy_without_tls(connect: Connect, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cryptoserve_appliance.protocol.FIRST_PAUSE", 0)
    with closing(PlainProxy()) as proxy:
        monkeypatch.setenv("HTTPS_PROXY", f"https://user:secret@127.0.0.1:{proxy.port}")
        with pytest.raises(ConnectionFailed, match=f"proxy 127.0.0.1:{proxy.port}.*HTTPS_PROXY with http://") as caught:
            connect("https://node.invalid").encrypt()
    assert "secret" not in str(caught.value)


def test_hanging_proxy(connect: Connect, fake: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    fake.freeze()
    monkeypatch.setenv("HTTPS_PROXY", f"127.0.0.1:{fake.port}")
    caller = connect("https://node.invalid", timeout=1)
    caller.client._protocol.nodes._get = lambda *_: None
    with pytest.raises(ConnectionFailed, match=f"proxy 127.0.0.1:{fake.port}.*check HTTPS_PROXY"):
        caller.encrypt()


@pytest.mark.parametrize("connect", ["asyncio"], indirect=True)
def test_missing_socksio(connect: Connect, fake: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cryptoserve_appliance.protocol.FIRST_PAUSE", 0)
    modules: Any = sys.modules
    monkeypatch.setitem(modules, "socksio", None)
    monkeypatch.setenv("HTTPS_PROXY", f"socks5://127.0.0.1:{fake.port}")
    with pytest.raises(ConnectionFailed, match="pip install socksio.*NO_PROXY"):
        connect("https://node.invalid").encrypt()


def test_size_limit(connect: Connect, fake: FakeNode) -> None:
    fake.on_request = lambda request: request.reply(b"<html>", 413)
    with pytest.raises(AnswerError, match="413.*request size limit"):
        connect().encrypt()


def test_user_agent(connect: Connect, fake: FakeNode) -> None:
    def probed(request: Handler) -> None:
        fake.requests.append(request.headers)
        request.reply()

    fake.on_probe = probed
    caller = connect()
    caller.encrypt()
    fake.on_request = lambda request: request.reply(EMPTY_STREAM, headers=STREAM_HEADERS)
    caller("encrypt_stream", b"", "context")
    caller.client._runner._get(fake.url, nodes.READY, PATIENCE)
    assert [headers.get_all("User-Agent") for headers in fake.requests] == [["cryptoserve-python"]] * 3


def test_compression(connect: Connect, fake: FakeNode, monkeypatch: pytest.MonkeyPatch) -> None:
    """If a proxy compresses responses against the client's wish, JSON is decoded and a stream is rejected."""
    fake.on_request = lambda request: request.reply(gzip.compress(RESULT), headers={"Content-Encoding": "gzip"})
    caller = connect()
    assert caller.encrypt() == b"ok"

    monkeypatch.setattr(operations, "LONGEST_MESSAGE", 1)
    for method in ("encrypt_stream", "encrypt"):
        with pytest.raises(AnswerError, match="re-encoded.*turn off response compression"):
            caller(method, b"long", "context")
    assert [headers["Accept-Encoding"] for headers in fake.requests] == ["identity"] * 3
    fake.wait_until(lambda: not fake.open)

    fake.on_request = lambda request: request.reply(headers={"Content-Encoding": "gzip"})
    with pytest.raises(AnswerError, match="cannot be decompressed"):
        caller.encrypt()


def test_stream_warnings(connect: Connect, fake: FakeNode, caplog: pytest.LogCaptureFixture) -> None:
    headers = {**STREAM_HEADERS, "X-Warning": "größer, als".encode().decode("latin-1")}
    fake.on_request = lambda request: request.reply(EMPTY_STREAM, headers=headers)
    connect()("encrypt_stream", b"", "context")
    assert "größer, als" in caplog.text
