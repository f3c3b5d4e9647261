"""The scripts of ``alembic upgrade --sql`` commit no row-bound value that cannot be read."""

import decimal
from typing import Any, Dict

import pytest
import sqlalchemy as sa
from alembic.operations import Operations
from alembic.runtime.migration import MigrationContext
from sqlalchemy import orm
from sqlalchemy.dialects import postgresql, sqlite

from cryptoserve_appliance.fastapi import Ciphertext, EncryptedColumnError, encrypted_attribute

from .test_alembic_modes import migration
from .test_row_keys import KEYS, A, Guid, alias, ciphertext, ibans, model

pytestmark = pytest.mark.filterwarnings("error:review the SQL script", "ignore:.*support Decimal objects natively")


class Lower(sa.TypeDecorator):
    impl, cache_ok = sa.Text, True

    def process_bind_param(self, value: Any, dialect: Any) -> Any:
        return value.lower()


def commits(engine: Any, statement: Any) -> bool:
    """Writes and runs a script."""
    try:
        with migration(engine, offline=True) as op:
            op.execute(statement)
    except (EncryptedColumnError, sa.exc.DBAPIError) as error:
        assert "row key" in str(error.orig or error)
        return False
    return True


# A column type, keys that must commit, and keys that must commit only if they read back.
TYPES: Any = [
    *((kind, [first], others) for name, (kind, first, others) in KEYS.items() if name not in ("text", "date")),
    (Lower(), ["a"], ["B"]),
    (sa.Text(), ["a", "a ", "", "it's", "a\nb", "é", "5%"], ["a\tb", "corp\\bob"]),
    (sa.Text().with_variant(sa.CHAR(2), "postgresql"), ["bb"], ["a   "]),
    (sa.Numeric(), [7], [decimal.Decimal("7.12345678901234"), "1e1"]),
    (sa.Float(24), [], ["16777217", "0.10000000000000000001"]),
]


def test_every_key_type(database: Any) -> None:
    for kind, kept, others in TYPES:
        account = model(database, kind)
        table = account.__table__
        for key in kept + others:
            committed = commits(database, table.insert().values(id=key, secret=ciphertext(account, key)))
            assert committed or key in others, (kind, key)
            if committed and not set(str(key)) & set("\\%"):
                assert commits(database, table.update().values(secret=ciphertext(account, key))), (kind, key)
            assert ibans(database, account) == ["CH"] * committed, (kind, key)
            assert commits(database, table.delete())
        table.metadata.drop_all(database)


def statements(engine: Any, account: Any, bank: str, key: int) -> Dict[str, Any]:
    """Returns statements that are correct only if the bank's row has the key."""
    table, value = account.__table__, ciphertext(account, key)
    update = table.update().where(table.c.bank == bank)
    rekey = update.values(id=key)
    insert = (sqlite if engine.name == "sqlite" else postgresql).insert(table).values(id=key, bank=bank, secret=value)

    def upsert(where: Any = None, **values: Any) -> Any:
        return insert.on_conflict_do_update(index_elements=["bank"], set_=values, where=where)

    with migration(engine, offline=True) as op:
        inline = op.inline_literal(value)  # version 1.4 renders no other literal in an upsert
    found = {
        "value": update.values(secret=value),
        "ORM": sa.update(account).where(account.bank == bank).values({account.stored: value}),
        "several rows": table.update().where(table.c.id <= key).values(secret=value),
        "textual condition": table.update().where(sa.text(f"bank = '{bank}' or id < 0")).values(secret=value),
        "textual OR": table.update().where(table.c.id == key, sa.text("id < 0 or bank = 'x'")).values(secret=value),
        "lambda": sa.lambda_stmt(lambda: rekey),
        "key": rekey,
        "computed key": update.values(id=table.c.id * key),
        "key and own value": update.values(id=key, secret=table.c.secret),
        "computed key and value": update.values(id=table.c.id + 0, secret=value),
        "upserted value": upsert(secret=inline),
        "proposed value": upsert(secret=insert.excluded.secret),
        "proposed key": upsert(table.c.id.isnot(None), id=insert.excluded.id),
    }
    if engine.name == "postgresql":
        other = alias(table)
        found["alias"] = sa.update(other).where(table.c.id == 2, other.c.bank == bank).values(secret=value)
        found["ORM query"] = sa.select(account).from_statement(rekey.returning(table))
        changed = rekey.returning(table.c.id).cte()
        found["CTE"] = table.delete().where(table.c.id < 0).add_cte(changed)
        found["CTE of a query"] = sa.select(changed)
    return found


def test_database_checks_what_depends_on_its_rows(database: Any) -> None:
    account = model(database, sa.Integer)
    table = account.__table__
    with orm.Session(database) as db, db.begin():
        db.add_all([account(id=1, bank="x", iban="CH"), account(id=2, bank="y", iban="CH")])
    for key in (1, 3):
        for name, statement in statements(database, account, "x", key).items():
            assert commits(database, statement) == (key == 1), name
            assert ibans(database, account) == ["CH", "CH"], name
    assert commits(database, table.update().where(table.c.bank == "x").values(secret=None))
    assert commits(database, table.update().where(table.c.bank == "x").values(id=3))


def test_key_that_ignores_case(database: Any) -> None:
    if database.name == "postgresql":
        commits(database, "create collation nocase (provider=icu, locale='und-u-ks-level2', deterministic=false)")
    account = model(database, sa.Text(collation="nocase"))
    table = account.__table__
    assert commits(database, table.insert().values(id="Bob", secret=ciphertext(account, "Bob")))
    for key in ("Bob", "bob"):
        for values in ({"secret": ciphertext(account, key)}, {"id": key}):
            assert commits(database, table.update().where(table.c.id == key).values(values)) == (key == "Bob")


def test_key_expression_is_evaluated_once(engine: Any) -> None:
    account = model(engine, sa.Text)
    table = account.__table__
    commits(engine, "create sequence s; alter table accounts alter id set default nextval('s')")
    commits(engine, "insert into accounts default values")
    changes = [table.update().values(id=key) for key in (sa.func.nextval("s"), sa.text("DEFAULT"))]
    assert all(commits(engine, change) for change in changes)
    assert commits(engine, table.update().values(secret=ciphertext(account, "3")))
    assert not any(commits(engine, change) for change in changes)


def test_unknown_keys_warn(engine: Any) -> None:
    account = model(engine, sa.Text)
    table, value = account.__table__, ciphertext(account, "B")
    op = Operations(MigrationContext.configure(url=engine.url, opts={"as_sql": True, "literal_binds": True}))
    for statement in (
        table.insert().values(secret=value),
        table.insert().values([{"secret": None}, {"id": "B", "secret": value}]),  # SQLAlchemy drops the key
        table.insert().values(id=sa.literal("B", Lower()), secret=value),
        table.update().values(secret=ciphertext(account, "a\tb")),
    ):
        with pytest.warns(Warning) as caught:
            op.execute(statement)
        assert RuntimeWarning in [warning.category for warning in caught], str(statement)


def test_decimal_key_that_becomes_serial(engine: Any) -> None:
    account, key = model(engine, sa.Numeric(6, 2)), decimal.Decimal("1.50")
    table = account.__table__
    table.drop(engine)
    table.c.id.autoincrement = "auto"  # with which version 1.4 creates an integer column
    vars(table.primary_key).pop("_autoincrement_column", None)
    table.create(engine)
    committed = commits(engine, table.insert().values(id=key, secret=ciphertext(account, key)))
    assert ibans(engine, account) == ["CH"] * committed


def test_cascade(database: Any) -> None:
    base: Any = orm.declarative_base()
    owners = sa.Table("owners", base.metadata, sa.Column("id", sa.Integer, primary_key=True))

    class Account(base):
        __tablename__ = "accounts"
        id = sa.Column(sa.ForeignKey(owners.c.id, onupdate="CASCADE"), primary_key=True)
        stored = sa.Column(Ciphertext())
        iban = encrypted_attribute("stored", "user-pii", associated_data=b"iban", row_key="id")

    base.metadata.create_all(database)
    assert commits(database, owners.insert().values([{"id": 1}, {"id": 2}]))
    assert commits(database, Account.__table__.insert().values(id=1, stored=ciphertext(Account, 1)))
    assert commits(database, owners.update().where(owners.c.id == 2).values(id=3))
    assert not commits(database, owners.update().where(owners.c.id == 1).values(id=4))
    assert ibans(database, Account) == ["CH"]


def test_row_keys(database: Any) -> None:
    account = model(database, sa.Integer)
    with migration(database, offline=True) as op:
        op.bulk_insert(account.__table__, [{"id": 1, "secret": ciphertext(account, 1)}])
        with pytest.raises(EncryptedColumnError):
            op.bulk_insert(account.__table__, [{"id": " 2", "secret": ciphertext(account, " 2")}])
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
def test_key_that_the_column_changes(engine: Any, kind: Any, changed: Any, kept: Any) -> None:
    account = model(engine, kind)
    with migration(engine, offline=True) as op:
        with pytest.raises(EncryptedColumnError, match="wrong row key"):
            op.bulk_insert(account.__table__, [{"id": changed, "secret": ciphertext(account, changed)}])
        op.bulk_insert(account.__table__, [{"id": kept, "secret": ciphertext(account, kept)}])
    assert ibans(engine, account) == ["CH"]


def test_fraction_in_an_integer_key(engine: Any) -> None:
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
            table.insert().values(id=sa.func.lower(A.hex), bank="x", secret=stored),
            table.update().where(table.c.bank == "x").values(secret=op.inline_literal(stored)),
            table.delete().where(sa.func.length(table.c.secret) == 0),
        ):
            with pytest.warns(RuntimeWarning, match="review the SQL script"):
                op.execute(statement)
    assert ibans(database, account) == ["CH"]
