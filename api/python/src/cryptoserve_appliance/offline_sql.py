"""Maintains blind indexes and checks writes in the scripts of ``alembic upgrade --sql``, where no engine event fires.

Without the rows, some statements cannot be verified. They may be correct, so they cause a warning and not an error.

The hook is on SQLAlchemy's statements, because an application can import Alembic after it has defined its models.
"""

from __future__ import annotations

import datetime
import decimal
import enum
import re
import sys
import warnings
from typing import Any, Callable, List, Tuple

import sqlalchemy
from sqlalchemy.sql import elements, expression, operators

from . import blind_index, fields, row_guard, sql_guard
from .errors import CryptoServeError
from .key_spellings import uuid_spellings
from .row_binding import Fresh
from .row_guard import Values, Write
from .row_models import UNKNOWN

_NUMBER = re.compile(r" *[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]{1,3})? *")


def _is_canonical(column: Any, key: Any) -> bool:
    """Whether a column of the declared type returns a key in the same spelling."""
    kind = column.type
    if isinstance(kind, sqlalchemy.TypeDecorator):
        return False
    if isinstance(kind, sqlalchemy.Enum):
        return isinstance(key, enum.Enum) if kind.enum_class else type(key) is str and key in kind.enums
    if isinstance(kind, sqlalchemy.String) and type(key) is str:
        padded = isinstance(kind, (sqlalchemy.CHAR, sqlalchemy.NCHAR)) and len(key) != kind.length
        return not padded and not key.endswith(" ")
    if isinstance(kind, sqlalchemy.Numeric) and isinstance(key, decimal.Decimal):
        if key.is_zero() and key.is_signed():
            return False
        return bool(kind.asdecimal and kind.scale is not None and key.as_tuple().exponent == -kind.scale)
    return isinstance(kind, {int: sqlalchemy.Integer, datetime.date: sqlalchemy.Date}.get(type(key), ()))


def _fitted(kind: Any, key: Any) -> Any:
    """Returns a key as it is rounded, padded or truncated to fit a PostgreSQL column of a declared type, or UNKNOWN."""
    # Only spaces can be cut off; other text fails the statement.
    if type(kind) in (sqlalchemy.String, sqlalchemy.VARCHAR, sqlalchemy.Unicode) and type(key) is str:
        return key[: kind.length]
    if type(kind) is sqlalchemy.CHAR and kind.length and type(key) is str:
        return key[: kind.length].ljust(kind.length)
    if type(key) not in (str, int, decimal.Decimal) or not _NUMBER.fullmatch(str(key)):
        return UNKNOWN
    if isinstance(kind, sqlalchemy.Integer):
        return int(decimal.Decimal(key))  # SQLAlchemy truncates the literal
    if type(kind) in (sqlalchemy.Numeric, sqlalchemy.NUMERIC, sqlalchemy.DECIMAL) and kind.asdecimal and kind.precision:
        if (scale := kind.scale or 0) >= 0:
            exact = decimal.Context(prec=decimal.MAX_PREC, rounding=decimal.ROUND_HALF_UP)
            return exact.plus(exact.quantize(decimal.Decimal(key), decimal.Decimal(1).scaleb(-scale)))
    return UNKNOWN


def _returned(column: Any, key: Any, dialect: str) -> Any:
    """Returns a key as its column will return it, or UNKNOWN. An empty dialect stands for any database."""
    if hasattr(column.type, "as_uuid") and not isinstance(column.type, sqlalchemy.TypeDecorator):
        canonical = next(iter(uuid_spellings(str(key))), UNKNOWN)
        return key if str(key) == canonical else canonical
    if isinstance(column.type, sqlalchemy.Integer) and isinstance(key, str) and re.fullmatch(r" *[+-]?[0-9]+ *", key):
        return int(key)
    if _is_canonical(column, key):
        return key
    has_variants = getattr(column.type, "_variant_mapping", None)
    return _fitted(column.type, key) if dialect == "postgresql" and not has_variants else UNKNOWN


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


def _is_correct(write: Write, before: Values, assigned: Values, dialect: str) -> bool:
    """Whether the values that are known of a row show that it is readable after an assignment. Raises if it is not."""
    bound, values = write.bound, {**before, **assigned}
    if bound.column not in assigned:  # the key must not depend on an assigned column
        kept = bound.row({column: value for column, value in before.items() if column not in assigned})
        return not write.rekeys or not write.watch.joins and all(key is not UNKNOWN for _, key in kept.keys)
    keys = {c: key for c in bound.keys if (key := _returned(c, values.get(c), dialect)) is not UNKNOWN}
    row = bound.row({**keys, bound.column: values[bound.column]})
    if not isinstance(row.stored, str) or any(key is UNKNOWN for _, key in row.keys):
        return row.stored is None
    for (mapper, _), (binding, key) in zip(bound.attributes, row.keys):
        if binding.key_of(row.stored) in binding.other_keys(mapper, key):
            return True
    try:
        if write.is_readable(row):  # also true of a ready-made ciphertext that this process may not decrypt
            return isinstance(row.stored, Fresh) or all(_returned(c, values.get(c), "") is not UNKNOWN for c in keys)
    except CryptoServeError:  # a script with ready-made ciphertext needs no node
        return False
    raise sql_guard.EncryptedColumnError(
        f"this statement would leave a value in {write.name} bound to the wrong row key",
        hint="give each value with its row's key as the database spells it, or run the migration online",
    )


def _is_proposed(column: Any, value: Any) -> bool:
    return getattr(getattr(value, "table", None), "name", None) == "excluded" and bool(value.key == column.key)


def _is_write_correct(write: Write, dialect: str) -> bool:
    keys = [key for key in write.bound.keys if not any(getattr(key, n, None) for n in ("onupdate", "server_onupdate"))]
    if write.statement.is_update:
        pinned = _pinned(write.statement._where_criteria)
        return _is_correct(write, {key: pinned[key] for key in keys if key in pinned}, write.updated[0], dialect)
    correct = True
    for row in write.inserted:
        correct &= _is_correct(write, {}, {write.bound.column: None, **row}, dialect)
        for clause, values in zip(write.upserts, write.updated):
            names = [getattr(c, "name", c) for c in getattr(clause, "inferred_target_elements", None) or ()]
            assigned = {c: row.get(c, v) if _is_proposed(c, v) else v for c, v in values.items() if c is not None}
            correct &= _is_correct(write, {key: row.get(key) for key in keys if key.name in names}, assigned, dialect)
    return correct


def _warn(problem: object) -> None:
    warnings.warn(f"review the SQL script, or run the migration online: {problem}", RuntimeWarning, stacklevel=2)


def _assignments(statement: Any) -> List[Tuple[Any, Any]]:
    """Returns the column key and value of every assignment."""
    return [(getattr(key, "key", key), value) for group in sql_guard.assignments_of(statement) for key, value in group]


def _check(statement: Any, dialect: str) -> None:
    for write in row_guard.writes_of(statement, [{}]):
        if not _is_write_correct(write, dialect):
            _warn(f"a statement could leave values in {write.name} bound to the wrong row key")
    for key, value in _assignments(statement):
        if isinstance(value, elements.BindParameter) and value.value and not fields.is_ciphertext(value.value):
            sql_guard.check_value(statement.table.c.get(key), value)  # a literal that would be stored as plaintext
    for clause in sql_guard.upserts_of(statement):
        for key, value in sql_guard.upsert_values(clause).items():
            literal = value.value if isinstance(value, elements.BindParameter) else value
            if isinstance(literal, str) and not fields.is_ciphertext(literal):
                sql_guard.check_upsert_key(statement.table, key)


def _compile_indexed(statement: Any, render: Callable[[Any], Any]) -> Any:
    """Compiles a write so that it sets the blind indexes, or as it is if the migration must maintain them."""
    try:
        extended = blind_index.extend(statement, [])
    except sql_guard.EncryptedColumnError as error:
        _warn(error)
        return render(statement)
    try:
        return render(extended)
    except (CryptoServeError, sqlalchemy.exc.CompileError):  # ready-made indexes need no permission to compute MACs
        keys = dict(_assignments(statement))
        if any(source.key in keys and index.key not in keys for source, index in blind_index.pairs_of(statement.table)):
            raise
    return render(statement)


def _compile(statement: Any, *args: Any, **kwargs: Any) -> Any:
    def render(final: Any) -> Any:
        return elements.ClauseElement.compile(final, *args, **kwargs)

    # Other callers compile a statement to print it, or supply its parameters later.
    caller = sys._getframe(1).f_globals.get("__name__", "")
    if not caller.startswith("alembic.") or sql_guard.is_batch_copy(statement.table):
        return render(statement)
    for write in (statement, *row_guard.nested_writes(statement)):
        if not write.is_delete:
            _check(write, getattr(kwargs.get("dialect"), "name", ""))
    compiled = render(statement) if statement.is_delete else _compile_indexed(statement, render)
    try:
        sql_guard.check(compiled)
    except sql_guard.EncryptedColumnError as error:  # the column may still hold plaintext, or a backfill may follow
        _warn(error)
    return compiled


def install() -> None:
    """Hooks the compilation of INSERT, UPDATE and DELETE statements."""
    expression.UpdateBase.compile = _compile
