"""Compares encrypted columns with a plain one on PostgreSQL. It runs only when named: make bench-columns."""

import gc
import statistics
import time
from collections import defaultdict
from typing import Any, Dict, List, Tuple

import pytest
import sqlalchemy as sa
from sqlalchemy import orm

from cryptoserve_appliance.fastapi import BlindIndex, EncryptedString

from .postgres import DRIVER, INDEX_KEY

ROUNDS = 3
MAX_RATIO = 3.0
MAX_REQUESTS_PER_ROW = 250 / 100_000
Base: Any = orm.declarative_base()


class Plain(Base):
    __tablename__ = "plain"
    id = sa.Column(sa.Integer, primary_key=True)
    email = sa.Column(sa.Text)


class Encrypted(Base):
    __tablename__ = "encrypted"
    id = sa.Column(sa.Integer, primary_key=True)
    email = sa.Column(EncryptedString("user-pii", bound=True))


class Indexed(Base):
    __tablename__ = "indexed"
    id = sa.Column(sa.Integer, primary_key=True)
    email = sa.Column(EncryptedString("user-pii", bound=True))
    email_index = sa.Column(BlindIndex("email", key=INDEX_KEY), unique=True)


def write(session: Any, model: Any, emails: List[str]) -> None:
    session.add_all([model(email=email) for email in emails])
    session.commit()


def read(session: Any, model: Any, emails: List[str]) -> None:
    assert [row.email for row in session.query(model).order_by(model.id)] == emails


def test_speed(engine: Any, requests: List[str], request: pytest.FixtureRequest) -> None:
    """Prints the median of interleaved rounds, and fails if a target is missed."""
    emails = [f"{n:08}@example.com" for n in range(request.config.getoption("--rows"))]
    seconds: Dict[Tuple[Any, Any], List[float]] = defaultdict(list)
    counts = {}
    for _ in range(ROUNDS):
        Base.metadata.drop_all(engine)
        Base.metadata.create_all(engine)
        for step in (write, read):
            for model in (Plain, Encrypted, Indexed):
                gc.collect()
                requests.clear()
                with orm.Session(engine) as session:
                    start = time.perf_counter()
                    step(session, model, emails)
                    seconds[step, model].append(time.perf_counter() - start)
                counts[step, model] = len(requests)
    print(f"\n{len(emails)} rows, SQLAlchemy {sa.__version__}, {DRIVER}, median of {ROUNDS} rounds")
    missed = False
    for (step, model), times in seconds.items():
        median, count = statistics.median(times), counts[step, model]
        ratio = median / statistics.median(seconds[step, Plain])
        miss = ratio > MAX_RATIO or count > MAX_REQUESTS_PER_ROW * len(emails)
        missed = missed or miss
        print(f"{step.__name__:6}{model.__name__:10}{median:6.2f} s{ratio:6.2f}x{count:5} requests{' MISS' * miss}")
    assert not missed
