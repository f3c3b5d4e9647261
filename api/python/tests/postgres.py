"""A private PostgreSQL server from Debian's packages, and the fixtures of the column tests."""

import contextlib
import os
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any, Dict, Iterator, List

import pytest
import sqlalchemy as sa

from cryptoserve_appliance import CryptoServe, calls, wire
from cryptoserve_appliance.fastapi import configure
from cryptoserve_appliance.protocol import Protocol

from .conftest import Node

INDEX_KEY = "column-index"
OLD = sa.__version__.startswith("1.")
# Debian packages asyncpg for SQLAlchemy 1.4, which cannot use psycopg 3.
DRIVER, ASYNC_DRIVER = ("psycopg2", "asyncpg") if OLD else ("psycopg", "psycopg")


@contextlib.contextmanager
def server() -> Iterator[str]:
    """Runs a server that listens only on a socket in a private directory, and yields that directory."""
    programs = max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
    # Not pytest's directory, which only the current user can enter; PostgreSQL refuses to run as root.
    with tempfile.TemporaryDirectory(prefix="postgres") as directory:
        options: Dict[str, Any] = {"cwd": directory, "check": True, "stdout": subprocess.DEVNULL}
        if os.geteuid() == 0:
            shutil.chown(directory, "postgres", "postgres")
            options |= {"user": "postgres", "group": "postgres", "extra_groups": []}
        data = ["--pgdata", f"{directory}/data"]
        setup = ["--username=test", "--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync"]
        subprocess.run([programs / "initdb", *data, *setup], **options)
        settings = f"-c listen_addresses= -c unix_socket_directories={directory} -c fsync=off"
        subprocess.run([programs / "pg_ctl", *data, "--log=log", "--timeout=300", "-o", settings, "start"], **options)
        try:
            yield directory
        finally:
            subprocess.run([programs / "pg_ctl", *data, "--mode=immediate", "stop"], **options)


def url(socket: str, driver: str = DRIVER) -> str:
    """Returns the SQLAlchemy URL of a server."""
    return f"postgresql+{driver}://test@/postgres?host={socket}"


@pytest.fixture(scope="session")
def postgres() -> Iterator[str]:
    """The socket directory of a server for the test session."""
    with server() as socket:
        yield socket


@pytest.fixture
def engine(postgres: str, application: CryptoServe) -> Iterator[Any]:
    """An engine for an empty database."""
    made = sa.create_engine(url(postgres), future=True)
    with made.begin() as connection:
        connection.execute(sa.text("drop schema public cascade; create schema public"))
    yield made
    made.dispose()


@pytest.fixture(params=["postgresql", "sqlite"])
def database(request: pytest.FixtureRequest, application: CryptoServe) -> Iterator[Any]:
    """An engine for an empty database of each kind."""
    made = request.getfixturevalue("engine") if request.param == "postgresql" else sa.create_engine("sqlite://")
    yield made
    made.dispose()


@pytest.fixture
def application(node: Node, crypto: CryptoServe) -> CryptoServe:
    """The configured client, and an HMAC key for blind indexes."""
    with node.owner() as owner:
        if not owner.send(calls.list_keys(prefix=INDEX_KEY))["keys"]:
            key: wire.CreateKeyRequest = {"name": INDEX_KEY, "context": "user-pii", "algorithm": "HMAC-SHA256"}
            owner.send(calls.create_key(key))
    configure(crypto)
    return crypto


@pytest.fixture
def requests(monkeypatch: pytest.MonkeyPatch) -> List[str]:
    """Records the cryptographic requests that any client sends, such as "batch/encrypt"."""
    sent: List[str] = []
    original = Protocol.call

    def call(self: Protocol, request: Any, *args: Any, **kwargs: Any) -> Any:
        if request.path.startswith("/api/v1/crypto/"):
            sent.append(request.path[len("/api/v1/crypto/") :])
        return original(self, request, *args, **kwargs)

    monkeypatch.setattr(Protocol, "call", call)
    return sent
