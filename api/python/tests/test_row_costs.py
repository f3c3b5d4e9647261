"""The checks of row-bound values take no SQL statement per row, and no request per spelling of a key."""

from typing import Any, List

import pytest
import sqlalchemy as sa
from sqlalchemy import orm

from cryptoserve_appliance import DecryptionError
from cryptoserve_appliance.fastapi import Ciphertext, EncryptedColumnError, backfill, encrypted_attribute

from .test_row_keys import A, B, Guid, ciphertext, ibans, model

NUMBERS = list(range(1, 7))


def record(engine: Any) -> List[str]:
    """Records the verb of each SQL statement."""
    verbs: List[str] = []
    sa.event.listen(engine, "before_cursor_execute", lambda *arguments: verbs.append(arguments[2].split()[0]))
    return verbs


def fill(engine: Any, account: Any, keys: List[Any]) -> None:
    with engine.begin() as connection:
        connection.execute(account.__table__.insert(), [{"id": key, "bank": f"{n:03}"} for n, key in enumerate(keys)])


def assert_bound(engine: Any, account: Any, rows: int) -> None:
    """Checks that each value is bound to exactly its row's key."""
    assert ibans(engine, account) == ["CH"] * rows
    assert backfill(engine, account.iban).updated == 0


@pytest.mark.parametrize(
    "kind, keys, row_key",
    [
        (sa.Integer, range(200), "id"),
        (sa.Text, "abc", "id"),
        (sa.CHAR(4), "abc", "id"),
        (Guid, [A, B], "id"),
        (sa.Integer, NUMBERS, "bank"),
        (sa.Integer, NUMBERS, "composite"),
    ],
)
def test_update_of_loaded_objects(database: Any, kind: Any, keys: Any, row_key: str) -> None:
    account = model(database, kind, row_key)
    fill(database, account, keys)
    verbs = record(database)
    with orm.Session(database) as db, db.begin():
        for row in db.query(account).all():
            row.iban = "CH"
    assert verbs == ["SELECT", "SELECT", "UPDATE", "SELECT"]
    with database.begin() as connection:  # reading takes a request per row
        connection.execute(sa.delete(account).where(account.bank > "001"))
    assert_bound(database, account, 2)


@pytest.mark.parametrize(
    "kind, spell, inserting, updating",
    [(sa.Integer, int, 1, 3), (sa.Text, str, 2, 3), (Guid, "{:032}".format, 3, 4 + len(NUMBERS))],
)
def test_bulk_writes(database: Any, kind: Any, spell: Any, inserting: int, updating: int) -> None:
    account = model(database, kind)
    verbs = record(database)
    for write, statements in (("bulk_insert_mappings", inserting), ("bulk_update_mappings", updating)):
        rows = [{"id": key, "stored": ciphertext(account, key)} for key in map(spell, NUMBERS)]
        verbs.clear()
        with orm.Session(database) as db, db.begin():
            getattr(db, write)(account, rows)
        assert len(verbs) == statements
        assert_bound(database, account, len(rows))


def test_composite_key_and_version(database: Any) -> None:
    base: Any = orm.declarative_base()

    class Account(base):
        __tablename__ = "accounts"
        id = sa.Column(sa.Integer, primary_key=True)
        bank = sa.Column(sa.Text, primary_key=True)
        version = sa.Column(sa.Integer, default=1)
        stored = sa.Column(Ciphertext())
        iban = encrypted_attribute("stored", "user-pii", associated_data=b"iban", row_key="id")

    base.metadata.create_all(database)
    fill(database, Account, NUMBERS)
    update = Account.__table__.update().filter_by(id=sa.bindparam("i"), bank=sa.bindparam("b"))
    update = update.filter_by(version=sa.bindparam("v"))
    rows = [{"i": n, "b": f"{n - 1:03}", "v": 1, "stored": ciphertext(Account, n)} for n in NUMBERS]
    with database.begin() as connection:
        connection.execute(sa.text("INSERT INTO accounts VALUES (1, '001', 1, 'unreadable, but not updated')"))
        verbs = record(connection)
        connection.execute(update, rows)
        assert verbs == ["SELECT", "UPDATE", "SELECT"]
        connection.execute(sa.delete(Account).filter_by(id=1, bank="001"))
    assert ibans(database, Account) == ["CH"] * len(NUMBERS)


def test_key_changes(database: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cryptoserve_appliance.row_guard._CHUNK", len(NUMBERS) - 1)
    account = model(database, sa.Integer)
    with orm.Session(database) as db, db.begin():
        db.add_all(account(id=n, iban="CH") for n in NUMBERS)
    verbs = record(database)
    with orm.Session(database) as db, db.begin():
        for row in db.query(account).all():
            row.id += 100
    assert verbs == ["SELECT", *["SELECT", "SELECT", "UPDATE"] * 2]
    assert_bound(database, account, len(NUMBERS))


@pytest.mark.parametrize("way", ["flushed", "merged", "partly refreshed"])
def test_key_that_was_not_loaded_is_read_back(database: Any, way: str) -> None:
    account = model(database, Guid)
    with orm.Session(database) as db, db.begin():
        row = account(id=A.hex)
        if way == "merged":
            row = db.merge(row)
        db.add(row)
        db.flush()
        if way == "partly refreshed":
            db.refresh(row, ["bank"])
        row.iban = "CH"
    assert_bound(database, account, 1)


@pytest.mark.usefixtures("application")
@pytest.mark.parametrize("row_key", ["id", "bank"])
def test_key_that_changed_after_loading_is_read_back(row_key: str) -> None:
    engine = sa.create_engine("sqlite://")
    account = model(engine, sa.Text(collation="NOCASE"), row_key)
    fill(engine, account, ["a"])
    with orm.Session(engine) as db, db.begin():
        row = db.query(account).one()
        db.execute(account.__table__.update().values({row_key: "A"}))
        row.iban = "CH"
    assert_bound(engine, account, 1)
    engine.dispose()


class Next(sa.TypeDecorator):
    impl, cache_ok = sa.Integer, True

    def process_bind_param(self, value: Any, dialect: Any) -> Any:
        return value + 1


def test_misplaced_value_in_bulk_update(database: Any) -> None:
    account = model(database, sa.Integer)
    fill(database, account, NUMBERS)
    table = account.__table__
    key = sa.bindparam("key")
    for condition, bound_to in (
        (table.c.id == key, 4),
        (table.c.id >= key, 3),
        (sa.or_(table.c.id == key, table.c.id == 5), 3),
        (table.c.id == sa.bindparam("key", type_=Next), 3),
        (table.c.id == sa.select(key + 1).scalar_subquery(), 3),
        (sa.text("id = :key + 1"), 3),
    ):
        rows = [{"key": 1, "secret": ciphertext(account, 1)}, {"key": 3, "secret": ciphertext(account, bound_to)}]
        with pytest.raises(EncryptedColumnError, match="its row's key"), database.begin() as connection:
            connection.execute(table.update().where(condition), rows)


def test_spellings_are_tried_in_batches(engine: Any, requests: List[str]) -> None:
    account = model(engine, sa.Integer)
    for key, expected in (("7", 1), ("007", 2), ("7".zfill(20), 3)):
        row = account(id=7, stored=ciphertext(account, key))
        requests.clear()
        assert row.iban == "CH"
        assert sum("decrypt" in path for path in requests) == expected
    moved = ciphertext(account, 8)
    for stored in (moved, moved[:-7], moved + "é", "plaintext"):
        requests.clear()
        with pytest.raises(DecryptionError):
            account(id=7, stored=stored).iban
        assert len(requests) <= 3
