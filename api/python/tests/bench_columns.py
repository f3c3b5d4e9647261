"""Compares encrypted columns with a plain one on PostgreSQL. It runs only when named: make bench-columns."""

import gc
import statistics
import time
from collections import defaultdict
from typing import Any, Dict, List, Tuple

import django
import pytest
import sqlalchemy as sa
from django.db import models
from sqlalchemy import orm

from cryptoserve_appliance.django import EncryptedTextField
from cryptoserve_appliance.fastapi import BlindIndex, EncryptedString

from .django_databases import ALIAS, connected, settings_of
from .postgres import DRIVER, INDEX_KEY

ROUNDS = 3
MAX_RATIO = 3.0
MAX_REQUESTS_PER_ROW = 250 / 100_000
PAGE_ROWS, PAGE_COLUMNS = 100, ("name", "email", "phone")
PAGE_ROUNDS, PAGES_PER_ROUND = 25, 20
MAX_DJANGO_RATIO = 1.5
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


def page_models(table: str, django_field: Any, sqlalchemy_type: Any) -> Tuple[Any, Any]:
    """Returns a model of the same table for each ORM."""
    meta = type("Meta", (), {"app_label": "bench", "db_table": table})
    fields = {name: django_field() for name in PAGE_COLUMNS}
    for_django = type(table, (models.Model,), {"__module__": __name__, "Meta": meta, **fields})

    columns = {name: sa.Column(sqlalchemy_type()) for name in PAGE_COLUMNS}
    columns["id"] = sa.Column(sa.Integer, primary_key=True)
    return for_django, type(table, (orm.declarative_base(),), {"__tablename__": table, **columns})


def test_django_page(engine: Any, requests: List[str]) -> None:
    """Compares the CPU time that encryption adds to a page in Django and in SQLAlchemy, in interleaved rounds."""
    plain = page_models("plain_page", models.TextField, sa.Text)
    encrypted = page_models(
        "encrypted_page",
        lambda: EncryptedTextField("user-pii", bound=True),
        lambda: EncryptedString("user-pii", bound=True),
    )
    values = [{name: f"{name} {n:08}" for name in PAGE_COLUMNS} for n in range(PAGE_ROWS)]

    def django_page(model: Any) -> List[Any]:
        return list(model.objects.using(ALIAS).order_by("id")[:PAGE_ROWS])

    def sqlalchemy_page(model: Any) -> List[Any]:
        with orm.Session(engine) as session:
            return session.query(model).order_by(model.id).limit(PAGE_ROWS).all()

    def cpu_time(page: Any, model: Any) -> float:
        gc.collect()
        start = time.process_time()
        for _ in range(PAGES_PER_ROUND):
            assert [{name: getattr(row, name) for name in PAGE_COLUMNS} for row in page(model)] == values
        return (time.process_time() - start) / PAGES_PER_ROUND

    added: Dict[Any, List[float]] = {django_page: [], sqlalchemy_page: []}
    with connected(settings_of(engine), plain[0], encrypted[0]):
        for model in plain[0], encrypted[0]:
            model.objects.using(ALIAS).bulk_create(model(**row) for row in values)

        for _ in range(PAGE_ROUNDS):
            for page, plain_model, encrypted_model in zip(added, plain, encrypted):
                requests.clear()
                added[page].append(cpu_time(page, encrypted_model) - cpu_time(page, plain_model))
                assert len(requests) == len(PAGE_COLUMNS) * PAGES_PER_ROUND

    ratio = statistics.median(ours / theirs for ours, theirs in zip(*added.values()))
    print(f"\nDjango {django.__version__}, SQLAlchemy {sa.__version__}, median of {PAGE_ROUNDS} rounds: {ratio:.2f}x")
    for page, times in added.items():
        print(f"{page.__name__:16}{statistics.median(times) * 1000:6.2f} ms of added CPU time")
    assert ratio <= MAX_DJANGO_RATIO
