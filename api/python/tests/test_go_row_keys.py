"""Any row-bound value that the Go SDK commits reads back."""

import contextlib
import os
import sqlite3
import subprocess
import uuid
from typing import Any, List, Tuple

import pytest
import sqlalchemy as sa

from .conftest import PROGRAMS
from .test_row_keys import KEYS, A, ibans, model

ROLLED_BACK = "cannot be read back"


@pytest.fixture
def go(engine: Any, node: Any, signed_in: Any, postgres: Any) -> Any:
    """Runs columnreader on accounts.secret."""
    (credential,) = (signed_in / "apps").glob("*.json")
    settings = {"SERVER": node.url, "CA": str(node.dir / "ca.pem"), "TOKEN_FILE": str(credential)}
    environment = {**os.environ, **{f"CRYPTOSERVE_{setting}": value for setting, value in settings.items()}}
    command = [str(PROGRAMS / "columnreader"), "-dsn", f"host={postgres} user=test dbname=postgres", "-row-bound"]
    command += ["-table", "accounts", "-column", "secret", "-context", "user-pii", "-associated-data", "iban"]
    return lambda *arguments: subprocess.run([*command, *arguments], env=environment, capture_output=True, text=True)


def execute(engine: Any, statement: str) -> None:
    with engine.begin() as connection:
        connection.exec_driver_sql(statement)


def readable_rows(go: Any, *options: str) -> int:
    """Rewraps and reads the whole table."""
    rewrapped, read = go(*options, "-rewrap"), go(*options)
    assert (rewrapped.returncode, read.returncode) == (0, 0), rewrapped.stderr + read.stderr
    return len(read.stdout.splitlines())


@pytest.mark.parametrize("name", ["uuid", "text", "integer", "decimal", "char", "date"])
def test_python_reads_respelled_keys(engine: Any, go: Any, name: str) -> None:
    ids = [uuid.UUID(int=(0xABCD << 112) + n) for n in range(4)]
    uuids = [str(ids[0]).upper(), ids[1].hex, f"{{{ids[2].hex.upper()}}}", "aBcD-" + ids[3].hex[4:]]
    keys = {"integer": ["007"], "decimal": ["7.5"], "char": ["a"], "date": ["2024-02-03"]}.get(name, uuids)
    account = model(engine, sa.Text if name == "text" else KEYS[name][0])
    options = [] if keys is uuids else ["-normalized-keys"]
    for key in keys:
        execute(engine, f"insert into accounts (id) values ('{key}')")
        written = go(*options, "-row", key, "-set", "CH")
        assert written.returncode == 0, written.stderr
    assert readable_rows(go, *options) == len(keys)
    assert ibans(engine, account) == ["CH"] * len(keys)


# A column type, keys that commit, and keys that the column changes.
TYPES: List[Tuple[str, List[str], List[str]]] = [
    ("integer", ["7"], ["008", " 9"]),
    ("numeric(6,2)", ["7.50"], ["7.126", "8", "1e1"]),
    ("real", ["0.5"], ["16777217"]),
    ("double precision", ["0.1", "1e+22", "1.234567e+06"], ["0.30"]),
    ("text", ["a", "a ", "007", ""], []),
    ("varchar(2)", ["b"], ["a   "]),
    ("char(4)", ["bbbb"], ["a"]),
    ("uuid", [A.hex.upper()], []),
    ("bytea", ["abc"], []),
    ("boolean", ["true"], ["no"]),
    ("inet", ["::1"], ["0::2"]),
    ("date", ["2024-02-03T00:00:00Z"], ["2024-02-04T10:00:00Z", "Feb 5 2024"]),
    ("timestamp(0)", ["2024-02-03T04:05:06Z"], ["2024-02-03T04:05:07.8Z"]),
    ("timestamptz", [], ["2024-02-03T04:05:06Z"]),
]


# A column type, a key as it is stored, and as the driver returns it.
SQLITE_KEYS = [
    ("integer", "007", "7"),
    ("real", "0.50", "0.5"),
    ("boolean", "1", "true"),
    ("date", "2024-02-03", "2024-02-03T00:00:00Z"),
    ("datetime", "2024-02-03 04:05:06", "2024-02-03T04:05:06Z"),
    ("datetime", "2024-02-03 04:05:06.700000", "2024-02-03T04:05:06.7Z"),
    ("timestamp", "2024-02-03 04:05:06.7+01:00", "2024-02-03T04:05:06.7+01:00"),
    ("timestamp", "1706933106", "2024-02-03T04:05:06Z"),
]


def test_sqlite(go: Any, tmp_path: Any) -> None:
    for number, (kind, stored, returned) in enumerate(SQLITE_KEYS):
        path = tmp_path / f"{number}.db"
        with contextlib.closing(sqlite3.connect(path)) as db:
            db.execute(f"create table accounts (id {kind} primary key, secret text)")
        options = "-driver", "sqlite3", "-dsn", str(path), "-insert", "-row", stored
        assert ROLLED_BACK in go(*options, "-set", "CH").stderr, stored
        assert go(*options, "-set", "CH", "-bound-to", returned).stderr == ""
        assert readable_rows(go, *options) == 1, stored


def test_every_key_type(engine: Any, go: Any) -> None:
    for kind, kept, changed in TYPES:
        execute(engine, f"drop table if exists accounts; create table accounts (id {kind} primary key, secret text)")
        for key in kept + changed:
            written = go("-insert", "-row", key, "-set", "CH")
            outcome = written.returncode, ROLLED_BACK in written.stderr
            assert outcome == ((0, False) if key in kept else (1, True)), (kind, key, written.stderr)
        assert readable_rows(go) == len(kept), kind


@pytest.mark.parametrize(
    "when, action",
    [
        ("before", "new.id := new.id + 1"),
        ("before", "new.secret := left(new.secret, 100)"),
        ("after", "update accounts set id = id + 1"),
    ],
)
def test_trigger(engine: Any, go: Any, when: str, action: str) -> None:
    model(engine, sa.Integer)
    execute(engine, f"create function f() returns trigger as 'begin {action}; return new; end' language plpgsql")
    execute(engine, f"create trigger t {when} insert on accounts for each row execute function f()")
    assert ROLLED_BACK in go("-insert", "-row", "1", "-set", "CH").stderr
    assert readable_rows(go) == 0
