"""Checks the row-bound values that are written to a model's table through another definition of it.

Migrations declare or reflect their own tables, whose schema may predate the model. The rows therefore cannot be read
back or re-encrypted through the model, and only the keys in the statement are compared.
"""

from __future__ import annotations

import datetime
import decimal
import uuid
import warnings
from typing import Any, List, Set

import sqlalchemy

from . import row_models, sql_guard
from .key_spellings import respellings, uuid_spellings
from .offline_keys import returned
from .row_binding import Fresh, Place, RowBinding
from .statements import Values, assigned_by, parts_of, pinned_by, table_of

_KEY_TYPES = str, int, uuid.UUID, decimal.Decimal, datetime.date
_table_names: Set[str] = set()  # of the places that values have, so that other writes are not inspected


def _is_plain(column: Any) -> bool:
    """Whether a key is the same in Python and in SQL, apart from its spelling."""
    return not isinstance(column.type, (sqlalchemy.TypeDecorator, sqlalchemy.Enum, sqlalchemy.types.UserDefinedType))


def note_place(stored: Fresh, mapper: Any, binding: RowBinding) -> None:
    """Records in a new value which columns it belongs to."""
    column, key = mapper.columns.get(binding.column), mapper.columns.get(binding.row_key)
    if all(isinstance(c, sqlalchemy.Column) for c in (column, key)) and key.table is column.table and _is_plain(key):
        stored.place = Place(column.table.name, column.name, key.name, column.table.schema)
        _table_names.add(column.table.name)


def _is_same_key(first: object, second: object) -> bool:
    spellings = ({str(key).strip(), *respellings(key), *uuid_spellings(str(key))} for key in (first, second))
    return first == second or bool(set.intersection(*spellings))


def _is_misplaced(column: Any, values: Values, dialect: Any) -> bool:
    """Whether the known values of a row contradict the key for which a column's value was encrypted."""
    stored = values[column]
    if not isinstance(stored, Fresh) or not stored.place or stored.place[:2] != (column.table.name, column.name):
        return False
    key = next((c for c in column.table.c if c.name == stored.place.key), None)
    given = values.get(key)
    if key is None or type(given) not in _KEY_TYPES or not _is_plain(key):
        return False
    if isinstance(key.type, sqlalchemy.Numeric) and (fitted := returned(key, given, dialect)) is not row_models.UNKNOWN:
        given = fitted
    return not _is_same_key(given, stored.key)


def _report(statement: Any, column: Any, values: Values) -> None:
    """Rejects a plain INSERT. Otherwise it only warns, because the migration may be about to change the key."""
    stored = values[column]
    problem = f"a value written to {column.table.name}.{column.name} was encrypted for another row key"
    hint = "encrypt it for the key that the database stores, or pass str(value) if the key changes later"
    others = [value for c, value in values.items() if c is not None and c.name != stored.place.key]
    future_key = any(type(value) in _KEY_TYPES and _is_same_key(value, stored.key) for value in others)
    inserts = statement.is_insert and not sql_guard.upserts_of(statement)
    if inserts and not future_key and column.table.schema == stored.place.schema:
        raise sql_guard.EncryptedColumnError(problem, hint=hint)
    warnings.warn(f"{problem}; {hint}", RuntimeWarning, stacklevel=2)


def check(statement: Any, parameters: List[Any], dialect: Any) -> None:
    """Reports the values that an INSERT or UPDATE of an unmapped table gives another row's key."""
    table = table_of(statement)
    if getattr(table, "name", None) not in _table_names or row_models.watches_of(table):
        return
    roots = [statement, *(value for group in sql_guard.assignments_of(statement) for _, value in group)]
    if any(vars(part).get("callable") for root in roots for part in parts_of(root)):  # it must run only once
        return
    for row in (row for row in parameters if hasattr(row, "keys")):
        pinned = pinned_by(statement, row) if statement.is_update else {}
        for assigned in assigned_by(statement, row):
            for column in assigned:
                if column is not None and _is_misplaced(column, {**pinned, **assigned}, dialect):
                    _report(statement, column, assigned)
