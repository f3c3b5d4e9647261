"""Fixtures that pytest loads by itself once this package is installed."""

from __future__ import annotations  # pytest 6 lacks some of the types

from typing import Iterator

import pytest

from .service import CryptoServe
from .testing import Node


def pytest_addoption(parser: pytest.Parser) -> None:
    """Declares the settings of the node."""
    parser.addini("cryptoserve_manifest", "manifest of the CryptoServe node, relative to the root directory")
    parser.addini("cryptoserve_args", "further flags of 'cryptoserved dev'", type="args")


@pytest.fixture(scope="session")
def cryptoserve_node(pytestconfig: pytest.Config) -> Iterator[Node]:
    """A development node that all tests of one process share."""
    manifest = pytestconfig.getini("cryptoserve_manifest")
    path = pytestconfig.rootpath / manifest if manifest else None
    with Node(path, args=pytestconfig.getini("cryptoserve_args")) as node:
        yield node


@pytest.fixture
def cryptoserve(cryptoserve_node: Node, monkeypatch: pytest.MonkeyPatch) -> Iterator[CryptoServe]:
    """A client that may use every context. Clients that the test or its subprocesses create use the same node."""
    monkeypatch.delenv("CRYPTOSERVE_TOKEN", raising=False)
    for name, value in cryptoserve_node.environ.items():
        monkeypatch.setenv(name, value)

    with cryptoserve_node.client() as client:
        yield client
