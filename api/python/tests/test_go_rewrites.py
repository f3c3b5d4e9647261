"""The Go SDK's count and rewrap reach every row of a real database, or name the reason why they cannot."""

import json
import uuid
from typing import Any, Sequence

from cryptoserve_appliance import fields

from .conftest import Node
from .databases import MARIADB, TRANSACTIONAL, execute, on
from .test_column_migration import rotate, stored

POSTGRESQL = [kind for kind in TRANSACTIONAL if kind == "postgresql"]


def fill(db: Any, keys: Sequence[str], table: str = "people") -> str:
    """Inserts a row for each SQL literal, and returns the ID of their key version."""
    value = fields.encrypt("ann", "user-pii", None)
    execute(db, f"insert into {table} (id, v) values " + ", ".join(f"({key}, '{value}')" for key in keys))
    return fields.protection(value).key_id


def assert_rejected(go_column: Any, cause: str, *options: str) -> None:
    for action, handle in ("-count", "db"), ("-rewrap", "db"), ("-rewrap", "tx"):
        result = go_column(action, "-handle", handle, *options)
        assert result.returncode == 1 and cause in result.stderr, (action, handle, result.stderr)


@on(TRANSACTIONAL)
def test_count_reads_committed_rows(db: Any, go_column: Any) -> None:
    execute(db, "create table people (id integer primary key, v text)")
    old = fill(db, ["1", "2"])
    for handle in "tx", "begun":
        assert "pass a *sql.DB" in go_column("-count", "-handle", handle).stderr, handle

    options = []
    if db.dialect.name == "mysql":
        options = ["-dsn", f"root@unix({db.url.query['unix_socket']})/test?tx_isolation=%27READ-UNCOMMITTED%27"]
    with db.begin() as writer:
        writer.exec_driver_sql("update people set v = 'uncommitted'")
        assert json.loads(go_column("-count", *options).stdout) == {old: 2}


@on(TRANSACTIONAL)
def test_unusable_keys(db: Any, node: Node, go_column: Any) -> None:
    cases = [("integer", ["1", "1", "2"], "not unique"), ("integer unique", ["1", "NULL"], "NULL in some rows")]
    cases += {
        "sqlite": [
            ("text collate nocase", ["'a'", "'A'"], "not unique"),
            ("primary key", ["1", "'a'"], "storage classes"),
        ],
        "postgresql": [("numeric", ["1.0", "1.00"], "not unique")],
        "mysql": [
            ("varchar(9)", ["'a'", "'A '"], "not unique"),
            ("enum('b', 'a') primary key", ["'a'", "'b'"], "ENUM"),
            ("set('b', 'a') primary key", ["'a'", "'b'"], "SET"),
            ("bit(8) primary key", ["1", "2"], "BIT"),
            ("float primary key", ["0.1", "0.2"], "FLOAT"),
        ],
    }[db.dialect.name]

    for kind, keys, cause in cases:
        execute(db, "drop table if exists people", f"create table people (id {kind}, v text)")
        old = fill(db, keys)
        rotate(node)

        assert cause in go_column("-rewrap", "-page-rows", "1").stderr, kind
        assert json.loads(go_column("-count", "-id", "missing").stdout) == {old: len(keys)}, kind


@on(TRANSACTIONAL)
def test_usable_keys(db: Any, node: Node, go_column: Any) -> None:
    times = ["'2024-02-03 04:05:06'", "'2024-02-03 04:05:06.5'", "'2024-02-04 00:00:00'"]
    uuids = [f"'{uuid.uuid5(uuid.NAMESPACE_DNS, name)}'" for name in "abc"]
    cases = [("varchar(9)", ["'a'", "'B'", "''"]), ("decimal(30, 2)", ["7", "7.5", "-1"])]
    cases += {
        "sqlite": [("datetime", times), ("boolean", ["0", "1", "2"]), ("blob", ["x''", "x'00'", "x'ff'"])],
        "postgresql": [("timestamptz", times), ("uuid", uuids)],
        "mysql": [("datetime(6)", times), ("uuid", uuids), ("bigint unsigned", [str(2**64 - n) for n in (1, 2, 3)])],
    }[db.dialect.name]

    for kind, keys in cases:
        execute(db, "drop table if exists people", f"create table people (id {kind} primary key, v text)")
        old = fill(db, keys)
        rotate(node)

        result = go_column("-rewrap", "-page-rows", "1")
        assert (result.stderr, json.loads(result.stdout)["rewrapped"]) == ("", 3), kind
        assert old not in {fields.protection(value).key_id for value in stored(db, "v", "people")}, kind


@on(POSTGRESQL)
def test_binary_column(db: Any, node: Node, go_column: Any) -> None:
    execute(db, "create table people (id integer primary key, v bytea)")
    old = fill(db, ["1", "2"])
    rotate(node)

    result = go_column("-rewrap")
    assert (result.stderr, json.loads(result.stdout)["rewrapped"]) == ("", 2)
    assert old not in {fields.protection(bytes(value).decode()).key_id for value in stored(db, "v", "people")}


@on(TRANSACTIONAL)
def test_view(db: Any, go_column: Any) -> None:
    execute(db, "create table people (id integer primary key, v text)")
    execute(db, "create view adults as select * from people where id > 1")
    assert_rejected(go_column, "is a view", "-table", "adults")
    execute(db, "drop view adults")


@on(POSTGRESQL)
def test_row_level_security(db: Any, node: Node, go_column: Any) -> None:
    role = f"app_{uuid.uuid4().hex}"
    as_role = "-dsn", f"host={db.url.query['host']} user={role} dbname=postgres"
    execute(
        db,
        f"create role {role} login; grant usage on schema public to {role}",
        "create table people (id integer primary key, v text) partition by range (id)",
        "create table part partition of people default",
        f"alter table people owner to {role}",
        "alter table people enable row level security",
        "alter table part enable row level security, force row level security",
    )
    old = fill(db, ["1", "2"])

    # Policies exempt the table's owner, and those of a partition do not apply through its parent.
    assert json.loads(go_column("-count", *as_role).stdout) == {old: 2}
    rotate(node)
    assert json.loads(go_column("-rewrap", *as_role).stdout)["rewrapped"] == 2

    execute(db, "alter table people force row level security")
    assert_rejected(go_column, "row-level security", *as_role)
    assert list(json.loads(go_column("-count").stdout).values()) == [2]


@on(POSTGRESQL)
def test_inheritance_repeats_a_primary_key(db: Any, go_column: Any) -> None:
    execute(db, "create table people (id integer primary key, v text)", "create table child () inherits (people)")
    fill(db, ["1"])
    old = fill(db, ["1"], "child")

    assert "not unique" in go_column("-rewrap").stderr
    assert json.loads(go_column("-count").stdout) == {old: 2}


@on(POSTGRESQL)
def test_reference_does_not_lock_a_row(db: Any, node: Node, go_column: Any) -> None:
    execute(db, "create table people (id integer primary key, v text)", "create table pets (id int references people)")
    fill(db, ["1"])
    rotate(node)

    with db.begin() as application:
        application.exec_driver_sql("insert into pets values (1)")
        assert json.loads(go_column("-rewrap").stdout)["rewrapped"] == 1


@on(MARIADB[:1])
def test_select_limit_hides_no_row(db: Any, go_column: Any) -> None:
    execute(db, "create table people (id integer primary key, v text)")
    old = fill(db, ["1", "2", "3"])
    limited = f"root@unix({db.url.query['unix_socket']})/test?sql_select_limit=1"
    assert json.loads(go_column("-count", "-dsn", limited).stdout) == {old: 3}


@on(MARIADB[:1])
def test_history(db: Any, go_column: Any) -> None:
    execute(db, "create table people (id integer primary key, v text) with system versioning")
    old = fill(db, ["1", "2"])
    assert_rejected(go_column, "`people` is system-versioned")

    execute(db, "alter table people drop system versioning")
    assert json.loads(go_column("-count").stdout) == {old: 2}


@on(["sqlite"])
def test_unreadable_table_names_the_cluster(db: Any, go_column: Any) -> None:
    execute(db, "create table people (id integer primary key, v text)")
    fill(db, ["1", "2"])

    error = go_column("-rewrap", "-bound").stderr
    assert "none of 2 sampled ciphertexts" in error and "unknown" not in error, error
