"""Migrations give the same result online, in batch mode and as an SQL script."""

import contextlib
import decimal
import io
from typing import Any, Iterator

import pytest
import sqlalchemy as sa
from alembic.operations import Operations
from alembic.runtime.migration import MigrationContext
from sqlalchemy.dialects import postgresql, sqlite

from cryptoserve_appliance.fastapi import BlindIndex, EncryptedColumnError, EncryptedString, backfill

from .postgres import INDEX_KEY
from .test_column_migration import people
from .test_row_keys import A, Guid, ciphertext, ibans, model


@contextlib.contextmanager
def migration(engine: Any, offline: bool = False) -> Iterator[Any]:
    script = io.StringIO()
    options = {"as_sql": offline, "literal_binds": offline, "output_buffer": script}
    with engine.begin() as connection:
        yield Operations(MigrationContext.configure(None if offline else connection, engine.url, opts=options))
        for statement in script.getvalue().split(";")[:-1]:
            connection.exec_driver_sql(statement)


def search(engine: Any, *values: str) -> Any:
    table = people()
    with engine.connect() as connection:
        return sorted(connection.scalars(sa.select(table.c.v).where(table.c.v.in_(values))))


def test_batch(database: Any) -> None:
    with migration(database) as op:
        columns = sa.Column("id", sa.Integer, primary_key=True), sa.Column("v", sa.String(9), unique=True, index=True)
        op.bulk_insert(op.create_table("people", *columns), [{"v": "a"}])
        with op.batch_alter_table("people") as batch:
            batch.alter_column("v", type_=EncryptedString("user-pii"))
        with op.batch_alter_table("people") as batch:
            batch.add_column(sa.Column("i", BlindIndex("v", key=INDEX_KEY)))
            batch.create_unique_constraint("one_each", ["i"])
    assert backfill(database, people().c.v).updated == 1
    for offline in (False, True):
        with migration(database, offline) as op, op.batch_alter_table("people", copy_from=people()) as batch:
            batch.alter_column("v", nullable=offline)
        assert search(database, "a") == ["a"]


@pytest.mark.parametrize("offline", [False, True])
@pytest.mark.parametrize("lightweight", [False, True])
def test_writes_maintain_the_index(database: Any, offline: bool, lightweight: bool) -> None:
    table = people()
    table.create(database)
    if lightweight:
        columns = sa.column("v", EncryptedString("user-pii")), sa.column("i", BlindIndex("v", key=INDEX_KEY))
        table = sa.table("people", sa.column("id", sa.Integer), *columns)
    with migration(database, offline) as op:
        op.bulk_insert(table, [{"id": 1, "v": "a"}, {"id": 2, "v": "b"}, {"id": 3, "v": None}])
        op.execute(table.insert().values([{"id": 4, "v": "c"}, {"id": 5, "v": "d"}]))
        op.execute(table.update().where(table.c.v == "b").values(v="e"))
        with pytest.raises(EncryptedColumnError):
            op.execute(table.update().values(v=op.inline_literal("a")))
        unverified: Any = pytest.warns if offline else pytest.raises
        problem = RuntimeWarning if offline else EncryptedColumnError
        with unverified(problem):
            op.execute(table.update().where(table.c.id == 3).values(v=sa.func.nullif("A", "A")))
        outcome = contextlib.nullcontext() if lightweight else unverified(problem)
        with outcome:
            op.execute(table.update().where(table.c.id == 3).values(i=None))
    assert search(database, *"abcde") == list("acde")


def test_offline_row_keys(database: Any) -> None:
    account = model(database, sa.Integer)
    with migration(database, offline=True) as op:
        op.bulk_insert(account.__table__, [{"id": 1, "secret": ciphertext(account, 1)}])
        with pytest.raises(EncryptedColumnError):
            op.bulk_insert(account.__table__, [{"id": " 2", "secret": ciphertext(account, " 2")}])
        with pytest.warns(RuntimeWarning, match="row key"):
            op.execute(account.__table__.update().where(account.stored.is_(None)).values(id=2))
        update = account.__table__.update().where(account.id == 1)
        op.execute(update.values(secret=ciphertext(account, 1)))
        with pytest.raises(EncryptedColumnError):
            op.execute(update.values(secret=ciphertext(account, 2)))
        op.execute(update.values(id=2, secret=ciphertext(account, 2)))
        insert = (sqlite if database.name == "sqlite" else postgresql).insert(account.__table__)
        upsert = insert.values(id=2, secret=ciphertext(account, 2)).on_conflict_do_update
        op.execute(upsert(index_elements=["id"], set_={"secret": insert.excluded.secret}))
        op.bulk_insert(account.__table__, [{"id": "03", "bank": "x", "secret": ciphertext(account, "03")}])
        upsert = insert.values(id=3, bank="x", secret=ciphertext(account, 3)).on_conflict_do_update
        with pytest.warns(RuntimeWarning, match="row key"):
            op.execute(upsert(index_elements=["bank"], set_={"secret": insert.excluded.secret}))
    assert ibans(database, account) == ["CH", "CH"]


@pytest.mark.parametrize(
    "kind, changed, kept",
    [
        (sa.Numeric(6, 2), decimal.Decimal("7.126"), decimal.Decimal("7.5")),
        (sa.Numeric(6, 2), "7.126", 7),
        (sa.Numeric(6), decimal.Decimal("7.5"), 7),
        (sa.Integer(), decimal.Decimal("7.5"), 7),
        (sa.Numeric(6, 2), decimal.Decimal("-0.00"), 7),
        (sa.Numeric(6, 2), decimal.Decimal("0.0000001"), 7),
        (sa.CHAR(2), "a   ", "a"),
        (sa.String(2), "a   ", "a"),
    ],
)
def test_offline_key_that_the_column_changes(engine: Any, kind: Any, changed: Any, kept: Any) -> None:
    account = model(engine, kind)
    with migration(engine, offline=True) as op:
        with pytest.raises(EncryptedColumnError, match="wrong row key"):
            op.bulk_insert(account.__table__, [{"id": changed, "secret": ciphertext(account, changed)}])
        op.bulk_insert(account.__table__, [{"id": kept, "secret": ciphertext(account, kept)}])
    assert ibans(engine, account) == ["CH"]


def test_offline_fraction_in_an_integer_key(engine: Any) -> None:
    account, key = model(engine, sa.Integer), decimal.Decimal("7.5")
    with migration(engine, offline=True) as op:
        with pytest.raises(EncryptedColumnError, match="wrong row key"):
            op.bulk_insert(account.__table__, [{"id": key, "secret": ciphertext(account, 8)}])
        with pytest.warns(RuntimeWarning, match="row key"):  # ready-made ciphertext
            op.bulk_insert(account.__table__, [{"id": key, "secret": str(ciphertext(account, 7))}])
    assert ibans(engine, account) == ["CH"]


def test_correct_offline_writes_that_cannot_be_verified(database: Any) -> None:
    account = model(database, Guid())
    table, stored = account.__table__, str(ciphertext(account, A))
    with migration(database, offline=True) as op:
        for statement in (
            table.insert().values(id=A, bank="x", secret=stored),
            table.update().where(table.c.bank == "x").values(secret=op.inline_literal(stored)),
            table.delete().where(sa.func.length(table.c.secret) == 0),
        ):
            with pytest.warns(RuntimeWarning, match="review the SQL script"):
                op.execute(statement)
    assert ibans(database, account) == ["CH"]
