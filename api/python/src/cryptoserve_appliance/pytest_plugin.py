"""Fixtures that pytest loads by itself once this package is installed.

With a manifest or arguments, the whole run uses the test node. Otherwise only the tests that use a fixture do.
"""

from __future__ import annotations  # pytest 6 lacks some of the types

from typing import Any, Dict, Iterator, Optional

import pytest

from . import testing
from .errors import CryptoServeError
from .service import CryptoServe
from .testing import Node

_nodes: Dict[pytest.Config, Node] = {}
_patches: Dict[pytest.Item, pytest.MonkeyPatch] = {}


def pytest_addoption(parser: pytest.Parser) -> None:
    """Declares the settings of the node."""
    parser.addini("cryptoserve_manifest", "manifest of the CryptoServe node, relative to the root directory")
    parser.addini("cryptoserve_args", "further flags of 'cryptoserved dev'", type="args")


@pytest.hookimpl(hookwrapper=True)  # type: ignore[misc]
def pytest_load_initial_conftests(early_config: pytest.Config) -> Iterator[None]:
    """Starts a configured node before conftest.py files, or other plugins, can import the application."""
    _start_if_configured(early_config)
    yield


@pytest.hookimpl(tryfirst=True)  # type: ignore[misc]
def pytest_configure(config: pytest.Config) -> None:
    """Starts a configured node if this plugin was loaded late, by a conftest.py file."""
    _start_if_configured(config)


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Selects the node before any fixture of a test that uses it, because other fixtures may create clients."""
    if not _uses_node(item):
        return

    _fail_if_clients_point_elsewhere(item.config)
    node = _node(item.config)
    _patches[item] = pytest.MonkeyPatch()
    _select(node, _patches[item])


@pytest.hookimpl(hookwrapper=True)  # type: ignore[misc]
def pytest_runtest_teardown(item: pytest.Item) -> Iterator[None]:
    """Restores the environment after the last fixture of a test has ended."""
    yield
    if item in _patches:
        _patches.pop(item).undo()


@pytest.fixture(scope="session")
def cryptoserve_node(pytestconfig: pytest.Config) -> Node:
    """A development node that all tests of one process share."""
    return _node(pytestconfig)


@pytest.fixture
def cryptoserve(
    cryptoserve_node: Node, monkeypatch: pytest.MonkeyPatch, pytestconfig: pytest.Config
) -> Iterator[CryptoServe]:
    """A client that may use every context. Clients that the test or its subprocesses create use the same node."""
    # The test may have requested this fixture at run time, or the project may override cryptoserve_node.
    _fail_if_clients_point_elsewhere(pytestconfig)
    _select(cryptoserve_node, monkeypatch)

    with cryptoserve_node.client() as client:
        yield client


def _is_configured(config: pytest.Config) -> bool:
    return bool(config.getini("cryptoserve_manifest") or config.getini("cryptoserve_args"))


def _start_if_configured(config: pytest.Config) -> None:
    if config in _nodes or not _is_configured(config):
        return

    try:
        node = _node(config)
    except CryptoServeError as error:
        raise pytest.UsageError(f"cannot start the CryptoServe test node: {error}") from None

    patch = pytest.MonkeyPatch()
    config.add_cleanup(patch.undo)
    _select(node, patch)


def _node(config: pytest.Config) -> Node:
    """Returns the node of a run. It starts on first use, and stops when pytest ends."""
    if config not in _nodes:
        manifest = config.getini("cryptoserve_manifest")
        path = config.rootpath / manifest if manifest else None
        _nodes[config] = Node(path, args=config.getini("cryptoserve_args"))
        config.add_cleanup(lambda: _nodes.pop(config).close())
    return _nodes[config]


def _select(node: Node, patch: pytest.MonkeyPatch) -> None:
    """Points the environment to a node, and hides the developer's own cluster and credentials."""
    for name in testing.SELECTORS:
        patch.delenv(name, raising=False)

    for name, value in node.environ.items():
        if value:
            patch.setenv(name, value)


def _uses_node(item: pytest.Item) -> bool:
    """Whether a test depends on this plugin's node, as opposed to a project's own fixture of the same name."""
    info: Optional[Any] = getattr(item, "_fixtureinfo", None)
    definitions = info.name2fixturedefs.get("cryptoserve_node") if info else None
    return bool(definitions and definitions[-1].func.__module__ == __name__)


def _fail_if_clients_point_elsewhere(config: pytest.Config) -> None:
    servers = testing.foreign_servers()
    if not servers:
        return

    fix = "set cryptoserve_manifest or cryptoserve_args in pytest.ini, so that the node starts before any import"
    if _is_configured(config):
        fix = "let the client take its server from CRYPTOSERVE_SERVER, and create it after this plugin is loaded"

    problem = f"a CryptoServe client that was created before this test uses {', '.join(servers)}, not the test node"
    pytest.fail(f"{problem}; {fix}", pytrace=False)
