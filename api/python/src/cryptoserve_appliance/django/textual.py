"""Rejects handwritten SQL that names an encrypted column: in extra(), RawSQL and raw().

The SQL is not parsed, so this catches mistakes only. A cursor bypasses the ORM, and is not checked.
"""

from __future__ import annotations

import re
from typing import Any, Iterable, List

from django.db.models.expressions import RawSQL
from django.db.models.query import RawModelIterable, RawQuerySet
from django.db.models.sql.where import ExtraWhere

from ..column_values import EncryptedColumnError
from .base import encrypted_fields
from .hooks import around

_STRING = re.compile(r"'[^']*'|%\(\w+\)s|%s")
_NAME = re.compile(r"""(?:(\w+)["`]?\.["`]?)?(\w+)\b(?!\()""")  # a qualifier and a name, unless that is a function
_FROM = re.compile(r"\bfrom\b", re.IGNORECASE)
_STAR = re.compile(r"""(?:(\w+)["`]?\.)?(?<!\()\*""")  # with its qualifier, and not that of COUNT(*)
_WHOLE_ITEM = re.compile(r"""(?:\bselect|,)\s*(?:["`]?\w+["`]?\.)?["`]?(\w+)["`]?\s*(?=,|$)""", re.IGNORECASE)


def _tables_of(model: Any) -> List[str]:
    return [owner._meta.db_table.lower() for owner in (model, *model._meta.all_parents)]


def _check(sql: str, model: Any, tables: Iterable[str]) -> None:
    """Rejects SQL that names an encrypted column of the tables, unless it is qualified with another model's table."""
    if model is None:
        return

    models = {other._meta.db_table.lower(): other for other in model._meta.apps.get_models()}
    names = _NAME.findall(_STRING.sub(" ", sql).lower())

    used = {table.lower() for table in (*_tables_of(model), *tables)} | {name for _, name in names}
    for qualifier, name in names:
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
    _check_fragment(str(node.sql), compiler.query)
    return original(node, compiler, connection)


@around(ExtraWhere, "as_sql")
def _extra_where(original: Any, node: Any, compiler: Any = None, connection: Any = None) -> Any:
    if compiler is not None:
        _check_fragment(" ".join(map(str, node.sqls)), compiler.query)
    return original(node, compiler, connection)


@around(RawModelIterable, "__iter__")
def _raw(original: Any, iterable: Any) -> Any:
    """Allows only a column of the model that is selected under its own name, because Django converts just those."""
    queryset = iterable.queryset
    selected, *rest = _FROM.split(str(queryset.raw_query), maxsplit=1)

    own = {field.column.lower() for field in queryset.model._meta.concrete_fields}
    computed = _WHOLE_ITEM.sub(lambda item: "" if item[1].lower() in own else item[0], selected)

    _check(" ".join([computed, *rest]), queryset.model, ())
    return original(iterable)


@around(RawQuerySet, "resolve_model_init_order")
def _raw_columns(original: Any, queryset: Any) -> Any:
    """Rejects another table's encrypted column that a star has selected. Only the result has the column's name."""
    sql = _STRING.sub(" ", str(queryset.raw_query)).lower()
    own = _tables_of(queryset.model)
    aliases = [alias for table in own for alias in re.findall(rf"\b{re.escape(table)}\W?\s+(?:as\s+)?\W?(\w+)", sql)]
    if set(_STAR.findall(sql)) <= {*own, *aliases}:
        return original(queryset)

    other_tables = {name for _, name in _NAME.findall(sql)} - set(own)
    others = [model for model in queryset.model._meta.apps.get_models() if _tables_of(model)[0] in other_tables]
    columns = {column.lower() for column in queryset.query.get_columns()}
    for field in (field for model in others for field in encrypted_fields(model)):
        if field.column.lower() in columns:
            raise EncryptedColumnError(
                f"raw() cannot select the encrypted field {field} for another model",
                hint="qualify the * with the model's own table, and list any other columns",
            )
    return original(queryset)
