"""Rejects a write that MySQL or MariaDB would truncate silently. Other databases reject it themselves."""

from __future__ import annotations

from typing import Any, Dict, Iterator, Tuple

from sqlalchemy import event
from sqlalchemy.engine import Engine

from . import blind_index, column_catalog, statements
from .column_batches import Pending
from .sql_guard import encrypted_type

_WIDTHS = "encrypted_column_widths"  # in Connection.info


def _guarded_parameters(compiled: Any) -> Dict[str, Any]:
    """Returns the encrypted or index column that each parameter of an INSERT or UPDATE is for."""
    table = statements.table_of(compiled.compile_state.statement)
    by_type = {id(column.type): column for column in table.columns if encrypted_type(column)}
    for source, index in blind_index.pairs_of(table):
        by_type[id(index.type)] = by_type[id(source.type.digest)] = index

    guarded = {}
    for parameter, name in compiled.bind_names.items():
        if id(parameter.type) in by_type:
            named = table.columns.get(name)  # columns can share a type
            guarded[name] = named if encrypted_type(named) else by_type[id(parameter.type)]
    return guarded


def _lengths(context: Any) -> Iterator[Tuple[Any, int]]:
    """Yields each guarded column with the length of a value that is written to it."""
    guarded = _guarded_parameters(context.compiled)
    for row in context.parameters if guarded else ():
        values = row if isinstance(row, dict) else dict(zip(context.compiled.positiontup, row))
        for name, column in guarded.items():
            value = values.get(name)
            stored = value.value if isinstance(value, Pending) else value
            if isinstance(stored, str):
                yield column, len(stored)


def _database_rejects(connection: Any, column: Any, sql: str) -> bool:
    if "IGNORE" in sql.upper().split()[:3]:
        return False

    mode = connection.exec_driver_sql("SELECT @@sql_mode").scalar()
    if "STRICT_ALL_TABLES" in mode:
        return True
    return "STRICT_TRANS_TABLES" in mode and column_catalog.rolls_back(connection, column)


def _before_cursor_execute(connection: Any, _cursor: Any, sql: str, _rows: Any, context: Any, _many: bool) -> None:
    writes = getattr(context, "isinsert", False) or getattr(context, "isupdate", False)
    if not (writes and column_catalog.is_mysql(connection.dialect) and hasattr(context, "parameters")):
        return

    widths = connection.info.setdefault(_WIDTHS, {})
    for column, length in _lengths(context):
        place = column_catalog.schema_of(connection, column.table), column.table.name, column.name
        if length <= widths.get(place, 0):
            continue

        widths[place] = column_catalog.width(connection, column) or float("inf")  # it may have been widened since
        if length > widths[place] and not _database_rejects(connection, column, sql):
            raise column_catalog.too_narrow(column, widths[place], length)


def install() -> None:
    """Enables the check for all engines. It must follow column_batches, which encrypts the values."""
    event.listen(Engine, "before_cursor_execute", _before_cursor_execute)
