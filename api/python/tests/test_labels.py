"""Labels, checked in the audit log of a real node."""

import asyncio
import json
import re
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable, Iterator, List, Tuple

import pydantic
import pytest
import sqlalchemy as sa
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

from cryptoserve_appliance import AsyncCryptoServe, CryptoServe, DecryptionError, calls, label, labels
from cryptoserve_appliance.fastapi import EncryptedString, configure, encrypt_fields, unseal
from cryptoserve_appliance.protocol import Exchange

from .conftest import ROOT, Node, tokens_of
from .postgres import ASYNC_DRIVER, url

CONTEXT = "user-pii"
CASES = json.loads((ROOT / "api/testdata/labels.json").read_text(encoding="utf-8"))
Audited = Callable[[], List[str]]
Base: Any = orm.declarative_base()


class Patient(Base):
    __tablename__ = "patients"
    id = sa.Column(sa.Integer, primary_key=True)
    name = sa.Column(EncryptedString(CONTEXT))
    notes = orm.deferred(sa.Column(EncryptedString(CONTEXT)))


def label_of(request_id: str) -> str:
    """Returns the label in a request ID, or ""."""
    return request_id.rpartition(".")[0]


@pytest.fixture
def audited(node: Node) -> Iterator[Audited]:
    """Returns the sorted labels of the decryption requests that the node has audited since the previous call."""
    seen = set()

    def since() -> List[str]:
        records = owner.send(calls.search_audit(context=CONTEXT, limit=1000))["records"]
        ids = {record["request_id"] for record in records if "decrypt" in record["action"]} - seen
        seen.update(ids)
        return sorted(map(label_of, ids))

    with node.owner() as owner:
        since()
        yield since


def exchanges(crypto: Any, before: Callable[[], Any] = lambda: None) -> List[Tuple[str, Exchange]]:
    """Records each request of a client with its label, and calls ``before`` before sending it."""
    sent = []
    do = crypto._runner._do

    def recording(todo: Any) -> Any:
        if isinstance(todo, Exchange):
            sent.append((label_of(todo.headers.get("X-Request-Id", "")), todo))
            before()
        return do(todo)

    crypto._runner._do = recording
    return sent


def test_accepted_labels(crypto: CryptoServe, audited: Audited) -> None:
    """The node keeps every accepted label, also for a failure, whose request ID the log redacts once more."""
    for text in CASES["accepted"]:
        with label(text), pytest.raises(DecryptionError):
            crypto.decrypt(b"corrupt", CONTEXT)
    assert audited() == sorted(CASES["accepted"])


def test_rejected_labels() -> None:
    for problem, texts in CASES["rejected"].items():
        for text in texts:
            with pytest.raises(ValueError, match=f"{problem}.*instead of an email address") as raised:
                label(text)
            assert not text or text not in str(raised.value)


def test_every_credential_prefix_is_rejected() -> None:
    prefixes = re.findall(r'prefixed\(".*", "(.*)"\)', (ROOT / "engine/redact/redact.go").read_text(encoding="utf-8"))
    assert prefixes
    for prefix in prefixes:
        with pytest.raises(ValueError, match="looks like"):
            label(prefix + "abcdef")


def test_nested_blocks(crypto: CryptoServe, audited: Audited) -> None:
    ciphertext = crypto.encrypt(b"a", CONTEXT)
    with label("outer"):
        with pytest.raises(KeyError), label("inner"):
            crypto.decrypt(ciphertext, CONTEXT)
            raise KeyError
        crypto.decrypt(ciphertext, CONTEXT)
        crypto.decrypt_batch([ciphertext] * 2, CONTEXT)
    crypto.decrypt(ciphertext, CONTEXT)
    assert audited() == ["", "inner", "outer", "outer"]


def test_token_refresh_has_no_label(crypto: CryptoServe) -> None:
    tokens = tokens_of(crypto)
    tokens.refused(tokens.members["access_token"], None)
    sent = exchanges(crypto)
    with label("alice"):
        crypto.encrypt(b"a", CONTEXT)
    assert [(text, todo.url.rpartition("/")[2]) for text, todo in sent] == [("", "refresh"), ("alice", "encrypt")]


def test_streams_and_files(crypto: CryptoServe, audited: Audited, tmp_path: Path) -> None:
    """A stream keeps the label of the block that created it, and does not pass it to its consumer."""
    ciphertext = b"".join(crypto.encrypt_stream(b"a", CONTEXT))
    (tmp_path / "in").write_bytes(ciphertext)
    with label("alice"):
        crypto.decrypt_file(tmp_path / "in", tmp_path / "out", CONTEXT)
        stream = crypto.decrypt_stream(ciphertext, CONTEXT)
    with label("bob"):
        assert [(piece, labels.current()) for piece in stream] == [(b"a", "bob")]

    async def program() -> None:
        async with AsyncCryptoServe("shop", environment="test") as client:
            async with label("carol"):
                await client.decrypt_file(tmp_path / "in", tmp_path / "out", CONTEXT)
                stream = client.decrypt_stream(ciphertext, CONTEXT)
            assert [piece async for piece in stream] == [b"a"]

    asyncio.run(program())
    assert audited() == ["alice", "alice", "carol", "carol"]


def test_coalesced_tasks(crypto: CryptoServe, audited: Audited) -> None:
    """For each label, the first call is sent alone and the others as one batch."""
    ciphertext = crypto.encrypt(b"a", CONTEXT)
    client = AsyncCryptoServe("shop", environment="test", coalesce=True, enable_cache=False)

    async def read(text: str) -> bytes:
        with label(text):
            return await client.decrypt(ciphertext, CONTEXT)

    async def program() -> None:
        async with client:
            unlabeled = [client.decrypt(ciphertext, CONTEXT) for _ in range(3)]
            await asyncio.gather(*map(read, ["alice", "bob"] * 3), *unlabeled)

    asyncio.run(program())
    assert audited() == ["", "", "alice", "alice", "bob", "bob"]


def test_coalesced_threads(crypto: CryptoServe, audited: Audited) -> None:
    """Calls with different labels do not queue behind each other."""
    ciphertext = crypto.encrypt(b"a", CONTEXT)
    client = CryptoServe("shop", environment="test", coalesce=True, enable_cache=False)
    all_sending = threading.Barrier(3, timeout=60)
    exchanges(client, all_sending.wait)

    def read(text: str) -> bytes:
        with label(text):
            return client.decrypt(ciphertext, CONTEXT)

    with client, ThreadPoolExecutor(3) as pool:
        assert list(pool.map(read, ["alice", "bob", "carol"])) == [b"a"] * 3
    assert audited() == ["alice", "bob", "carol"]


def test_columns(engine: Any, postgres: str, audited: Audited) -> None:
    Base.metadata.create_all(engine)
    names = sa.select(Patient.__table__.c.name)
    with orm.Session(engine, future=True) as session:
        session.add_all(Patient(id=n, name="a", notes="b") for n in range(1001))
        session.commit()

        with label("batched"):  # worker threads send the two batches
            patients = session.query(Patient).all()
        with label("lazy"):
            assert patients[0].notes == "b"
        assert audited() == ["batched", "batched", "lazy"]

        with label("executed"):
            result = session.connection().execute(names.limit(2))
        unlabeled = session.connection().execute(names.limit(2))
        with label("fetched"):
            assert result.all() == unlabeled.all()
        assert audited() == ["executed", "fetched"]

    async def read(database: Any, text: str) -> None:
        async with label(text), AsyncSession(database) as session:
            assert len((await session.scalars(names)).all()) == 1001
            assert [name async for name in await session.stream_scalars(names.limit(1))] == ["a"]

    async def program() -> None:
        database = create_async_engine(url(postgres, ASYNC_DRIVER))
        async with AsyncCryptoServe("shop", environment="test") as client:
            configure(client)
            await read(database, "first")  # SQLAlchemy initializes the dialect on the first connection
            await asyncio.gather(read(database, "second"), read(database, "third"))
        await database.dispose()

    asyncio.run(program())
    assert audited() == ["first"] * 3 + ["second"] * 3 + ["third"] * 3


def test_pydantic(application: CryptoServe, audited: Audited) -> None:
    @encrypt_fields(email=CONTEXT)
    class Contact(pydantic.BaseModel):
        email: str

    sent = exchanges(application)
    with label("alice"):
        assert unseal(Contact(email="a").email, CONTEXT) == "a"
    assert {text for text, _ in sent} == {"alice"}
    assert audited() == ["alice"]
