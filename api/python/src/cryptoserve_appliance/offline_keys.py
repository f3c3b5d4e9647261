"""Predicts the row key that an application reads after an SQL script has written it.

The prediction starts from the literal in the script and the column's SQL type, so it covers decorators and variants.
"""

from __future__ import annotations

import contextlib
import datetime
import decimal
import re
import uuid
from typing import Any

import sqlalchemy

from .row_models import UNKNOWN
from .statements import is_sql

_NUMERIC_OID = 1700  # SQLAlchemy's PostgreSQL dialects need the driver's type code to convert a number
_EXACT = decimal.Context(prec=decimal.MAX_PREC, rounding=decimal.ROUND_HALF_UP)


def _in_sqlite(declared: str, literal: str) -> Any:
    import sqlite3  # an optional part of Python

    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        db.execute(f"CREATE TABLE t (k {declared})")
        db.execute(f"INSERT INTO t VALUES ({literal})")
        return db.execute("SELECT k FROM t").fetchone()[0]


def _in_postgresql(declared: str, literal: str) -> Any:
    kind = re.fullmatch(r"([A-Z]+)(?:\((\d+)(?:, (\d+))?\))?", declared)
    value = re.fullmatch(r"N?'((?:[^']|'')*)'(?:::\w+)?|([-+.\deE]+)", literal.strip())
    if not kind or not value:
        return UNKNOWN
    name, size, scale = kind[1], int(kind[2] or 0), int(kind[3] or 0)
    text = value[2] or value[1].replace("''", "'")
    if name in ("TEXT", "CITEXT", "VARCHAR"):
        return text[: size or None]  # only spaces can be cut off; other text fails the statement
    if name in ("CHAR", "NCHAR") and size:
        return text[:size].ljust(size)
    if name in ("SMALLINT", "INTEGER", "BIGINT"):
        return int(_EXACT.to_integral_value(decimal.Decimal(text)))
    if name in ("NUMERIC", "DECIMAL"):
        number = decimal.Decimal(format(decimal.Decimal(text), "f"))
        return _EXACT.plus(_EXACT.quantize(number, decimal.Decimal(1).scaleb(-scale)) if size else number)
    if name == "UUID":
        return uuid.UUID(text)
    return datetime.date.fromisoformat(text) if name == "DATE" else UNKNOWN


def _predict(kind: Any, key: Any, dialect: Any) -> Any:
    literal = str(sqlalchemy.literal(key, kind).compile(dialect=dialect, compile_kwargs={"literal_binds": True}))
    literal = literal.replace("\t", "    ")  # as Alembic does with the whole script
    declared = "TEXT" if isinstance(kind, sqlalchemy.Enum) else kind.compile(dialect).partition(" COLLATE ")[0]
    stored = (_in_sqlite if dialect.name == "sqlite" else _in_postgresql)(declared, literal)
    convert = kind.dialect_impl(dialect).result_processor(dialect, _NUMERIC_OID)
    return convert(stored) if convert and stored is not UNKNOWN else stored


def returned(column: Any, key: Any, dialect: Any) -> Any:
    """Returns a key as its column will return it, or UNKNOWN."""
    if key is None or is_sql(key) or column.type._has_column_expression:
        return UNKNOWN
    try:
        found = _predict(column.type, key, dialect)
    except Exception:  # the conversions include the application's own
        return UNKNOWN
    if isinstance(found, decimal.Decimal) and dialect.name == "postgresql" and found != found.to_integral_value():
        if column is column.table._autoincrement_column:  # older versions create it as SERIAL
            return UNKNOWN
    # Other databases keep the same keys as PostgreSQL, but may change the rest differently.
    return found if dialect.name in ("postgresql", "sqlite") or str(found) == str(key) else UNKNOWN
