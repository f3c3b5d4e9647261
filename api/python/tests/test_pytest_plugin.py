"""The pytest plugin keeps an application's tests away from the developer's cluster."""

import importlib.metadata
import os
import subprocess
import sys
from pathlib import Path
from typing import Callable

import pytest

from cryptoserve_appliance import calls

from .conftest import PROGRAMS, Node

Run = Callable[..., str]
CONFIGURED = "[pytest]\ncryptoserve_args = --vault\n"

IMPORTS_APPLICATION = """
import os, pathlib
from cryptoserve_appliance import CryptoServe

crypto = CryptoServe("imported", contexts=["user-pii"])
pathlib.Path("node-directory").write_text(os.path.dirname(os.environ["CRYPTOSERVE_CA"]))
"""

ISOLATED = """
import os, subprocess
import pytest
from cryptoserve_appliance import CryptoServe, files

@pytest.fixture(scope="module")
def application():
    return CryptoServe("from-fixture", contexts=["user-pii"])

def test_isolated(application, cryptoserve, cryptoserve_node):
    assert cryptoserve.decrypt(application.encrypt(b"x", "user-pii"), "user-pii") == b"x"
    assert files.session() is None and "CRYPTOSERVE_TOKEN" not in os.environ
    subprocess.run(["cryptoserve", "encrypt", "--context", "user-pii"], input=b"x", check=True)
"""

USES_IMPORTED_CLIENT = """
from conftest import crypto

def test_imported(cryptoserve, cryptoserve_node):
    assert cryptoserve.decrypt(crypto.encrypt(b"x", "user-pii"), "user-pii") == b"x"
    assert os.environ["VAULT_ADDR"] == cryptoserve_node.url
"""

WITHOUT_FIXTURE = """
def test_without_fixture():
    assert files.session() and os.environ["CRYPTOSERVE_TOKEN"] == "developer"
"""

EARLIER_CLIENTS = """
import pytest
from cryptoserve_appliance import AsyncClient, AsyncCryptoServe, Client, CryptoServe, fields

clients = []

@pytest.fixture(scope="module", params=[Client, AsyncClient, CryptoServe, AsyncCryptoServe, fields.configure])
def earlier(request):
    return request.param

def test_create(earlier):
    clients.clear()
    if earlier in (Client, AsyncClient):
        clients.append(earlier())
    elif earlier is fields.configure:
        fields.configure(CryptoServe("early", auto_register=False))
    else:
        clients.append(earlier("early", auto_register=False))

def test_use(earlier, cryptoserve):
    pass
"""

OWN_FIXTURES = """
import pytest
from cryptoserve_appliance import Client

client = Client()

@pytest.fixture
def cryptoserve_node():
    return "own"

def test_own(cryptoserve_node):
    assert cryptoserve_node == "own"
"""


@pytest.fixture
def run(signed_in: Path, tmp_path: Path) -> Run:
    """Runs pytest on a project, for a developer who is logged in to the node of this module."""
    installed = any(entry.group == "pytest11" for entry in installed_entry_points())
    plugin = [] if installed else ["-p", "cryptoserve_appliance.pytest_plugin"]
    environment = {**os.environ, "PATH": f"{PROGRAMS}{os.pathsep}{os.environ['PATH']}"}
    environment |= {"CRYPTOSERVE_TOKEN": "developer", "PYTHONPATH": os.pathsep.join(sys.path)}

    def run_pytest(tests: str, ini: str = "[pytest]\n", conftest: str = "") -> str:
        for name, text in {"test_app.py": tests, "pytest.ini": ini, "conftest.py": conftest}.items():
            (tmp_path / name).write_text(text)

        command = [sys.executable, "-m", "pytest", *plugin]
        done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)
        return done.stdout + done.stderr

    return run_pytest


def installed_entry_points() -> list[importlib.metadata.EntryPoint]:
    try:
        return list(importlib.metadata.distribution("cryptoserve-appliance").entry_points)
    except importlib.metadata.PackageNotFoundError:
        return []


def assert_untouched(node: Node) -> None:
    with node.owner() as owner:
        names = {app["name"] for app in owner.send(calls.list_applications())["applications"]}
    assert not names & {"imported", "from-fixture"}


def test_configured_node_starts_before_imports(run: Run, node: Node, tmp_path: Path) -> None:
    report = run(ISOLATED + USES_IMPORTED_CLIENT, CONFIGURED, IMPORTS_APPLICATION)

    assert " 2 passed" in report, report
    assert not Path((tmp_path / "node-directory").read_text()).exists()
    assert_untouched(node)


def test_node_stops_after_an_import_error(run: Run, tmp_path: Path) -> None:
    report = run("", CONFIGURED, IMPORTS_APPLICATION + "raise RuntimeError('broken conftest')")

    assert "broken conftest" in report
    assert not Path((tmp_path / "node-directory").read_text()).exists()


def test_run_ends_if_the_node_does_not_start(run: Run, node: Node) -> None:
    report = run("", "[pytest]\ncryptoserve_manifest = missing.yaml\n", IMPORTS_APPLICATION)

    assert "ERROR: cannot start the CryptoServe test node" in report and "missing.yaml" in report
    assert_untouched(node)


def test_only_tests_with_the_fixture_are_redirected(run: Run, node: Node) -> None:
    report = run(ISOLATED + WITHOUT_FIXTURE)

    assert " 2 passed" in report, report
    assert_untouched(node)


def test_earlier_client_fails_the_test(run: Run, node: Node) -> None:
    report = run(EARLIER_CLIENTS)

    assert " 5 passed, 5 errors" in report, report
    assert f"uses {node.url}, not the test node; set cryptoserve_manifest" in report


def test_other_projects_are_unaffected(run: Run) -> None:
    report = run(OWN_FIXTURES)
    assert " 1 passed" in report, report


def test_environment_exempts_the_node_from_a_proxy(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HTTPS_PROXY", "http://127.0.0.1:1")
    monkeypatch.setenv("NO_PROXY", ".example.com")
    monkeypatch.delenv("no_proxy", raising=False)

    assert node.environ["NO_PROXY"] == node.environ["no_proxy"] == ".example.com,127.0.0.1"
