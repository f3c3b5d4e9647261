"""Follows the manual from a plaintext table to a destroyed key, while two replicas of an application use the table."""

import datetime
import itertools
import random
import re
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Dict, Iterator, List, Optional

import pytest
import sqlalchemy as sa
from sqlalchemy import orm

from cryptoserve_appliance import CryptoServe, calls
from cryptoserve_appliance.fastapi import BlindIndex, EncryptedString, RewrapError, backfill, count_versions, rewrap

from .conftest import PROGRAMS, ROOT, Node
from .databases import TRANSACTIONAL, execute, on
from .postgres import INDEX_KEY

ROWS = 300
MANUAL = (ROOT / "appliance/docs/develop/columns.md").read_text()
DEPLOYMENTS = re.findall(r"^\d\. Deploy `(EncryptedString.*?)`", MANUAL, re.MULTILINE)

# The process dies in its second transaction, after the rows are written.
KILLED_BACKFILL = """
import itertools, os, signal, sys
import sqlalchemy as sa
from cryptoserve_appliance import CryptoServe
from cryptoserve_appliance.fastapi import backfill, configure
from tests.test_column_conversion import model

engine, updates = sa.create_engine(sys.argv[1]), itertools.count()

@sa.event.listens_for(engine, "after_cursor_execute")
def die(connection, cursor, statement, *rest):
    if statement.startswith("UPDATE") and next(updates):
        os.kill(os.getpid(), signal.SIGKILL)

configure(CryptoServe("shop", environment="test"))
backfill(engine, model(sys.argv[2]).email, chunk_size=20)
"""


def model(deployment: Optional[str]) -> Any:
    """Returns the class User for a column type from the manual, or without encryption."""
    members = {"__tablename__": "users", "id": sa.Column(sa.Integer, primary_key=True), "email": sa.Column(sa.Text)}
    if deployment:
        members["email"] = sa.Column(eval(deployment, {"EncryptedString": EncryptedString}))
        members["email_index"] = sa.Column(BlindIndex("email", key=INDEX_KEY))
    return type("User", (orm.declarative_base(),), members)


class Shop:
    """Two replicas that take turns on all rows, so that the expected content is known. Rewrites run beside them."""

    def __init__(self, db: Any) -> None:
        self.db, self.replicas = db, [model(None), model(None)]
        self.emails: Dict[int, str] = {n: f"user{n}@example.com" for n in range(1, ROWS + 1)}
        self.turn, self.stopped = threading.Lock(), threading.Event()
        self.numbers, self.random, self.last = itertools.count(ROWS + 1), random.Random(1), 1

        execute(db, "create table users (id integer primary key, email varchar(700), email_index varchar(128))")
        execute(db, "create unique index by_email on users (email)")
        with db.begin() as connection:
            connection.execute(sa.insert(self.replicas[0]), [{"id": n, "email": e} for n, e in self.emails.items()])

    def serve(self) -> None:
        while not self.stopped.wait(0.1):
            self.serve_each()

    def serve_each(self) -> None:
        with self.turn:
            for user in self.replicas:
                self.request(user)

    def request(self, user: Any) -> None:
        """Changes the other replica's last row and two old ones against key order, and tries two registrations."""
        old = self.random.randint(1, ROWS // 2)
        with orm.Session(self.db) as session:
            for n in self.last, old + 1, old:
                found = session.query(user).filter(user.email == self.emails[n]).one()
                assert (found.id, found.email) == (n, self.emails[n])
                found.email = self.emails[n] = f"user{next(self.numbers)}@example.com"

            self.last = next(self.numbers)
            self.emails[self.last] = f"user{self.last}@example.com"
            session.add(user(id=self.last, email=self.emails[self.last]))
            session.commit()

            session.add(user(id=next(self.numbers), email=self.emails[self.random.choice(list(self.emails))]))
            with pytest.raises(sa.exc.IntegrityError):
                session.commit()

    def deploy(self, deployment: Optional[str]) -> None:
        for replica in range(2):
            self.replicas[replica] = model(deployment)
            for _ in range(3):
                self.serve_each()

    def alter(self, statement: str) -> None:
        with self.turn:
            needs_table = statement.startswith("drop index") and self.db.dialect.name == "mysql"
            execute(self.db, statement + " on users" * needs_table)

    def rewrite(self, function: Any, **options: Any) -> None:
        try:
            function(self.db, self.replicas[0].email, chunk_size=40, **options)
        except RewrapError as error:  # on a busy host, a request can hold its locks for seconds
            assert error.progress.locked and not error.progress.failed, error
            self.rewrite(function, **{**options, "after": error.progress.last_key})

    def versions(self) -> List[str]:
        with self.turn, orm.Session(self.db) as session:
            assert {row.id: row.email for row in session.query(self.replicas[0])} == self.emails
        return list(count_versions(self.db, self.replicas[0].email))


def cli(*arguments: str) -> str:
    return subprocess.check_output([str(PROGRAMS / "cryptoserve"), *arguments], stderr=subprocess.STDOUT, text=True)


@pytest.fixture
def shop(db: Any) -> Iterator[Shop]:
    cli("context", "change", "user-pii", "--client-key-seconds", "3")
    made = Shop(db)
    with ThreadPoolExecutor() as pool:
        traffic = pool.submit(made.serve)
        yield made
        made.stopped.set()
        traffic.result()


def convert(shop: Shop) -> None:
    search_plaintext, search_index, encrypt, strict = DEPLOYMENTS
    shop.deploy(search_plaintext)
    shop.rewrite(backfill)
    shop.alter("create unique index by_index on users (email_index)")
    shop.deploy(search_index)
    assert shop.versions() == ["plaintext"]

    shop.alter("drop index by_email")
    shop.deploy(encrypt)
    killed = subprocess.run([sys.executable, "-c", KILLED_BACKFILL, str(shop.db.url), encrypt], cwd=ROOT / "api/python")
    assert killed.returncode == -signal.SIGKILL and "plaintext" in shop.versions()
    shop.rewrite(backfill)
    shop.deploy(strict)


def purge_plaintext(shop: Shop) -> bytes:
    """Rewrites the table's file, and returns its content."""
    with shop.turn, shop.db.execution_options(isolation_level="AUTOCOMMIT").connect() as connection:
        run = connection.exec_driver_sql
        if shop.db.kind == "sqlite":
            run("vacuum")
            path = shop.db.url.database
        elif shop.db.kind == "postgresql":
            run("vacuum full users")
            run("checkpoint")
            path = run("select current_setting('data_directory') || '/' || pg_relation_filepath('users')").scalar()
        else:
            for statement in "optimize table users", "flush tables users for export", "unlock tables":
                run(statement).close()
            path = run("select concat(@@datadir, 'test/users.ibd')").scalar()
        return Path(path).read_bytes()


@on(TRANSACTIONAL)
def test_from_plaintext_to_a_destroyed_key(shop: Shop, node: Node, application: CryptoServe) -> None:
    convert(shop)
    content = purge_plaintext(shop)
    assert b"ENC:" in content and b"@example.com" not in content

    with node.owner() as owner:
        rotated = owner.send(calls.rotate_context("user-pii"))
    expiry = datetime.datetime.strptime(rotated["message_keys_expire_at"], "%Y-%m-%dT%H:%M:%S%z")
    time.sleep(max(0, expiry.timestamp() - time.time()))

    shop.rewrite(rewrap)
    assert shop.versions() == [rotated["key_id"]]
    cli("context", "minimum-version", "user-pii", str(rotated["version"]), "--yes")
    assert "message key" not in cli("key", "destroy", rotated["previous_key_id"], "--reason", "retired", "--yes")
    assert shop.versions() == [rotated["key_id"]] and application.cache_stats()["hits"]

    # The way back.
    search_plaintext, search_index, encrypt, _ = DEPLOYMENTS
    shop.deploy(encrypt)
    shop.deploy(search_index)
    shop.rewrite(backfill, decrypt=True)
    shop.alter("create unique index by_email on users (email)")
    shop.deploy(search_plaintext)
    shop.alter("drop index by_index")
    shop.deploy(None)
    assert shop.versions() == ["plaintext"]
