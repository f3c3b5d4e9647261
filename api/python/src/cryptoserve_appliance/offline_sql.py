"""Maintains blind indexes and checks writes in the scripts of ``alembic upgrade --sql``, where no engine event fires.

The hook is on SQLAlchemy's statements, because an application can import Alembic after it has defined its models.
"""

from __future__ import annotations

import datetime
import decimal
import enum
import re
import sys
from typing import Any

import sqlalchemy
from sqlalchemy.sql import elements, expression, operators

from . import blind_index, row_guard, sql_guard
from .row_guard import Values, Write
from .row_models import UNKNOWN


def _is_canonical(column: Any, key: Any) -> bool:
    """Whether a column of the declared type returns a key in the same spelling."""
    kind = column.type
    if isinstance(kind, sqlalchemy.TypeDecorator):
        return False
    if hasattr(kind, "as_uuid"):
        return re.fullmatch("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", str(key)) is not None
    if isinstance(kind, sqlalchemy.Enum):
        return isinstance(key, enum.Enum) if kind.enum_class else type(key) is str and key in kind.enums
    if isinstance(kind, sqlalchemy.String) and type(key) is str:
        padded = isinstance(kind, (sqlalchemy.CHAR, sqlalchemy.NCHAR)) and len(key) != kind.length
        return not padded and not key.endswith(" ")
    if isinstance(kind, sqlalchemy.Numeric) and isinstance(key, decimal.Decimal):
        return bool(kind.asdecimal and kind.scale is not None and key.as_tuple().exponent == -kind.scale)
    return isinstance(kind, {int: sqlalchemy.Integer, datetime.date: sqlalchemy.Date}.get(type(key), ()))


def _pinned(conditions: Any) -> Values:
    """Returns the values that a WHERE clause requires of columns."""
    values: Values = {}
    for condition in conditions:
        operator = getattr(condition, "operator", None)
        if operator is operators.and_:
            values.update(_pinned(condition.clauses))
        elif operator is operators.eq and isinstance(condition.right, elements.BindParameter):
            values[condition.left._deannotate()] = condition.right.effective_value
    return values


def _is_correct(write: Write, before: Values, assigned: Values) -> bool:
    """Whether the values that are known of a row show that it is readable after an assignment."""
    bound, values = write.bound, {**before, **assigned}
    if bound.column not in assigned:  # the key must not depend on an assigned column
        kept = bound.row({column: value for column, value in before.items() if column not in assigned})
        return not write.rekeys or not write.watch.joins and all(key is not UNKNOWN for _, key in kept.keys)
    keys = {key: values[key] for key in bound.keys if _is_canonical(key, values.get(key))}
    row = bound.row({**keys, bound.column: values[bound.column]})
    known = isinstance(row.stored, str) and all(key is not UNKNOWN for _, key in row.keys)
    return row.stored is None or known and write.is_readable(row)


def _is_proposed(column: Any, value: Any) -> bool:
    return getattr(getattr(value, "table", None), "name", None) == "excluded" and bool(value.key == column.key)


def _is_write_correct(write: Write) -> bool:
    keys = [key for key in write.bound.keys if not any(getattr(key, n, None) for n in ("onupdate", "server_onupdate"))]
    if write.statement.is_update:
        pinned = _pinned(write.statement._where_criteria)
        return _is_correct(write, {key: pinned[key] for key in keys if key in pinned}, write.updated[0])
    for row in write.inserted:
        if not _is_correct(write, {}, {write.bound.column: None, **row}):
            return False
        for clause, values in zip(write.upserts, write.updated):
            names = [getattr(c, "name", c) for c in getattr(clause, "inferred_target_elements", None) or ()]
            assigned = {c: row.get(c, v) if _is_proposed(c, v) else v for c, v in values.items() if c is not None}
            if not _is_correct(write, {key: row.get(key) for key in keys if key.name in names}, assigned):
                return False
    return True


def _check(statement: Any) -> None:
    for write in row_guard.writes_of(statement, [{}]):
        if not _is_write_correct(write):
            raise sql_guard.EncryptedColumnError(
                f"this statement could leave values in {write.name} bound to the wrong row key",
                hint="give each value with its row's key as the database spells it, or run the migration online",
            )


def _compile(statement: Any, *args: Any, **kwargs: Any) -> Any:
    # Other callers compile a statement to print it, or supply its parameters later.
    if not sys._getframe(1).f_globals.get("__name__", "").startswith("alembic."):
        return elements.ClauseElement.compile(statement, *args, **kwargs)
    if not statement.is_delete and not sql_guard.is_batch_copy(statement.table):
        _check(statement)
        statement = blind_index.extend(statement, [])
    for nested in row_guard.nested_writes(statement):
        if not nested.is_delete:
            _check(nested)
    compiled = elements.ClauseElement.compile(statement, *args, **kwargs)
    sql_guard.check(compiled)
    return compiled


def install() -> None:
    """Hooks the compilation of INSERT, UPDATE and DELETE statements."""
    expression.UpdateBase.compile = _compile
