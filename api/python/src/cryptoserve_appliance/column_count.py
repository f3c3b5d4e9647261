"""Counts the stored values of an encrypted column by key version.

The count permits destroying a key, so it must not share a rewrite's blind spots. It uses no key, order or condition,
and nothing of the model but the names. One statement reads the whole table.
"""

from __future__ import annotations

import collections
from typing import Any, Dict, Iterator, Sequence

import sqlalchemy

from . import column_access, column_catalog, column_expiry, fields
from .sql_guard import encrypted_type

_PLAINTEXT, _UNKNOWN = "plaintext", "unknown"
_FETCH_SIZE = 1000  # rows in memory
_MYSQL_NO_LIMIT = "LIMIT 18446744073709551615"  # overrides sql_select_limit


def count_versions(engine: Any, column: Any) -> Dict[str, int]:
    """Counts a column's rows by the ID of their key version. It writes nothing.

    Like ``rewrap``, it first waits for message keys. It raises EncryptedColumnError if the key is rotated meanwhile,
    or if the key versions belong to another cluster or tenant. A column whose type names no context is read twice.

    Unencrypted values count as "plaintext", and ciphertexts that name no version as "unknown". NULL is not counted.
    It raises EncryptedColumnError if the database may hide rows, as with a view or row-level security.
    """
    binding = getattr(column, "row_binding", None)  # of an encrypted_attribute
    source = column_catalog.table_column(getattr(column.class_, binding.column) if binding else column)
    column_access.require_supported(engine)

    context = binding.context if binding else getattr(encrypted_type(source), "context", None)
    return column_expiry.count_settled(context, lambda: _count(engine, source))


def _count(engine: Any, source: Any) -> column_expiry.Tally:
    tally = column_expiry.Tally(collections.Counter(), {})
    with column_access.transaction(engine) as connection:
        column_access.require_all_rows(connection, source)
        for rows in _scan(connection, source):
            for stored in (_text(value) for value, in rows if value is not None):
                label = _version(stored)
                tally.counts[label] += 1
                if label not in tally.contexts and label not in (_PLAINTEXT, _UNKNOWN):
                    tally.contexts[label] = fields.context_of(stored)
    return tally


def _scan(connection: Any, source: Any) -> Iterator[Sequence[Any]]:
    """Yields all values of a column, in batches from a server-side cursor."""
    schema = column_catalog.schema_of(connection, source.table)
    table = sqlalchemy.table(source.table.name, sqlalchemy.column(source.name), schema=schema)
    query = str(sqlalchemy.select(table).compile(dialect=connection.dialect))
    run = connection.exec_driver_sql

    if connection.dialect.name == "postgresql":  # the drivers' own cursors do not work under AUTOCOMMIT
        run(f"DECLARE cryptoserve_count NO SCROLL CURSOR FOR {query}")
        while rows := run(f"FETCH {_FETCH_SIZE} FROM cryptoserve_count").all():
            yield rows
        return

    if column_catalog.is_mysql(connection.dialect):
        query = f"{query} {_MYSQL_NO_LIMIT}"
    yield from run(query, execution_options={"stream_results": True}).partitions(_FETCH_SIZE)


def _text(value: Any) -> str:
    """Returns the text of a value, which may be binary, or in SQLite a number."""
    return bytes(value).decode("latin-1") if isinstance(value, (bytes, bytearray, memoryview)) else str(value)


def _version(stored: str) -> str:
    """Returns the label of a value."""
    if not fields.looks_encrypted(stored):
        return _PLAINTEXT
    return fields.protection(stored).key_id or _UNKNOWN
