"""Every query on encrypted fields gives the result that plain fields give, or raises EncryptedColumnError."""

import contextlib
import inspect
import traceback
from types import SimpleNamespace

import pytest
from asgiref.sync import async_to_sync
from django.db import models, transaction

from cryptoserve_appliance import fields
from cryptoserve_appliance.django import EncryptedColumnError
from cryptoserve_appliance.django.base import encrypted_fields

from .django_cases import ASYNC, MARKERS, REJECTED, SAME, VALUES, fill
from .django_site import connection, site  # noqa: F401
from .django_site.clinic.models import ENCRYPTED, PLAIN
from .postgres import INDEX_KEY

TABLES = ("Patient", "Visit", "Child")
_verified = set()  # most rows are the same after every case


def comparable(result):
    """Replaces each model instance by its values, with their types and precision."""
    if isinstance(result, models.Model):
        names = [field.attname for field in result._meta.fields if not field.name.endswith(("_index", "_ptr"))]
        return {name: comparable(getattr(result, name)) for name in names}
    if isinstance(result, dict):
        return {key: comparable(value) for key, value in result.items()}
    if isinstance(result, (list, tuple, models.QuerySet)):
        return [comparable(item) for item in result]
    return repr(result)


def has_plaintext(text):
    return any(marker in text for marker in MARKERS)


def check_storage(connection):
    """Requires each stored value to be a ciphertext, beside the index of its plaintext."""
    for field in (field for name in TABLES for field in encrypted_fields(getattr(ENCRYPTED, name))):
        index = field.index_field.column if field.index_field else "NULL"
        with connection.cursor() as cursor:
            cursor.execute(f"SELECT {field.column}, {index} FROM {field.model._meta.db_table}")
            rows = cursor.fetchall()

        assert all(mac is None for value, mac in rows if value is None)
        rows = [row for row in rows if row[0] is not None and (field, row) not in _verified]
        assert all(fields.is_ciphertext(value) for value, _ in rows)
        if field.index_field:
            texts = field.read([value for value, _ in rows])
            assert [mac for _, mac in rows] == fields.index_all(INDEX_KEY, 1, field.column_name, texts)
        _verified.update((field, row) for row in rows)


@contextlib.contextmanager
def recorded(connection):
    """Yields the statements of a block, with their parameters, and then rolls them back."""
    statements = []

    def record(execute, sql, parameters, many, context):
        statements.append(f"{sql} {parameters}")
        return execute(sql, parameters, many, context)

    with transaction.atomic(connection.alias):
        with connection.execute_wrapper(record):
            yield statements
        transaction.set_rollback(True, connection.alias)


def wrote(statements):
    return any(statement.startswith(("INSERT", "UPDATE", "DELETE")) for statement in statements)


def call(case, namespace):
    return case(SimpleNamespace(**vars(namespace), rows=namespace.Patient.objects.order_by("pk")))


def outcome(connection, case, namespace):
    """Returns the result of a case, and the rows afterwards if it wrote any."""
    with recorded(connection) as statements:
        result = [comparable(call(case, namespace))]
        if wrote(statements):
            result += [comparable(getattr(namespace, name).objects.order_by("pk")) for name in TABLES]

        if namespace is ENCRYPTED:
            assert not has_plaintext(str(statements))
            if wrote(statements):
                check_storage(connection)
    return result


def require_same(connection, case):
    assert outcome(connection, case, ENCRYPTED) == outcome(connection, case, PLAIN)


def require_rejected(connection, case):
    with recorded(connection) as statements, pytest.raises(EncryptedColumnError) as raised:
        comparable(call(case, ENCRYPTED))

    assert not wrote(statements) and not has_plaintext(str(statements))
    error = raised.value
    while error is not None:
        assert not has_plaintext(str(error))
        error = error.__cause__ or error.__context__


def run_all(connection, checks):
    """Runs pairs of a requirement and a case on one set of rows, and reports all that fail."""
    fill(ENCRYPTED)
    fill(PLAIN)

    failures = []
    for name, require, case in checks:
        try:
            require(connection, case)
        except (Exception, pytest.fail.Exception):
            failures.append(f"{name}, line {case.__code__.co_firstlineno}: {traceback.format_exc(limit=-3)}")
    assert not failures, "\n".join(failures)


def blocking(case):
    async def run(m):
        return await case(m)

    return lambda m: async_to_sync(run)(m)


def test_every_queryset_method(site):
    public = {name for name, _ in inspect.getmembers(models.QuerySet, inspect.isroutine) if not name.startswith("_")}
    assert public == {*SAME, *REJECTED, *ASYNC}

    checks = [(name, require_same, case) for name, cases in SAME.items() for case in cases]
    checks += [(name, require_rejected, case) for name, cases in REJECTED.items() for case in cases]
    checks += [(name, require_same, blocking(case)) for name, case in ASYNC.items()]
    run_all(site, checks)


def test_every_lookup_and_transform(site):
    checks = []
    for name, value in VALUES.items():
        searchable = ENCRYPTED.Patient._meta.get_field(name).index_field is not None
        operands = {"in": [value], "range": (value, value), "isnull": True}

        for lookup in PLAIN.Patient._meta.get_field(name).get_lookups():
            works = lookup == "isnull" or (searchable and lookup in ("exact", "in"))
            condition = models.Q(**{f"{name}__{lookup}": operands.get(lookup, value)})
            for q in (condition, ~condition):
                checks.append((str(q), require_same if works else require_rejected, lambda m, q=q: m.rows.filter(q)))

    assert len(checks) > 2 * 15 * len(VALUES)
    run_all(site, checks)
