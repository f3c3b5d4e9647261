"""Recognizes row-bound values that are written to a model's table through another definition of it.

Migrations declare or reflect their own tables, which may predate the model. Only a value that the model has just
encrypted shows that the model applies.
"""

from __future__ import annotations

from typing import Any, Dict, Iterator, List, Optional, Tuple

import sqlalchemy

from . import row_models, sql_guard
from .row_binding import Fresh
from .row_models import Watch
from .statements import Values, assigned_by, conflict_target, is_sql, pinned_by, table_of

Parameters = Dict[str, Any]


def _written(statement: Any, parameters: Parameters) -> Iterator[Values]:
    """Yields the values that each written row is known to have afterward."""
    groups, upserts = assigned_by(statement, parameters), sql_guard.upserts_of(statement)
    if statement.is_update:
        yield {**pinned_by(statement, parameters), **groups[0]}
        return
    for values in groups:  # a conflicting row shares only the conflict target with the proposed one
        yield {
            column: value
            for column, value in values.items()
            if column is not None
            if isinstance(value, Fresh) or all(column.name in conflict_target(upsert) for upsert in upserts)
        }


def _watch(column: Any, value: Fresh) -> Optional[Watch]:
    """Returns the model's view of a column, if its table declares everything that the model needs to read it."""
    names = {other.name for other in column.table.c}
    for table in sqlalchemy.inspect(value.model).tables:
        for watch in row_models.watches_of(table) if table.fullname == column.table.fullname else ():
            bound = watch.bound
            if bound.mapper.persist_selectable is table and bound.column.name == column.name:
                return watch if {c.name for c in (*bound.keys, *bound.primary)} <= names else None
    return None


def _parameters(watch: Watch, values: Values, stored: Fresh) -> Parameters:
    """Returns a value and the keys of its row for the model's table, without keys that its types might misread."""
    row: Parameters = {watch.bound.column.key: stored}
    keys = {key.name: key for key in (*watch.keys, *watch.bound.primary)}
    for column, value in values.items():
        key = keys.get(column.name)
        if key is None or is_sql(value):
            continue
        plain = {int: sqlalchemy.Integer, str: sqlalchemy.String}.get(type(value), ())
        decorated = isinstance(column.type, sqlalchemy.TypeDecorator)
        if isinstance(column.type, type(key.type)) or not decorated and isinstance(key.type, plain):
            row[key.key] = value
        elif not decorated and watch.keys == {key} and str(value) == str(stored.key):
            row[key.key] = stored.key
    return row


def rows_of(statement: Any, parameters: List[Parameters]) -> List[Tuple[Watch, List[Parameters]]]:
    """Returns the row-bound columns that a statement writes, each with the rows of an equivalent INSERT."""
    table = table_of(statement)
    found: Dict[Any, Tuple[Watch, List[Parameters]]] = {}
    for written in (values for row in parameters for values in _written(statement, row)):
        values = {column: value for column, value in written.items() if getattr(column, "table", None) is table}
        for column, value in values.items():
            if isinstance(value, Fresh) and value.model and (watch := _watch(column, value)):
                found.setdefault(watch.bound, (watch, []))[1].append(_parameters(watch, values, value))
    return list(found.values())
