"""Any row-bound value that commits reads back, for every key type and every way to write it."""

import asyncio
import contextlib
import datetime
import decimal
import enum
import uuid
from typing import Any, Callable, Dict, List, Tuple

import pytest
import sqlalchemy as sa
from sqlalchemy import orm
from sqlalchemy.dialects import postgresql, sqlite
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

from cryptoserve_appliance import DecryptionError
from cryptoserve_appliance.fastapi import (
    Ciphertext,
    EncryptedColumnError,
    backfill,
    encrypted_attribute,
    rewrap,
)

from .postgres import ASYNC_DRIVER, OLD, url

pytestmark = pytest.mark.filterwarnings("ignore:.*support Decimal objects natively")
A, B = uuid.UUID(int=0xA1 << 120), uuid.UUID(int=0xB2 << 120)


class Guid(sa.TypeDecorator):
    impl, cache_ok = sa.CHAR(32), True

    def process_bind_param(self, value: Any, dialect: Any) -> Any:
        return value and uuid.UUID(str(value)).hex

    def process_result_value(self, value: Any, dialect: Any) -> Any:
        return value and uuid.UUID(value)


class Color(str, enum.Enum):
    RED, BLUE = "red", "blue"


# A column type, a key as the database returns it, and spellings of other keys.
KEYS: Dict[str, Tuple[Any, Any, List[Any]]] = {
    "uuid": (
        Guid().with_variant(postgresql.UUID(), "postgresql") if OLD else sa.Uuid(as_uuid=False),
        str(B),
        [A.hex, str(A).upper()],
    ),
    "decorator": (Guid(), B, [A.urn]),
    "integer": (sa.Integer(), 1, [7, "007"]),
    "text": (sa.String(4), "b", [7, "a     ", Color.RED]),
    "char": (sa.CHAR(4), "bbbb", ["a"]),
    "decimal": (sa.Numeric(6, 2), decimal.Decimal("1.00"), [7, decimal.Decimal("7.126")]),
    "date": (sa.Date(), datetime.date(2000, 1, 1), [datetime.date(2024, 2, 3), "20240203"]),
    "enum": (sa.Enum(Color), Color.BLUE, ["RED"]),
}


def model(engine: Any, kind: Any, row_key: str = "id", **options: Any) -> Any:
    base: Any = orm.declarative_base()

    class Account(base):
        __tablename__ = "accounts"
        id = sa.Column(kind, primary_key=True, autoincrement=False)
        bank = sa.Column(sa.CHAR(3), unique=True)
        stored = sa.Column("secret", Ciphertext())
        iban = encrypted_attribute("stored", "user-pii", associated_data=b"iban", row_key=row_key, **options)
        composite = property(lambda self: f"{self.bank}/{self.id}")

    base.metadata.create_all(engine)
    return Account


def ciphertext(account: Any, key: Any) -> Any:
    return account(id=key, iban="CH").stored


def alias(table: Any) -> Any:
    other = table.alias()
    other.implicit_returning = False  # version 1.4 needs this to update an alias in PostgreSQL
    return other


def writers(db: Any, account: Any, first: Any, key: Any) -> Dict[str, Callable[[], Any]]:
    table = account.__table__
    insert = (sqlite if db.bind.name == "sqlite" else postgresql).insert(table)

    def add(key: Any) -> Any:
        db.add(account(id=key, bank="x", iban="CH"))
        db.flush()
        return db

    def upsert(column: str) -> None:
        statement = insert.values(id=key, bank="x", secret=account(id=key, bank="x", iban="CH").stored)
        add(first).execute(statement.on_conflict_do_update(index_elements=["bank"], set_={column: new[column]}))

    def assign() -> None:
        db.add(added := account(id=first, bank="x"))
        added.iban, added.id = "CH", key

    def update() -> None:
        row = add(key).query(account).one()
        stored = account(id=row.id, bank=row.bank, iban="CH").stored
        db.query(account).update({account.iban: stored}, False)

    def row(name: str) -> List[Dict[str, Any]]:
        return [{"id": key, name: ciphertext(account, key)}]

    new = insert.excluded
    return {
        "add": lambda: add(key),
        "bulk objects": lambda: db.bulk_save_objects([account(id=key, iban="CH")]),
        "bulk mappings": lambda: db.bulk_insert_mappings(account, row("stored")),
        "ORM insert": lambda: db.execute(sa.insert(account), row("secret" if OLD else "stored")),
        "values": lambda: db.execute(table.insert().values(row("secret"))),
        "key attribute": lambda: setattr(add(first).query(account).one(), "id", key),
        "key update": lambda: add(first).query(account).update({"id": key}, synchronize_session=False),
        "value update": update,
        "key after value": assign,
        "alias": lambda: add(first).execute(sa.update(alias(table)).values(id=key)),
        "key upsert": lambda: upsert("id"),
        "value upsert": lambda: upsert("secret"),
    }


def ibans(engine: Any, account: Any) -> List[str]:
    with orm.Session(engine) as db:
        return [row.iban for row in db.query(account)]


@pytest.mark.parametrize("name, row_key", [*((name, "id") for name in KEYS), ("decorator", "composite")])
def test_committed_rows_read_back(database: Any, name: str, row_key: str) -> None:
    """The SDK rejects none of these writes, but a driver may reject a key of another type than its column's."""
    kind, first, keys = KEYS[name]
    account, committed = model(database, kind, row_key), set()
    with orm.Session(database) as db:
        for key in keys:
            for way, write in writers(db, account, first, key).items():
                expected = []
                with contextlib.suppress(sa.exc.StatementError):
                    write()
                    db.commit()
                    committed.add(way)
                    expected = ["CH"]
                db.close()
                assert ibans(database, account) == expected, (key, way)
                db.execute(account.__table__.delete())
                db.commit()
        assert committed == set(writers(db, account, first, first))


def test_misplaced_ciphertext_cannot_commit(database: Any) -> None:
    account = model(database, sa.Integer)
    table, one = account.__table__, str(ciphertext(account, 1))
    with database.begin() as connection:
        connection.execute(table.insert(), [{"id": 1, "secret": one}, {"id": 2, "secret": ciphertext(account, 2)}])
    other = alias(table)
    copy = sa.select(other.c.secret).where(other.c.id == 1).scalar_subquery()
    swap = sa.select(other.c.secret).where(other.c.id == 3 - table.c.id).scalar_subquery()
    for statement in (
        table.insert().values(id=3, secret=one),
        sa.lambda_stmt(lambda: table.update().values(secret=copy)),
        table.insert().from_select(["id", "secret"], sa.select(table.c.id + 2, table.c.secret)),
        sa.update(account).values(stored=one),
        sa.update(other).values(secret=one),
        table.insert().values(id=3, secret=ciphertext(account, 1)),
        table.update().where(table.c.id == 2).values(secret=ciphertext(account, 1)),
        table.update().values(id=table.c.id + 10, secret=swap),
        table.update().values(secret=copy),
    ):
        with orm.Session(database) as db:
            with pytest.raises(EncryptedColumnError, match="its row's key"):
                db.execute(statement)
            with pytest.raises(EncryptedColumnError, match="rolled back"):
                db.commit()
    with database.begin() as connection:
        connection.execute(table.update().values(id=table.c.id + 10))
        with pytest.raises(EncryptedColumnError), connection.begin_nested():
            connection.execute(table.update().values(secret=one))
        connection.execute(sa.update(other).where(other.c.id == 11).values(secret=ciphertext(account, "011")))
    assert ibans(database, account) == ["CH", "CH"]


def test_key_change_does_not_validate_a_substituted_value(database: Any) -> None:
    account = model(database, sa.Integer)
    with orm.Session(database) as db:
        db.execute(sa.text("insert into accounts values (1, 'a', :c), (2, 'b', :c)"), {"c": ciphertext(account, 2)})
        with pytest.raises(EncryptedColumnError, match="same ciphertext"):
            db.execute(account.__table__.update().values(id=account.id + 10))


def test_copy_stays_unreadable_when_its_source_is_updated(database: Any) -> None:
    account = model(database, sa.Integer)
    update = account.__table__.update()
    for statement in (
        update.values(id=account.id * 2 - 2),
        update.where(account.id == 2).values(id=sa.func.abs(account.id)),
        update.where(account.id == 2).values(id=sa.func.abs(-3), secret=None),
    ):
        with orm.Session(database) as db:
            db.execute(sa.text("insert into accounts values (1, 'a', :c), (2, 'b', :c)"), {"c": ciphertext(account, 2)})
            with contextlib.suppress(EncryptedColumnError):
                db.execute(statement)
            with pytest.raises(DecryptionError):
                db.query(account).filter_by(bank="a").one().iban


@pytest.mark.parametrize("flushed", [False, True])
def test_copy_between_objects(database: Any, flushed: bool) -> None:
    account = model(database, sa.Integer)
    with orm.Session(database) as db:
        db.add(source := account(id=1, iban="CH"))
        if flushed:
            db.flush()
        db.add(copy := account(id=2, stored=source.stored))
        with pytest.raises(DecryptionError):
            copy.iban
        with pytest.raises(EncryptedColumnError):
            db.commit()


def test_writes_in_ctes(engine: Any) -> None:
    account = model(engine, sa.Integer)
    table, rows = account.__table__, [{"id": key, "secret": ciphertext(account, key)} for key in ("01", "02")]
    with engine.begin() as connection:
        for write in (*map(table.insert().values, rows), table.update().values(id=table.c.id + sa.bindparam("n"))):
            assert connection.execute(sa.select(write.returning(table.c.id).cte()), {"n": 10}).all()
        connection.execute(sa.select(1).add_cte(table.update().where(table.c.id == 11).values(id=5).cte()))
        with pytest.raises(EncryptedColumnError), connection.begin_nested():
            connection.execute(sa.select(1).add_cte(table.update().values(secret=ciphertext(account, 5)).cte()))
        connection.exec_driver_sql("create table archive as table accounts; delete from accounts")
        archive = table.to_metadata(sa.MetaData(), name="archive")
        moved = archive.delete().returning(*archive.c).cte()
        connection.execute(table.insert().from_select(table.c.keys(), sa.select(moved)))
    assert ibans(engine, account) == ["CH", "CH"]


def test_autocommit(database: Any) -> None:
    account = model(database, sa.Integer)
    insert = account.__table__.insert().values(secret=ciphertext(account, "01"))
    with database.execution_options(isolation_level="AUTOCOMMIT").connect() as connection:
        with pytest.raises(EncryptedColumnError):
            connection.execute(insert.values(id=2))
        with pytest.raises(sa.exc.CompileError):
            connection.execute(insert.values(id="01", unknown=1))
        connection.execute(insert.values(id="01"))
        with pytest.raises(sa.exc.IntegrityError):
            connection.execute(insert.values(id="01"))
        connection.execute(account.__table__.insert().values(id=3))
    assert ibans(database, account) == ["CH", None]


@pytest.mark.usefixtures("application")
def test_transaction_from_a_begin_handler_is_kept() -> None:
    engine = sa.create_engine("sqlite://", future=True, connect_args={"isolation_level": None})
    sa.event.listen(engine, "begin", lambda connection: connection.exec_driver_sql("BEGIN"))
    account = model(engine, sa.Integer)
    with engine.connect() as connection:
        connection.execute(account.__table__.insert().values(id="01", secret=ciphertext(account, "01")))
        connection.rollback()
    assert ibans(engine, account) == []
    engine.dispose()


def test_asyncio_key_change(engine: Any, postgres: str) -> None:
    account = model(engine, sa.Integer)
    options = {"poolclass": sa.pool.NullPool, "isolation_level": "AUTOCOMMIT"}

    async def change_key() -> None:
        async with AsyncSession(create_async_engine(url(postgres, ASYNC_DRIVER), **options)) as db:
            await db.execute(account.__table__.insert().values(id=1, secret=ciphertext(account, 1)))
            row = await db.get(account, 1)
            for row.id in (2, 3):
                assert row.iban == "CH"
                await db.flush()
                assert row.iban == "CH"
            with pytest.raises(EncryptedColumnError):
                await db.execute(account.__table__.update().values(secret=ciphertext(account, 9)))

    asyncio.run(change_key())
    assert ibans(engine, account) == ["CH"]


def test_computed_key_needs_no_scan(database: Any) -> None:
    account, sent = model(database, sa.Integer), []
    sa.event.listen(database, "before_cursor_execute", lambda *arguments: sent.append(arguments[2]))
    with database.begin() as connection:
        connection.execute(account.__table__.insert().values(id=1, secret=ciphertext(account, 1)))
        connection.execute(account.__table__.update().values(id=account.id + 1))
    assert ibans(database, account) == ["CH"] and not any("secret IN" in sql for sql in sent)


def test_key_that_depends_on_more_than_columns(database: Any) -> None:
    account = model(database, sa.Integer, "composite")
    account.composite = property(lambda self: f"{type(self).__name__}/{self.id}")
    with orm.Session(database) as db, db.begin():
        db.add(account(id=1, iban="CH"))
    assert ibans(database, account) == ["CH"]


@pytest.mark.filterwarnings("ignore:Deprecated API features")  # Engine.execute in version 1.4
def test_transaction_styles(engine: Any, postgres: str) -> None:
    account = model(engine, sa.Integer)
    insert = account.__table__.insert().returning(account.__table__.c.id)
    rows = [{"id": key, "secret": ciphertext(account, key)} for key in ("01", "02")]
    automatic = sa.create_engine(url(postgres), poolclass=sa.pool.NullPool, isolation_level="AUTOCOMMIT")
    with automatic.connect() as connection:
        assert (automatic if OLD else connection).execute(insert, rows[0]).scalar() == 1

    async def change_key() -> None:
        async with create_async_engine(url(postgres, ASYNC_DRIVER), poolclass=sa.pool.NullPool).begin() as connection:
            await connection.execute(account.__table__.update().values(id=3))

    asyncio.run(change_key())
    with orm.Session(engine) as db, db.begin():
        assert db.scalar(sa.select(account.id).from_statement(insert.values(rows[1]))) == 2
    assert ibans(engine, account) == ["CH", "CH"]


def test_unstable_key_is_rejected(database: Any) -> None:
    account = model(database, sa.Float)
    with orm.Session(database) as db, pytest.raises(EncryptedColumnError, match="another row_key"):
        db.add(account(id=7, iban="CH"))
        db.commit()
    assert ibans(database, account) == []


def test_writer_needs_no_decryption(database: Any, requests: List[str]) -> None:
    account = model(database, sa.String)
    with orm.Session(database) as db:
        db.add(row := account(id="a", iban="CH"))
        db.commit()
        row.iban = "DE"
        db.commit()
        row.id, row.iban = "b", "FR"
        db.commit()
        assert "encrypt" in requests and "decrypt" not in requests
        db.refresh(row)
        row.id = "c"
        assert row.iban == "FR"
        db.flush()
        assert row.iban == "FR"


def test_inherited_and_cascading_keys(engine: Any) -> None:
    account = model(engine, Guid())

    class Savings(account):
        __tablename__ = "savings"
        id = sa.Column(sa.ForeignKey("accounts.id", onupdate="CASCADE"), primary_key=True)
        hidden = sa.Column(Ciphertext())
        pin = encrypted_attribute("hidden", "user-pii", associated_data=b"pin", row_key="bank")

    class Card(account.__base__):
        __tablename__ = "cards"
        id = sa.Column(sa.ForeignKey("accounts.id", onupdate="CASCADE"), primary_key=True)
        stored = sa.Column(Ciphertext())
        iban = encrypted_attribute("stored", "user-pii", associated_data=b"card", row_key="id")

    account.metadata.create_all(engine)
    with orm.Session(engine) as db:
        for row in (Savings(id=A.hex, bank="x", iban="CH", pin="1"), Card(id=A.hex, iban="DE")):
            db.add(row)
            db.flush()
        db.execute(account.__table__.update().values(id=B, bank="y"))
        db.commit()
        assert db.query(Savings).one().pin == "1"
    assert ibans(engine, Savings) + ibans(engine, Card) == ["CH", "DE"]


@pytest.mark.parametrize(
    "name, key", [("uuid", A.hex), ("uuid", str(A).upper()), ("integer", "007"), ("decimal", 7), ("enum", "RED")]
)
def test_repair(database: Any, name: str, key: Any) -> None:
    account = model(database, KEYS[name][0])
    with database.begin() as connection:
        unchecked = account.__table__.to_metadata(sa.MetaData())
        connection.execute(unchecked.insert(), {"id": key, "secret": str(ciphertext(account, key))})
    assert ibans(database, account) == ["CH"]
    assert rewrap(database, account.iban).updated == 1
    assert [backfill(database, account.iban).updated for _ in range(2)] == [1, 0]
    assert ibans(database, account) == ["CH"]


@pytest.mark.parametrize("key, other", [(str(A), str(A).upper()), ("7", "007"), ("a ", "a")])
def test_text_keys_are_distinct(database: Any, key: str, other: str) -> None:
    account = model(database, sa.Text)
    with database.begin() as connection:
        unchecked = account.__table__.to_metadata(sa.MetaData())
        connection.execute(unchecked.insert(), {"id": key, "secret": str(ciphertext(account, other))})
    with pytest.raises(DecryptionError):
        ibans(database, account)
    assert backfill(database, model(database, sa.Text, former_keys=lambda _: [other]).iban).updated == 1
    assert ibans(database, account) == ["CH"]


@pytest.mark.parametrize("kind", [sa.Text().with_variant(sa.String(9), "mysql"), sa.CHAR(9)])
def test_trailing_space_is_not_padding(database: Any, kind: Any) -> None:
    account = model(database, kind)
    assert account.iban.row_binding.other_keys(account, "a ") == []


@pytest.mark.parametrize("verb", ["insert", "update"])
@pytest.mark.parametrize("value", ["DE89", None])
def test_attribute_in_bulk_dictionary(application: Any, verb: str, value: Any) -> None:
    """A bulk write never ignores an encrypted attribute, in whichever row it appears."""
    engine = sa.create_engine("sqlite://")
    account = model(engine, sa.Integer())
    rows = [{"id": 1, "bank": "x"}, {"id": 2, "iban": value}]
    with orm.Session(engine) as db, pytest.raises(EncryptedColumnError, match="Account.iban"):
        getattr(db, f"bulk_{verb}_mappings")(account, iter(rows))
    for target in (account, account.__table__):
        with orm.Session(engine) as db, pytest.raises(EncryptedColumnError, match="Account.iban"):
            db.execute(getattr(sa, verb)(target), rows)
    with orm.Session(engine) as db:  # a bound parameter may have the attribute's name
        db.execute(
            account.__table__.insert().values(id=1, secret=sa.bindparam("iban")), {"iban": ciphertext(account, 1)}
        )
        assert db.query(account).one().iban == "CH"
    engine.dispose()


def test_skipped_row_does_not_lend_its_key(database: Any) -> None:
    account = model(database, sa.Integer)
    insert = (sqlite if database.name == "sqlite" else postgresql).insert(account.__table__).on_conflict_do_nothing()
    value = ciphertext(account, 1)
    with pytest.raises(EncryptedColumnError), database.begin() as connection:
        connection.execute(insert, {"id": 1})
        connection.execute(insert, [{"id": key, "secret": value} for key in (1, 3)])
