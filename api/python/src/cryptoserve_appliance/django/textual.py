"""Rejects handwritten SQL that names an encrypted column: in extra(), in RawSQL, and after the select list of raw().

The SQL is not parsed, so this catches mistakes only. A cursor bypasses the ORM, and is not checked.
"""

from __future__ import annotations

import re
from typing import Any, Iterable

from django.db.models.expressions import RawSQL
from django.db.models.query import RawModelIterable
from django.db.models.sql.where import ExtraWhere

from ..column_values import EncryptedColumnError
from .base import encrypted_fields
from .hooks import around

_STRING = re.compile(r"'[^']*'|%\(\w+\)s|%s")
_NAME = re.compile(r"""(?:(\w+)["`]?\.["`]?)?(\w+)""")
_FROM = re.compile(r"\bfrom\b", re.IGNORECASE)


def _check(sql: str, model: Any, tables: Iterable[str]) -> None:
    """Rejects SQL that names an encrypted column of the tables, unless it is qualified with another model's table."""
    if model is None:
        return

    models = {other._meta.db_table.lower(): other for other in model._meta.apps.get_models()}
    used = {table.lower() for table in tables} | {m._meta.db_table.lower() for m in (model, *model._meta.all_parents)}
    for qualifier, name in _NAME.findall(_STRING.sub(" ", sql).lower()):
        candidates = {qualifier} if qualifier in models else used & models.keys()
        for field in (field for table in candidates for field in encrypted_fields(models[table])):
            if field.column.lower() == name:
                raise EncryptedColumnError(
                    f"handwritten SQL cannot use the encrypted field {field}",
                    hint="use filter(); if the SQL means another table's column, qualify it with that table's name",
                )


def _check_fragment(sql: str, query: Any) -> None:
    _check(sql, query.model, [*query.table_map, *query.extra_tables])


@around(RawSQL, "as_sql")
def _raw_sql(original: Any, node: Any, compiler: Any, connection: Any) -> Any:
    _check_fragment(node.sql, compiler.query)
    return original(node, compiler, connection)


@around(ExtraWhere, "as_sql")
def _extra_where(original: Any, node: Any, compiler: Any = None, connection: Any = None) -> Any:
    if compiler is not None:
        _check_fragment(" ".join(node.sqls), compiler.query)
    return original(node, compiler, connection)


@around(RawModelIterable, "__iter__")
def _raw(original: Any, iterable: Any) -> Any:
    queryset = iterable.queryset
    _, *rest = _FROM.split(str(queryset.raw_query), maxsplit=1)
    _check("".join(rest), queryset.model, ())
    return original(iterable)
