"""An update is read back, because the database can have triggers and collations that the model does not show."""

from typing import Any

import pytest
import sqlalchemy as sa
from sqlalchemy import orm

from cryptoserve_appliance.fastapi import EncryptedColumnError

from .test_row_costs import assert_bound, fill
from .test_row_keys import ciphertext, model

pytestmark = pytest.mark.parametrize("rows", [1, 2])


def add_trigger(engine: Any, assignment: str) -> None:
    """Changes a row when it gets its first value."""
    trigger = "CREATE TRIGGER alter_row AFTER UPDATE ON accounts FOR EACH ROW WHEN (OLD.secret IS NULL)"
    update = f"UPDATE accounts SET {assignment} WHERE id = NEW.id"
    with engine.begin() as connection:
        if engine.name == "sqlite":
            connection.exec_driver_sql(f"{trigger} BEGIN {update}; END")
            return
        body = f"BEGIN {update}; RETURN NULL; END"
        connection.exec_driver_sql(f"CREATE FUNCTION alter_row() RETURNS trigger LANGUAGE plpgsql AS $${body}$$")
        connection.exec_driver_sql(f"{trigger} EXECUTE FUNCTION alter_row()")


def update_all(engine: Any, account: Any, bulk: bool) -> None:
    with orm.Session(engine) as db, db.begin():
        loaded = db.query(account).all()
        if bulk:
            db.bulk_update_mappings(account, [{"id": row.id, "stored": ciphertext(account, row.id)} for row in loaded])
            return
        for row in loaded:
            row.iban = "CH"


@pytest.mark.parametrize("bulk", [False, True])
def test_trigger_changes_key(database: Any, rows: int, bulk: bool) -> None:
    account = model(database, sa.Integer)
    fill(database, account, [1, 2][:rows])
    add_trigger(database, "id = id + 100")
    update_all(database, account, bulk)
    assert_bound(database, account, rows)


def test_trigger_changes_value(database: Any, rows: int) -> None:
    account = model(database, sa.Integer)
    fill(database, account, [1, 2][:rows])
    add_trigger(database, "secret = substr(secret, 1, length(secret) - 8)")
    with pytest.raises(EncryptedColumnError, match="database changed"):
        update_all(database, account, bulk=False)
    with database.connect() as connection:
        assert connection.exec_driver_sql("SELECT count(secret) FROM accounts").scalar() == 0


@pytest.mark.usefixtures("application")
def test_collation_that_the_model_lacks(rows: int) -> None:
    engine = sa.create_engine("sqlite://")
    model(engine, sa.Text(collation="NOCASE"))
    account = model(engine, sa.Text)
    fill(engine, account, ["a", "b"][:rows])
    with orm.Session(engine) as db, db.begin():
        loaded = db.query(account).all()
        db.execute(sa.text("UPDATE accounts SET id = upper(id)"))
        for row in loaded:
            row.iban = "CH"
    assert_bound(engine, account, rows)
    engine.dispose()
