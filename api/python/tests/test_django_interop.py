"""Django, SQLAlchemy and Go read and search each other's text values."""

import json

import pytest
import sqlalchemy as sa
from django.db import models
from sqlalchemy import orm

from cryptoserve_appliance.django import BlindIndexField, EncryptedTextField
from cryptoserve_appliance.fastapi import BlindIndex, EncryptedString

from .databases import execute, on
from .django_databases import ALIAS, connected, settings_of
from .postgres import INDEX_KEY

BINDINGS = {  # the options in Python and in Go
    "Unbound": ({}, []),
    "Bound": ({"bound": True}, ["-bound"]),
    "Associated": ({"associated_data": b"shared"}, ["-associated-data", "shared"]),
}


def django_model(name, options):
    members = {"__module__": __name__, "Meta": type("Meta", (), {"app_label": "interop", "db_table": "people"})}
    members["value"] = EncryptedTextField("user-pii", db_column="v", null=True, **options)
    members["index"] = BlindIndexField("value", key=INDEX_KEY, db_column="v_index")
    return type(name, (models.Model,), members)


def sqlalchemy_model(options):
    members = {"__tablename__": "people", "id": sa.Column(sa.Integer, primary_key=True)}
    members["v"] = sa.Column(EncryptedString("user-pii", **options))
    members["v_index"] = sa.Column(BlindIndex("v", key=INDEX_KEY))
    return type("Person", (orm.declarative_base(),), members)


@on(["postgresql"])
@pytest.mark.parametrize("binding", BINDINGS)
def test_each_reads_and_searches_the_others(db, go_column, binding):
    options, flags = BINDINGS[binding]
    in_django, in_sqlalchemy = django_model(binding, options), sqlalchemy_model(options)
    people = in_django.objects.using(ALIAS)

    def go(*arguments):
        done = go_column("-index-key", INDEX_KEY, "-index-column", "v_index", *flags, *arguments)
        assert done.returncode == 0, done.stderr
        return {int(row["id"]): row["value"] for row in map(json.loads, done.stdout.splitlines())}

    # Each writes each text. The last two differ only in their Unicode normalization.
    texts = ["", " Ann ", "Zo\u00eb \U0001f511", "Zoe\u0308 \U0001f511"]
    expected = {}
    with connected(settings_of(db), in_django), orm.Session(db) as session:
        for n, text in enumerate(texts):
            expected[text] = dict.fromkeys([10 + n, 20 + n, 30 + n], text)
            people.create(id=10 + n, value=text)
            session.add(in_sqlalchemy(id=20 + n, v=text))
            session.commit()
            execute(db, f"insert into people (id) values ({30 + n})")
            go("-row", str(30 + n), "-set", text)

        for text, rows in expected.items():
            assert {row.id: row.value for row in people.filter(value=text)} == rows
            assert {row.id: row.v for row in session.query(in_sqlalchemy).filter_by(v=text)} == rows
            assert go("-find", text) == rows
