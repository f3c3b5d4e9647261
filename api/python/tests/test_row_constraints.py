"""The constraints in the manual keep textual SQL from separating a row-bound value from its key."""

import re
from typing import Any

import pytest
import sqlalchemy as sa
from sqlalchemy import orm

from cryptoserve_appliance.fastapi import rewrap

from .conftest import ROOT
from .test_go_row_keys import execute
from .test_row_keys import ibans, model


def test_constraints(engine: Any) -> None:
    account = model(engine, sa.Integer)
    (script,) = re.findall(r"```sql\n(.*?)```", (ROOT / "appliance/docs/reference/clients.md").read_text(), re.DOTALL)
    execute(engine, script.replace("iban", "secret"))
    with orm.Session(engine) as db, db.begin():
        db.add_all([account(id=1, iban="CH"), account(id=2, iban="CH"), account(id=3), account(id=4)])
    for statement in (
        "update accounts set secret = (select secret from accounts where id = 1)",
        "update accounts set id = id + 10",
        "with old as (delete from accounts returning *) insert into accounts select -id, bank, secret from old",
        """
        create function f() returns trigger as 'begin update accounts set id = -id; return new; end' language plpgsql;
        create constraint trigger t after insert on accounts initially deferred for each row execute function f();
        insert into accounts (id) values (5)""",
    ):
        with pytest.raises(sa.exc.IntegrityError):
            execute(engine, statement)
    execute(engine, "update accounts set bank = id; create index on accounts (bank)")
    execute(engine, "update accounts set id = -id where secret is null")
    execute(engine, "delete from accounts where id < 2")
    with orm.Session(engine) as db, db.begin():
        db.get(account, 2).id = 7
    assert rewrap(engine, account.iban).updated == 1
    assert ibans(engine, account) == ["CH"]
