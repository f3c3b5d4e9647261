"""Learning the cluster's nodes and standbys from its responses."""

import asyncio
import json
from pathlib import Path
from typing import Any, List, Optional

import pytest

from cryptoserve_appliance import AsyncClient, Client, ConnectionFailed, CryptoServe, CryptoServeError, calls, nodes
from cryptoserve_appliance.protocol import Answer, Exchange

from .conftest import Node

A, B, C = "https://a", "https://b", "https://c"


class Sites:
    """Replaces the network of a client. Nodes that neither serve nor are standbys refuse connections."""

    def __init__(self, client: Any, serving: str, standby: str = "", header: Optional[str] = f"{A},{B},{C}") -> None:
        self.serving, self.standby, self.header = serving, standby, header
        self.called: List[str] = []
        self.client = client
        client._protocol.nodes._get = lambda node, *_: 200 if node == self.serving else None
        client._runner._send = self.send_async if isinstance(client, AsyncClient) else self.send

    def send(self, todo: Exchange) -> Answer:
        """Responds to one request."""
        self.called.append(todo.node)
        headers = {"content-type": "application/problem+json"}
        if self.header is not None and "Cluster-Discovery" in todo.headers:
            headers["cluster-servers"] = self.header
        if todo.node == self.standby:
            return Answer(503, headers, b'{"code": "stale-replica", "retryable": true}')
        if todo.node != self.serving:
            raise ConnectionFailed("connection refused", sent=False)
        return Answer(200, headers, b"{}")

    async def send_async(self, todo: Exchange) -> Answer:
        """Is the asyncio version of send."""
        return self.send(todo)

    def call(self) -> List[str]:
        """Makes one call and returns the nodes that received it."""
        self.called = []
        result = self.client.send(calls.list_keys())
        if isinstance(self.client, AsyncClient):
            asyncio.run(result)
        return self.called


@pytest.fixture(autouse=True)
def login(home: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A saved login that names only node A."""
    monkeypatch.setattr(nodes, "LEARNED_WAIT", 3600)
    monkeypatch.setattr(nodes, "DISCOVERY_INTERVAL", 0)
    monkeypatch.setattr("cryptoserve_appliance.protocol.FIRST_PAUSE", 0)
    home.mkdir(mode=0o700)
    file = home / "credentials.json"
    file.touch(mode=0o600)
    file.write_text(json.dumps({"server": A, "token": "token"}))
    return file


@pytest.mark.parametrize("kind", [Client, AsyncClient])
def test_switchover(kind: Any) -> None:
    """A client learns the new site from a standby, and keeps a promoted node that lists no members."""
    sites = Sites(kind(), serving=C, standby=A)
    assert sites.call() == [A, C]
    sites.header = ""
    assert sites.call() == sites.call() == [C]


def test_only_a_load_balancer() -> None:
    """A client never sends a request to a learned node that has not passed a probe."""
    sites = Sites(Client(), serving="", standby=A)
    with pytest.raises(CryptoServeError):
        sites.call()
    sites.serving, sites.standby = A, ""
    assert set(sites.called) == {A} and sites.call() == [A]


@pytest.mark.parametrize("header", [None, f"http://b,{C}", f"https://user@b,{C}", ",".join([C] * 65)])
def test_unusable_header(header: Optional[str]) -> None:
    """A client learns nothing from a missing or invalid list."""
    with pytest.raises(CryptoServeError):
        Sites(Client(), serving=C, standby=A, header=header).call()


def test_saved_servers(login: Path) -> None:
    """A client uses the nodes in the saved login, unless the caller selects one node."""
    login.write_text(json.dumps({"server": A, "learned": B, "token": "token"}))
    assert Sites(Client(), serving=B).call() == [A, B]
    with pytest.raises(CryptoServeError):
        Sites(Client(A), serving=B, standby=A).call()


def test_application_asks_a_real_node(node: Node) -> None:
    """An application replaces the nodes that it has learned with those that the node reports."""
    app = CryptoServe("demo", server_url=node.url, ca=node.ca, token_file=node.dir / "app.json")
    app._protocol.nodes.learned = [B]
    app.encrypt(b"hello", "user-pii")
    assert not app._protocol.nodes.learned
