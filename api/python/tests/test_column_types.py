"""Encrypted dates, numbers and JSON in SQLAlchemy 1.4 and 2."""

import asyncio
import pickle
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal

import pytest
import sqlalchemy as sa
from sqlalchemy import orm
from sqlalchemy.dialects import postgresql, sqlite
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

from cryptoserve_appliance import AsyncCryptoServe, DecryptionError
from cryptoserve_appliance.fastapi import (
    BlindIndex,
    EncryptedColumnError,
    EncryptedDate,
    EncryptedDateTime,
    EncryptedDecimal,
    EncryptedFloat,
    EncryptedInteger,
    EncryptedJSON,
    EncryptedString,
    backfill,
    configure,
    count_versions,
    rewrap,
)
from cryptoserve_appliance.json_edits import TrackedDict

from .postgres import ASYNC_DRIVER, INDEX_KEY, url
from .test_alembic_modes import migration
from .test_column_migration import rotate

pytestmark = pytest.mark.filterwarnings("error::sqlalchemy.exc.SAWarning")  # such as a type that disables the cache

NOON = datetime(2027, 1, 8, 12, tzinfo=timezone.utc)
CASES = {  # a value, an equal one, its canonical text, and a different value, which is false where that is possible
    EncryptedDate: (date(1984, 2, 29), date(1984, 2, 29), "1984-02-29", date.min),
    EncryptedDateTime: (
        NOON.astimezone(timezone(timedelta(hours=-8))),
        NOON,
        "2027-01-08T12:00:00.000000Z",
        NOON + timedelta(microseconds=1),
    ),
    EncryptedInteger: (2**70, 2**70, "1180591620717411303424", 0),
    EncryptedDecimal: (Decimal("19.90"), Decimal("19.9"), "19.9", Decimal(0)),
    EncryptedFloat: (2, 2.0, "2", -0.0),
    EncryptedJSON: ({"b": [1], "a": None}, {"a": None, "b": [1]}, '{"a":null,"b":[1]}', []),
}
INDEXABLE = [kind for kind in CASES if kind is not EncryptedJSON]


def table_of(kind, *others, indexed=True, **options):
    columns = [sa.Column("id", sa.Integer, primary_key=True), sa.Column("v", kind("user-pii", **options)), *others]
    if indexed and kind is not EncryptedJSON:
        columns.append(sa.Column("i", BlindIndex("v", key=INDEX_KEY)))
    return sa.Table("t", sa.MetaData(), *columns)


def model_of(table):
    return type("Row", (orm.declarative_base(),), {"__table__": table})


def run(engine, statement, *rows):
    with engine.begin() as connection:
        result = connection.execute(statement, *rows)
        return result.scalars().all() if result.returns_rows else None


def values(engine, table):
    return run(engine, sa.select(table.c.v).order_by(table.c.id))


def found(engine, table, condition):
    return run(engine, sa.select(table.c.id).where(condition).order_by(table.c.id))


def test_values_are_batched_and_stored_as_canonical_text(database, requests):
    for kind, (value, equal, text, other) in CASES.items():
        table = table_of(kind, bound=True)
        table.create(database)
        Row = model_of(table)

        with orm.Session(database, future=True) as session:
            requests.clear()
            session.add_all([Row(v=value), Row(v=other), Row(v=None)])
            session.commit()
            assert sorted(requests) == ["batch/encrypt", *(["batch/mac"] if kind in INDEXABLE else [])]

            requests.clear()
            read = [row.v for row in session.query(Row).order_by(Row.id)]
            assert read == [equal, other, None] and type(read[0]) is (
                TrackedDict if kind is EncryptedJSON else type(equal)
            )
            assert requests == ["batch/decrypt"]

            assert [v for _, v in session.query(Row, Row.v).order_by(Row.id).all()] == read  # hashes each row

        assert values(database, table_of(EncryptedString, bound=True))[0] == text
        assert found(database, table, table.c.v.is_(None)) == [3]
        table.drop(database)


def test_every_write_is_searchable(database):
    for kind in INDEXABLE:  # on one engine, so that a type that is missing from a cache key mixes up the statements
        value, equal, text, other = CASES[kind]
        table = table_of(kind)
        table.create(database)
        upsert = (sqlite if database.name == "sqlite" else postgresql).insert(table)

        run(database, table.insert(), [{"id": 1, "v": value}, {"id": 2, "v": other}])
        run(database, table.insert().values([{"id": 3, "v": value}, {"id": 4, "v": None}, {"id": 5, "v": None}]))
        run(database, table.update().where(table.c.id == 4).values(v=other))
        run(database, upsert.values(id=5, v=other).on_conflict_do_update(index_elements=["id"], set_={"v": value}))

        assert found(database, table, table.c.v == equal) == [1, 3, 5]
        assert found(database, table, table.c.v == other) == found(database, table, table.c.v != equal) == [2, 4]
        assert found(database, table, table.c.v.in_([other, None])) == [2, 4]
        assert run(database, sa.select(table.c.id).where(table.c.v == sa.bindparam("x")), {"x": other}) == [2, 4]

        as_text = table_of(EncryptedString)
        assert found(database, as_text, as_text.c.v == text) == [1, 3, 5]
        table.drop(database)


def test_fallbacks(database):
    table = table_of(EncryptedInteger, sa.Column("text", EncryptedString("user-pii", strict=False)), bound=True)
    table.create(database)
    run(database, table.insert(), [{"id": 1, "v": 7, "text": "a"}, {"id": 2, "v": None, "text": None}])
    v = table.c.v

    def selected(expression):
        return run(database, sa.select(expression).order_by(table.c.id))

    assert selected(sa.func.coalesce(v, sa.literal(0, v.type))) == [7, 0]
    assert selected(sa.func.coalesce(v, None)) == selected(sa.case((table.c.id == 1, v))) == [7, None]
    assert selected(sa.func.coalesce(table.c.text, "none")) == ["a", "none"]


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_misuse_raises(database):
    day, text = sa.Column("day", EncryptedDate("user-pii")), sa.Column("text", EncryptedString("user-pii"))
    data = sa.Column("data", EncryptedJSON("user-pii"))
    table = table_of(EncryptedInteger, day, text, data)
    table.create(database)
    v = table.c.v

    statements = {
        "order": lambda: sa.select(v).order_by(v),
        "range": lambda: sa.select(v).where(v > 1),
        "sum": lambda: sa.select(sa.func.sum(v)),
        "increment": lambda: table.update().values(v=v + 1),
        "extract": lambda: sa.select(sa.extract("year", day)),
        "no index": lambda: sa.select(v).where(day == date.min),
        "JSON equality": lambda: sa.select(v).where(data == {}),
        "JSON member": lambda: sa.select(data["a"]),
        "SQL value": lambda: table.update().values(day=sa.func.current_date()),
        "plain literal": lambda: table.update().values(day=sa.literal(date.min)),
        "copy of another type": lambda: table.update().values(day=text),
        "plain fallback": lambda: sa.select(sa.func.coalesce(v, 0)),
        "plain column as fallback": lambda: sa.select(sa.func.coalesce(v, table.c.id)),
        "plain branch": lambda: sa.select(sa.case((table.c.id == 1, v), else_=0)),
        "plain part of a union": lambda: sa.union_all(sa.select(v), sa.select(table.c.id)),
        "coalesce of another type": lambda: sa.select(sa.func.coalesce(text, v)),
        "union of another type": lambda: sa.union_all(sa.select(text), sa.select(v)),
        "search for another type": lambda: sa.select(v).where(v == "73519"),
        "search for a bool": lambda: sa.select(v).where(v.in_([1, True])),
        "write of another type": lambda: table.insert().values(day="73519"),
        "indexed write of another type": lambda: table.insert().values(v="73519"),
    }
    for name, statement in statements.items():
        with pytest.raises(EncryptedColumnError) as caught:
            run(database, statement())
            pytest.fail(name)
        assert "73519" not in str(caught.value)

    with orm.Session(database) as session, pytest.raises(EncryptedColumnError, match="takes an int, not str"):
        Row = model_of(table)
        session.add_all([Row(v=1), Row(v="73519")])
        session.flush()
    assert values(database, table) == []


@pytest.mark.parametrize("kind", CASES)
def test_live_conversion_is_only_for_text(kind):
    for options in ({"strict": False}, {"converting": "search-plaintext"}, {"converting": "search-index"}):
        with pytest.raises(ValueError, match="only for text"):
            kind("user-pii", **options)


def test_json_has_no_index():
    with pytest.raises(EncryptedColumnError, match="JSON column v cannot have the blind index"):
        table_of(EncryptedJSON, sa.Column("i", BlindIndex("v", key=INDEX_KEY)))


def test_types_survive_pickling():
    table = pickle.loads(pickle.dumps(table_of(EncryptedDate, indexed=False)))
    assert table.c.v.type.codec is EncryptedDate.codec


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_unreadable_value_affects_only_its_row(database):
    run(database, sa.text("create table t (id integer primary key, v, i)"))
    run(database, table_of(EncryptedString).insert(), [{"v": "1"}, {"v": "73519x"}])
    run(database, sa.text("insert into t (v) values (73519)"))

    with database.connect() as connection:
        result = connection.execute(sa.select(table_of(EncryptedInteger).c.v))
        assert result.fetchone() == (1,)
        for problem in ("column t.v, the plaintext is not the canonical text", "column t.v is not encrypted"):
            with pytest.raises(DecryptionError, match=problem) as caught:
                result.fetchone()
            assert "73519" not in str(caught.value)


def test_array_elements(engine):
    table = table_of(lambda context: postgresql.ARRAY(EncryptedDate(context)), indexed=False)
    table.create(engine)
    run(engine, table.insert().values(v=[date.min, None]))
    assert values(engine, table) == [[date.min, None]]


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
@pytest.mark.parametrize("offline", [False, True])
def test_migrations_encrypt_and_index(database, offline):
    for kind, (value, equal, _, other) in CASES.items():
        table = table_of(kind)
        table.create(database)
        with migration(database, offline) as op:
            op.bulk_insert(table, [{"id": 1, "v": value}, {"id": 2, "v": None}])
            op.execute(table.update().where(table.c.id == 2).values(v=other))

        assert values(database, table) == [equal, other]
        if kind in INDEXABLE:
            assert found(database, table, table.c.v == equal) == [1]
            assert found(database, table, table.c.v == other) == [2]
        table.drop(database)


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
@pytest.mark.parametrize("offline", [False, True])
def test_migrations_reject_a_literal_zero(database, offline):
    table = table_of(EncryptedInteger, indexed=False)
    table.create(database)
    with migration(database, offline) as op, pytest.raises(EncryptedColumnError):
        op.execute(table.update().values(v=op.inline_literal(0)))


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
@pytest.mark.parametrize("as_text", [False, True])
def test_rewrites(database, node, as_text):
    """An EncryptedString can stand for a column of any type, as in Django's management commands."""
    for kind, (value, equal, _, other) in CASES.items():
        table = table_of(kind, bound=True)
        table.create(database)
        run(database, table_of(kind, indexed=False).insert(), [{"v": value}, {"v": other}, {"v": None}])

        indexed = kind in INDEXABLE
        column = table_of(EncryptedString if as_text else kind, indexed=indexed, bound=True, migrating=True).c.v
        assert backfill(database, column).updated == 2
        assert backfill(database, column).updated == 0

        before = count_versions(database, column)
        rotate(node)
        assert rewrap(database, column).updated == 2
        after = count_versions(database, column)
        assert list(before.values()) == list(after.values()) == [2] and before != after

        assert values(database, table) == [equal, other, None]
        if indexed:
            assert found(database, table, table.c.v == equal) == [1]
        table.drop(database)


def test_asyncio(engine, application, postgres):
    async def round_trips():
        async_engine = create_async_engine(url(postgres, ASYNC_DRIVER), poolclass=sa.pool.NullPool)
        async with AsyncCryptoServe("shop", environment="test") as client:
            configure(client)
            for kind, (value, equal, _, other) in CASES.items():
                table = table_of(kind, bound=True)
                Row = model_of(table)

                async with AsyncSession(async_engine) as session:  # its rollback drops the table
                    await session.run_sync(lambda sync: table.create(sync.connection()))
                    session.add_all([Row(id=1, v=value), Row(id=2, v=other)])
                    await session.flush()

                    assert (await session.scalars(sa.select(Row.v).order_by(Row.id))).all() == [equal, other]
                    if kind in INDEXABLE:
                        assert await session.scalar(sa.select(Row.id).where(Row.v == other)) == 2
                    with pytest.raises(EncryptedColumnError):
                        await session.execute(table.insert(), {"id": 3, "v": b"bytes"})

    try:
        asyncio.run(round_trips())
    finally:
        configure(application)
