"""An encrypted column never stores plaintext or returns a wrong result. Runs with SQLAlchemy 1.4 and 2."""

import traceback
from typing import Any, Callable, Dict, Iterator

import pytest
import sqlalchemy as sa
from sqlalchemy import orm
from sqlalchemy.dialects.sqlite import insert as upsert

from cryptoserve_appliance import AuthorizationError, CryptoServe, DecryptionError
from cryptoserve_appliance.fastapi import (
    Ciphertext,
    EncryptedColumnError,
    EncryptedString,
    configure,
    encrypted_attribute,
)

EMAIL = "alice@example.com"
Base: Any = orm.declarative_base()
Cases = Dict[str, Callable[[Any], Any]]


class User(Base):
    __tablename__ = "users"
    id = sa.Column(sa.Integer, primary_key=True)
    name = sa.Column(sa.String)
    born = sa.Column(sa.Date)
    email = sa.Column(EncryptedString("user-pii"))
    backup = sa.Column(EncryptedString("user-pii"), default="none")
    phone = sa.Column(EncryptedString("user-pii", associated_data=b"users.phone"))
    denied = sa.Column(EncryptedString("not-granted"))
    iban_ciphertext = sa.Column("iban", Ciphertext())
    iban = encrypted_attribute("iban_ciphertext", "user-pii", associated_data=b"users.iban", row_key="id")
    notes = orm.relationship("Note")
    sorted_notes = orm.relationship("Note", order_by="Note.text", viewonly=True)


class Note(Base):
    __tablename__ = "notes"
    id = sa.Column(sa.Integer, primary_key=True)
    user_id = sa.Column(sa.ForeignKey("users.id"))
    text = sa.Column(EncryptedString("user-pii"))


users = User.__table__


@pytest.fixture
def db(crypto: CryptoServe) -> Iterator[Any]:
    """A session with two users who have the same address."""
    configure(crypto)
    engine = sa.create_engine("sqlite://")
    Base.metadata.create_all(engine)
    with orm.Session(engine) as session:
        session.add_all(User(id=n, name="Alice", email=EMAIL, iban=f"CH{n}", notes=[Note(text="hi")]) for n in (1, 2))
        session.commit()
        yield session
    engine.dispose()


def set_email(value: Any) -> Any:
    return users.update().values(email=value)


def flush_email(db: Any, value: Any) -> None:
    db.get(User, 1).email = value
    db.flush()


REJECTED: Cases = {
    "filter_by": lambda db: db.query(User).filter_by(email=EMAIL).all(),
    "not equal": lambda db: User.email != EMAIL,
    "like": lambda db: User.email.like("a%"),
    "in": lambda db: User.email.in_([EMAIL]),
    "between": lambda db: User.email.between("a", "b"),
    "delete": lambda db: db.execute(users.delete().where(users.c.email == sa.bindparam("e")), {"e": EMAIL}),
    "reversed": lambda db: db.query(User).filter(sa.literal(EMAIL) == User.email).all(),
    "join": lambda db: db.query(User).join(Note, User.name == Note.text).all(),
    "bare WHERE": lambda db: db.query(User).filter(User.email).all(),
    "bare WHERE in subquery": lambda db: db.query(sa.exists().where(User.email)).all(),
    "bare subquery": lambda db: db.query(User).filter(sa.select(Note.text).scalar_subquery()).all(),
    "bare HAVING": lambda db: db.query(User.id).group_by(User.id).having(User.email).all(),
    "bare UPDATE": lambda db: db.execute(users.update().where(users.c.email).values(name="b")),
    "bare DELETE": lambda db: db.query(Note).filter(Note.text).delete(synchronize_session=False),
    "bare ORM join": lambda db: db.query(User).join(Note, users.c.email).all(),
    "bare join in subquery": lambda db: db.query(User).join(Note, users.c.email).count(),
    "bare Core join": lambda db: db.execute(sa.select(users.c.id).join(Note.__table__, users.c.email)),
    "bare join with other columns": lambda db: db.execute(
        sa.select(users).join(Note.__table__, users.c.email).with_only_columns(users.c.id)
    ),
    "bare join object": lambda db: db.execute(users.join(Note.__table__, users.c.email).select()),
    "bare WHEN": lambda db: db.query(sa.case((User.email, 1), else_=0)).all(),
    "bare FILTER": lambda db: db.query(sa.func.count(User.id).filter(User.email)).all(),
    "bare upsert condition": lambda db: db.execute(
        upsert(users).values(id=1).on_conflict_do_update(["id"], set_={"name": "b"}, where=users.c.email)
    ),
    "tuple": lambda db: db.query(User).filter(sa.tuple_(User.id, User.email).in_([(1, EMAIL)])).all(),
    "in subquery": lambda db: db.query(User).filter(User.name.in_(sa.select(Note.text))).all(),
    "tuple in subquery": lambda db: db.query(User.id)
    .filter(sa.tuple_(User.id, User.name).in_(sa.select(Note.id, Note.text)))
    .all(),
    "exists": lambda db: db.query(User).filter(User.notes.any(Note.text == User.name)).all(),
    "order in CTE": lambda db: db.execute(sa.select(sa.select(users.c.id).order_by(users.c.email).cte())),
    "function": lambda db: db.query(User).filter(sa.func.lower(User.email) == EMAIL).all(),
    "max": lambda db: db.query(sa.func.max(User.email)).all(),
    "cast": lambda db: db.query(User).filter(sa.cast(User.email, sa.String) == EMAIL).all(),
    "case": lambda db: db.query(sa.case({EMAIL: 1}, value=User.email)).all(),
    "plain case": lambda db: db.query(sa.case((User.id < 0, User.name), else_=User.email)).all(),
    "plain coalesce": lambda db: db.query(User).filter(sa.func.coalesce(User.name, User.email) == EMAIL).all(),
    "plain union": lambda db: db.execute(sa.union_all(sa.select(User.name), sa.select(User.email))),
    "concatenation": lambda db: db.query(User.name + User.name + User.email).all(),
    "order": lambda db: db.query(User).order_by(User.email).all(),
    "descending": lambda db: db.query(User).order_by(User.email.desc()).all(),
    "order by name": lambda db: db.query(User.id).order_by(sa.desc("email")).all(),
    "order by label": lambda db: db.query(User.email.label("e")).order_by("e").all(),
    "order in subquery": lambda db: db.query(sa.select(User.id).order_by(User.email).limit(1).subquery()).all(),
    "order of alias": lambda db: (lambda u: db.query(u).order_by(u.email).all())(orm.aliased(User)),
    "order of relationship": lambda db: db.query(User).options(orm.joinedload(User.sorted_notes)).all(),
    "group": lambda db: db.query(sa.func.count()).group_by(User.email).all(),
    "distinct": lambda db: db.query(User.email).distinct().all(),
    "count distinct": lambda db: db.query(sa.func.count(sa.distinct(User.email))).all(),
    "union": lambda db: db.execute(sa.union(sa.select(User.email), sa.select(User.backup))),
    "window": lambda db: db.query(sa.func.rank().over(order_by=User.email)).all(),
    "row-bound filter": lambda db: db.query(User).filter_by(iban="CH1").all(),
    "write literal": lambda db: db.execute(set_email(sa.literal(EMAIL))),
    "write typed parameter": lambda db: db.execute(set_email(sa.bindparam("e", EMAIL))),
    "write plain column": lambda db: db.execute(set_email(users.c.name)),
    "write other associated data": lambda db: db.execute(set_email(users.c.phone)),
    "write coalesce": lambda db: db.execute(set_email(sa.func.coalesce(users.c.email, EMAIL))),
    "write case": lambda db: db.execute(set_email(sa.case((users.c.id == 1, users.c.email), else_=EMAIL))),
    "write through the ORM": lambda db: flush_email(db, sa.func.lower(EMAIL)),
    "bulk update": lambda db: db.query(User).update({User.email: User.name}, synchronize_session=False),
    "ordered update": lambda db: db.execute(users.update().ordered_values(("email", users.c.name))),
    "insert rows": lambda db: db.execute(users.insert().values([{"email": "a"}, {"email": sa.literal(EMAIL)}])),
    "insert select": lambda db: db.execute(users.insert().from_select(["email"], sa.select(users.c.name))),
    "upsert": lambda db: db.execute(
        upsert(users).values(id=1).on_conflict_do_update(["id"], set_={"email": users.c.name})
    ),
    "upsert condition": lambda db: db.execute(
        upsert(users).values(id=1).on_conflict_do_update(["id"], set_={"name": "b"}, where=User.name != User.email)
    ),
    "row-bound plaintext": lambda db: db.query(User).update({User.iban: "CH3"}, synchronize_session=False),
    "row-bound without key": lambda db: User(iban="CH3"),
}


@pytest.mark.parametrize("case", REJECTED)
def test_misuse_raises(db: Any, case: str) -> None:
    for _ in range(2):  # the second attempt uses the statement cache
        with pytest.raises(EncryptedColumnError):
            REJECTED[case](db)
        db.rollback()


ALLOWED: Cases = {
    "null tests": lambda db: db.query(User).filter(User.email.isnot(None)).filter_by(phone=None).count() == 2,
    "count": lambda db: db.query(sa.func.count(User.email)).scalar() == 2,
    "exists": lambda db: db.query(sa.exists(sa.select(User.email))).scalar(),
    "distinct rows": lambda db: len(db.query(User).join(Note).distinct().all()) == 2,
    "count of distinct rows": lambda db: db.query(orm.aliased(User)).distinct().count() == 2,
    "group by row": lambda db: len(db.query(User, sa.func.count(Note.id)).join(Note).group_by(User).all()) == 2,
    "union of rows": lambda db: len(db.query(User).union(db.query(User)).all()) == 2,
    "union all": lambda db: len(db.execute(sa.union_all(sa.select(User.email), sa.select(User.backup))).all()) == 4,
    "eager loading": lambda db: all(
        db.query(User).options(load(User.notes)).order_by(User.name).limit(1).populate_existing().one().notes[0].text
        == "hi"
        for load in (orm.joinedload, orm.subqueryload, orm.selectinload)
    ),
    "order by name": lambda db: db.query(User).order_by("name").all(),
    "update": lambda db: db.query(User).update({"email": "b"}) == 2,
    "update with a parameter": lambda db: db.execute(set_email(sa.bindparam("e")), {"e": "b"}),
    "copy": lambda db: db.execute(set_email(sa.func.coalesce(users.c.backup, users.c.email))),
    "insert rows": lambda db: db.execute(users.insert().values([{"email": "a"}, {"email": "b"}])),
    "upsert": lambda db: db.execute(upsert(users).values(id=1).on_conflict_do_update(["id"], set_={"email": "b"})),
    "raw ciphertext": lambda db: db.query(User).filter(sa.type_coerce(User.email, sa.String).like("ENC:%")).count(),
}


@pytest.mark.parametrize("case", ALLOWED)
def test_correct_use_works(db: Any, case: str) -> None:
    assert ALLOWED[case](db)
    assert all(value.startswith("ENC:A") for value in db.execute(sa.text("select email from users")).scalars())


SCHEMAS: Cases = {
    "unique": lambda column: [column(unique=True)],
    "unique index": lambda column: [column(unique=True, index=True)],
    "primary key": lambda column: [column(primary_key=True)],
    "foreign key": lambda column: [column(sa.ForeignKey("other.v"))],
    "constraint": lambda column: [column(), sa.UniqueConstraint("id", "v")],
    "key constraint": lambda column: [column(), sa.PrimaryKeyConstraint("v")],
    "index": lambda column: [column(), sa.Index("i", "v", unique=True)],
    "server default": lambda column: [column(server_default="x")],
    "SQL default": lambda column: [column(default=sa.func.lower("X"))],
}


@pytest.mark.parametrize("case", SCHEMAS)
@pytest.mark.parametrize("variant", [False, True])
def test_schema_misuse_raises(case: str, variant: bool) -> None:
    kind = EncryptedString("user-pii")
    if variant:
        kind = kind.with_variant(EncryptedString("user-pii", 4096), "mysql")
    with pytest.raises(EncryptedColumnError):
        items = SCHEMAS[case](lambda *args, **kwargs: sa.Column("v", kind, *args, **kwargs))
        sa.Table("t", sa.MetaData(), sa.Column("id", sa.Integer), *items)


def test_index_added_later_raises() -> None:
    table = sa.Table("t", sa.MetaData(), sa.Column("v", EncryptedString("user-pii"), index=True))
    with pytest.raises(EncryptedColumnError):
        sa.Index("i", table.c.v, unique=True)


@pytest.mark.parametrize(
    "values", [{"denied": EMAIL}, {"email": EMAIL.encode()}, {"email": EMAIL + "\ud800"}, {"email": EMAIL, "born": "x"}]
)
def test_errors_hide_the_plaintext(db: Any, values: Dict[str, Any]) -> None:
    db.add(User(**values))
    with pytest.raises((EncryptedColumnError, sa.exc.StatementError)) as raised:
        db.flush()
    assert EMAIL not in "".join(traceback.format_exception(raised.type, raised.value, raised.tb)) + repr(raised.value)
    if "denied" in values:
        assert isinstance(raised.value.orig, AuthorizationError) and raised.value.status_code == 403


@pytest.mark.parametrize(
    "attribute, substitute",
    [
        ("phone", "'plaintext'"),
        ("phone", "email"),
        ("iban", "'plaintext'"),
        ("iban", "(select iban from users where id = 2)"),
    ],
)
def test_strict_rejects_substituted_values(db: Any, attribute: str, substitute: str) -> None:
    setattr(db.get(User, 1), attribute, "genuine")
    db.commit()
    assert getattr(db.get(User, 1), attribute) == "genuine"
    db.execute(sa.text(f"update users set {attribute} = {substitute} where id = 1"))
    db.expire_all()
    with pytest.raises(DecryptionError):
        getattr(db.get(User, 1), attribute)
