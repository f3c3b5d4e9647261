"""Batching, binding and blind indexes of encrypted columns, on PostgreSQL with SQLAlchemy 1.4 and 2."""

import asyncio
import base64
import traceback
from typing import Any, Callable, Dict, Iterator, List

import pydantic
import pytest
import sqlalchemy as sa
from sqlalchemy import orm
from sqlalchemy.dialects import postgresql, sqlite
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

from cryptoserve_appliance import AsyncCryptoServe, CryptoServe, CryptoServeError, DecryptionError, calls
from cryptoserve_appliance.fastapi import (
    BlindIndex,
    EncryptedColumnError,
    EncryptedString,
    configure,
    encrypt_fields,
    rewrap,
    seal,
)

from .conftest import Node
from .postgres import ASYNC_DRIVER, INDEX_KEY, OLD, url

Base: Any = orm.declarative_base()
Cases = Dict[str, Callable[[Any], Any]]
A, B, NEW = "a@example.com", "b@example.com", "new@example.com"


class User(Base):
    __tablename__ = "users"
    id = sa.Column(sa.Integer, primary_key=True)
    name = sa.Column(sa.String)
    email = sa.Column("mail", EncryptedString("user-pii", bound=True))
    email_index = sa.Column(BlindIndex("mail", key=INDEX_KEY), unique=True)
    phone = sa.Column(EncryptedString("user-pii", bound=True))


class Admin(User):
    __tablename__ = "admins"
    id = sa.Column(sa.ForeignKey("users.id"), primary_key=True)


class Decorated(sa.TypeDecorator):
    impl = EncryptedString
    cache_ok = True


users = User.__table__


@pytest.fixture
def db(engine: Any) -> Iterator[Any]:
    """A session with two users."""
    Base.metadata.create_all(engine)
    with orm.Session(engine, future=True) as session:
        session.add_all([User(id=-1, email=A, phone="1"), User(id=-2, email=B, phone="2")])
        session.commit()
        yield session


def index_of(crypto: CryptoServe, value: str) -> str:
    """Computes a blind index as documented, with the single MAC route."""
    message = base64.b64encode(b"users.mail\0" + value.encode()).decode()
    return base64.b64decode(crypto.send(calls.mac({"key": INDEX_KEY, "version": 1, "message": message}))["mac"]).hex()


def flushed(db: Any, value: Any) -> Any:
    user = db.get(User, -1)
    user.email = value
    db.flush()
    assert user.email_index == db.scalar(sa.select(users.c.email_index).where(users.c.id == -1))


def upsert(db: Any, value: Any = None, key: Any = "mail", rows: Any = None) -> None:
    dialect = sqlite if db.bind.name == "sqlite" else postgresql
    insert = dialect.insert(users).values(id=-1, **{} if rows else {"mail": "other" if value else NEW})
    db.execute(insert.on_conflict_do_update(index_elements=["id"], set_={key: value or insert.excluded.mail}), rows)


first = users.update().where(users.c.id == -1)
WRITES: Cases = {
    "add": lambda db: db.add(User(email=NEW)),
    "add with a wrong index": lambda db: db.add(User(email=NEW, email_index="0")),
    "assign": lambda db: flushed(db, NEW),
    "assign NULL": lambda db: (flushed(db, None), flushed(db, NEW), db.execute(users.update().values(phone="3"))),
    "assign null()": lambda db: (db.execute(first.values(mail=sa.null())), db.add(User(email=NEW))),
    "merge": lambda db: db.merge(User(id=-1, email=NEW)),
    "bulk objects": lambda db: db.bulk_save_objects([User(email=NEW), User(email=None)]),
    "bulk insert": lambda db: db.bulk_insert_mappings(User, [{"email": NEW}, {"email": "x"}]),
    "bulk update": lambda db: db.bulk_update_mappings(User, [{"id": -1, "email": NEW}, {"id": -2, "email": "x"}]),
    "query update": lambda db: db.query(User).filter_by(email=A).update({"email": NEW}),
    "ORM update": lambda db: db.execute(sa.update(User).where(User.id == -1).values(email=NEW)),
    "ORM insert": lambda db: db.execute(sa.insert(User).values({User.email: NEW})),
    "insert": lambda db: db.execute(users.insert(), {"mail": NEW}),
    "insert many": lambda db: db.execute(users.insert(), [{"mail": None}, {"mail": NEW}]),
    "insert rows": lambda db: db.execute(users.insert().values([{"mail": "x"}, {"mail": NEW}, {"mail": None}])),
    "subclass": lambda db: (db.add(Admin(id=7, email="x")), db.merge(Admin(id=7, email=NEW))),
    "ordered": lambda db: db.execute(first.ordered_values(("name", "n"), ("mail", NEW))),
    "parameters": lambda db: db.execute(
        users.update().where(users.c.mail == sa.bindparam("old")).values(mail=sa.bindparam("new")),
        [{"old": A, "new": NEW}, {"old": B, "new": "x"}],
    ),
    "upsert": upsert,
    "upsert with parameters": lambda db: upsert(db, NEW, rows=[{"mail": "other"}]),
    "upsert a value": lambda db: upsert(db, NEW),
    "upsert by attribute": lambda db: upsert(db, NEW, User.email),
    "Pydantic value": lambda db: db.add(User(email=seal(NEW, "user-pii"))),
}
if not OLD:
    alias = users.alias()
    WRITES["table alias"] = lambda db: db.execute(sa.update(alias).where(alias.c.id == -1).values(mail=NEW))
    WRITES["ORM bulk update"] = lambda db: db.execute(sa.update(User), [{"id": -1, "email": NEW}])
    WRITES["returning"] = lambda db: db.scalars(sa.update(User).filter_by(email=A).values(email=NEW).returning(User))


@pytest.mark.parametrize("database", ["postgresql", "sqlite"])
def test_every_write_maintains_the_index(engine: Any, application: CryptoServe, database: str) -> None:
    engine = sa.create_engine("sqlite://", future=True) if database == "sqlite" else engine
    Base.metadata.create_all(engine)
    expected = {value: index_of(application, value) for value in (A, B, NEW, "x")}
    for case in [*WRITES, *WRITES]:  # the second round uses the statement cache
        with orm.Session(engine, future=True) as db:
            db.add_all([User(id=-1, email=A), User(id=-2, email=B)])
            db.flush()
            WRITES[case](db)
            rows = db.execute(sa.select(User.email, User.email_index)).all()
            assert (NEW, expected[NEW]) in rows, case
            assert all(index == expected.get(email) for email, index in rows), case


def found(db: Any, *conditions: Any) -> List[int]:
    return list(db.scalars(sa.select(User.id).where(*conditions).order_by(User.id)))


def test_search_survives_rotation(db: Any, node: Node) -> None:
    with node.owner() as owner:
        owner.send(calls.rotate_context("user-pii"))
        owner.send(calls.rotate_key(INDEX_KEY))
    assert [found(db, User.email == value) for value in (A, B, NEW, seal(A, "user-pii"))] == [[-1], [-2], [], [-1]]
    assert found(db, User.email != A) == found(db, ~(User.email == A)) == found(db, User.email.not_in([A])) == [-2]
    assert [found(db, User.email.in_(values)) for values in ([A, B, NEW], {A}, [])] == [[-2, -1], [-1], []]
    other = orm.aliased(User)
    assert db.query(User.id, other.id).join(other, other.email == B).filter(User.email == A).all() == [(-1, -2)]
    assert db.query(User).union(db.query(User)).filter(User.email == A).one().id == -1
    inner = orm.aliased(User, sa.select(User).subquery())
    assert db.query(inner).filter(inner.email == B).one().id == -2
    assert not db.query(orm.aliased(Admin)).filter_by(email=A).all()
    literal = sa.select(User.id).where(User.email.in_([A])).compile(db.bind, compile_kwargs={"literal_binds": True})
    assert A not in str(literal) and db.scalar(sa.text(str(literal))) == -1
    user = db.get(User, -1)
    db.query(User).filter(User.email == A).update({"name": "Alice"}, synchronize_session="evaluate")
    assert user.name == "Alice"
    db.add(User(email=A))
    with pytest.raises(sa.exc.IntegrityError) as raised:
        db.flush()
    assert A not in str(raised.value)


def mismatched(db: Any) -> None:
    other = users.alias()
    both = sa.select(users.c.mail, other.c.email_index).join(other, other.c.id != users.c.id).subquery()
    db.execute(sa.select(both).where(both.c.mail == A))


def indexed_table(name: str, **options: Any) -> Any:
    key = sa.Column("id", sa.Integer, primary_key=True)
    email = sa.Column("mail", EncryptedString("user-pii"), key="email")
    return sa.Table(name, sa.MetaData(), key, email, sa.Column("i", BlindIndex("mail", key=INDEX_KEY)), **options)


def search_union(db: Any) -> None:
    both = sa.union_all(indexed_table("staff").select(), indexed_table("customers").select()).subquery()
    db.execute(sa.select(both).where(both.c.email == A))


def upsert_with_key(db: Any, table: Any, key: Any) -> None:
    db.execute(postgresql.insert(table).values(id=-1).on_conflict_do_update(index_elements=["id"], set_={key: NEW}))


REJECTED: Cases = {
    "union of different indexes": search_union,
    "upsert by SQL name": lambda db: upsert_with_key(db, indexed_table("users"), "mail"),
    "upsert by untyped column": lambda db: upsert_with_key(db, users, sa.column("phone")),
    "expression for an untyped column": lambda db: db.execute(first.values({sa.column("phone"): users.c.name})),
    "index alone": lambda db: db.execute(first.values(email_index="0")),
    "index alone by parameter": lambda db: db.execute(first, {"email_index": "0"}),
    "overridden value": lambda db: db.execute(first.values(mail="x"), {"mail": NEW}),
    "overridden row": lambda db: db.execute(users.insert().values([{"mail": "x"}, {"mail": "y"}]), {"mail_m1": NEW}),
    "insert select": lambda db: db.execute(users.insert().from_select(["mail"], sa.select(users.c.mail))),
    "coalesce": lambda db: db.execute(first.values(mail=sa.func.coalesce(users.c.mail, users.c.mail))),
    "write in a CTE": lambda db: db.execute(sa.select(first.values(mail=NEW).returning(users.c.id).cte())),
    "write in a lambda": lambda db: db.execute(sa.lambda_stmt(lambda: users.update()), {"mail": NEW}),
    "copy to another binding": lambda db: db.execute(first.values(phone=users.c.mail)),
    "shared parameter": lambda db: db.execute(
        sa.select(users).where(users.c.mail == sa.bindparam("e"), users.c.name == sa.bindparam("e")), {"e": A}
    ),
    "like": lambda db: User.email.like("a%"),
    "not a string": lambda db: User.email.in_([1]),
    "two columns": lambda db: db.query(User).filter(User.email == User.name).all(),
    "order": lambda db: db.query(User).order_by(User.email).all(),
    "no index": lambda db: User.phone == "1",
    "index of another row": mismatched,
    "default": lambda db: sa.Table(
        "t",
        sa.MetaData(),
        sa.Column("v", EncryptedString("user-pii"), default="x"),
        sa.Column("i", BlindIndex("v", key=INDEX_KEY)),
    ),
    "decorated type": lambda db: sa.Table(
        "t", sa.MetaData(), sa.Column("v", Decorated("user-pii")), sa.Column("i", BlindIndex("v", key=INDEX_KEY))
    ),
    "misspelled column": lambda db: db.execute(
        sa.Table("users", sa.MetaData(), sa.Column("email_index", BlindIndex("v", key=INDEX_KEY))).insert()
    ),
}


@pytest.mark.filterwarnings("ignore:Additional column names")
def test_unsupported_uses_raise(db: Any) -> None:
    for case in [*REJECTED, *REJECTED]:
        with pytest.raises(EncryptedColumnError):
            REJECTED[case](db)
            pytest.fail(case)
        db.rollback()


@pytest.mark.parametrize("database", ["postgresql", "sqlite"])
def test_batches(engine: Any, requests: List[str], database: str) -> None:
    """Each flush, statement and result takes one request per column, however many statements the ORM issues."""
    engine = sa.create_engine("sqlite://", future=True) if database == "sqlite" else engine
    Base.metadata.create_all(engine)
    emails = [f"{n}@example.com" for n in range(20)]
    query = sa.select(User.email).order_by(User.id)

    def sent() -> List[str]:
        paths, requests[:] = sorted(path.replace("batch/", "") for path in requests), []
        return paths

    with orm.Session(engine, future=True) as db:
        people = [User(email=email, phone="same", name=None if n % 2 else "n") for n, email in enumerate(emails)]
        db.add_all(people)
        db.flush()
        assert sent() == ["encrypt", "encrypt", "mac"]
        assert db.scalar(sa.text("select count(distinct phone) from users")) == 20
        for n, user in enumerate(people):  # alternating sets of columns force one UPDATE per row
            user.phone, user.name = str(n), "m" if n % 2 else user.name
        db.flush()
        assert sent() == ["encrypt"]
        db.expunge_all()
        assert [(u.email, u.phone) for u in db.query(User).order_by(User.id)] == list(zip(emails, map(str, range(20))))
        assert sent() == ["decrypt"] * 2
        for _ in range(2):  # nothing is cached, so a revocation takes effect
            assert list(db.connection().scalars(query)) == emails and sent() == ["decrypt"]
        assert list(db.scalars(query.execution_options(yield_per=10))) == emails and sent() == ["decrypt"] * 2
        result = db.connection().scalars(query)
        assert [next(result), *result.fetchmany(5), *result.all()] == emails and sent() == ["decrypt"]
        assert db.connection().scalar(query) == emails[0] and requests == ["decrypt"] and sent()
        assert len(found(db, User.email.in_(emails))) == 20 and sent() == ["mac"]
        db.execute(users.insert(), [{"phone": email} for email in emails])
        assert sent() == ["encrypt"]
        if database == "postgresql":
            assert set(db.scalars(users.delete().returning(users.c.mail))) == {None, *emails} and sent() == ["decrypt"]
        if not OLD:
            added = db.scalars(sa.insert(User).returning(User), [{"email": "x" + email} for email in emails]).all()
            assert {user.email[1:] for user in added} == set(emails) and sent() == ["decrypt", "encrypt", "mac"]


@pytest.mark.parametrize("stored", ["phone", "'plaintext'", "mail || '!'", "left(mail, -8)", "left(mail, -1)"])
def test_bad_value_affects_only_its_row(db: Any, stored: str) -> None:
    db.execute(sa.text(f"update users set mail = {stored} where id = -2"))
    result = db.connection().execute(sa.select(users.c.mail).order_by(users.c.id))
    with pytest.raises(DecryptionError) as raised:
        result.fetchone()
    assert "@example" not in "".join(traceback.format_exception(raised.type, raised.value, raised.tb))
    assert result.fetchone() == (A,)


def test_primary_key_from_a_separate_query(engine: Any) -> None:
    """Without RETURNING, SQLAlchemy queries the sequence before it has converted the parameters of the INSERT."""
    table = indexed_table("t", implicit_returning=False)
    with engine.begin() as connection:
        table.create(connection)
        connection.execute(table.insert(), {"email": A})
        assert connection.scalar(sa.select(table.c.email).where(table.c.email == A)) == A
        assert connection.scalar(sa.text("select mail from t")).startswith("ENC:")


def test_joined_inheritance(engine: Any) -> None:
    """A bulk write of a subclass maintains the indexes in all of its tables."""
    base: Any = orm.declarative_base()

    class Person(base):
        __table__ = indexed_table("people").to_metadata(base.metadata)

    class Customer(Person):
        __tablename__ = "customers"
        id = sa.Column(sa.ForeignKey("people.id"), primary_key=True)
        iban = sa.Column(EncryptedString("user-pii"))
        iban_index = sa.Column(BlindIndex("iban", key=INDEX_KEY))

    base.metadata.create_all(engine)
    with orm.Session(engine, future=True) as db:
        for verb, value in ("insert", A), ("update", B):
            rows = [{"id": 1, "email": value, "iban": value}]
            if OLD:
                getattr(db, f"bulk_{verb}_mappings")(Customer, rows)
            else:
                db.execute(getattr(sa, verb)(Customer), rows)
            assert db.query(Customer.id).filter_by(email=value, iban=value).all() == [(1,)]


def test_renamed_table(db: Any) -> None:
    db.execute(sa.text("alter table users rename to people"))
    kind = EncryptedString("user-pii", bound=True, column_name="users.mail")
    index = sa.Column("email_index", BlindIndex("mail", key=INDEX_KEY))
    people = sa.Table("people", sa.MetaData(), sa.Column("mail", kind), index)
    assert db.scalar(sa.select(people.c.mail).where(people.c.mail == A)) == A
    with pytest.raises(DecryptionError):
        db.scalar(sa.select(users.to_metadata(sa.MetaData(), name="people").c.mail))


def test_nested_and_custom_types(engine: Any) -> None:
    """Types that cannot be batched still convert each value."""

    class Upper(EncryptedString):
        cache_ok = True

        def process_bind_param(self, value: Any, dialect: object) -> Any:
            return super().process_bind_param(value.upper(), dialect)

    kinds = {"upper": Upper("user-pii"), "inner": Decorated("user-pii"), "many": sa.ARRAY(EncryptedString("user-pii"))}
    table = sa.Table("t", sa.MetaData(), *(sa.Column(name, kind) for name, kind in kinds.items()))
    with engine.begin() as connection:
        table.create(connection)
        connection.execute(table.insert(), [{"upper": "a", "inner": A, "many": [A, B]}] * 2)
        assert connection.execute(table.select()).all() == [("A", A, [A, B])] * 2
        assert "example" not in connection.scalar(sa.text("select cast(t as text) from t"))


def test_pydantic_field_is_stored_as_its_value(db: Any) -> None:
    @encrypt_fields(email="user-pii")
    class Contact(pydantic.BaseModel):
        email: str

    dump = getattr(Contact(email=NEW), "dict" if pydantic.VERSION < "2" else "model_dump")()
    text = "".join(Contact(email=A).email)  # an ordinary string is data, whatever it looks like
    db.add(User(id=1, phone=text, **dump))
    db.commit()
    assert db.query(User.email, User.phone).filter(User.email == NEW).one() == (NEW, text)


@pytest.mark.parametrize("blocking", [False, True])
def test_asyncio(db: Any, postgres: str, application: CryptoServe, requests: List[str], blocking: bool) -> None:
    emails = [f"{n}@example.com" for n in range(10)]
    query = sa.select(users.c.mail).where(users.c.id > 0).order_by(users.c.id)

    async def run() -> None:
        engine = create_async_engine(url(postgres, ASYNC_DRIVER))
        async with AsyncCryptoServe("shop", environment="test") as client, AsyncSession(engine) as session:
            configure(application if blocking else client)
            requests.clear()
            session.add_all(User(email=email) for email in emails)
            await session.commit()
            assert (await session.scalars(query)).all() == emails
            assert [email async for email in await session.stream_scalars(query)] == emails
            assert sorted(requests) == ["batch/decrypt", "batch/decrypt", "batch/encrypt", "batch/mac"]
            assert (await session.scalars(sa.select(User).where(User.email == A))).one().phone == "1"
            await session.commit()
            async with engine.connect() as connection:
                assert (await connection.run_sync(lambda sync: rewrap(sync.engine, User.email))).updated == 12
            if not blocking:
                with pytest.raises(CryptoServeError):
                    seal(A, "user-pii")
                configure(application, client)
                assert seal(A, "user-pii").startswith("ENC:")
        await engine.dispose()

    asyncio.run(run())
