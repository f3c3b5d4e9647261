"""Maintains blind indexes and checks writes in the scripts of ``alembic upgrade --sql``, where no engine event fires.

A statement that neither the SDK nor the database can verify may be correct, so it causes a warning and not an error.

The hook is on SQLAlchemy's statements, because an application can import Alembic after it has defined its models.
"""

from __future__ import annotations

import contextlib
import sys
import warnings
from typing import Any, Callable, List, Tuple

import sqlalchemy
from sqlalchemy.orm import FromStatement
from sqlalchemy.sql import elements, expression, lambdas

from . import blind_index, fields, row_guard, sql_guard, unmapped_tables
from .errors import CryptoServeError
from .offline_rows import ScriptedWrite
from .statements import nested_writes

_WRITES = expression.Insert, expression.Update


def _warn(problem: object) -> None:
    warnings.warn(f"review the SQL script, or run the migration online: {problem}", RuntimeWarning, stacklevel=2)


def _assignments(statement: Any) -> List[Tuple[Any, Any]]:
    """Returns the column key and value of every assignment."""
    return [(getattr(key, "key", key), value) for group in sql_guard.assignments_of(statement) for key, value in group]


def _is_plaintext(value: Any) -> bool:
    """Whether an assigned value is a Python value other than None and a ciphertext."""
    literal = value.value if isinstance(value, elements.BindParameter) else value
    is_sql = isinstance(literal, elements.ClauseElement) or hasattr(literal, "__clause_element__")
    return not (literal is None or is_sql or fields.is_ciphertext(literal))


def _check(statement: Any, dialect: Any, undo: contextlib.ExitStack) -> None:
    unmapped_tables.check(statement, [{}], dialect)
    for write in row_guard.writes_of(statement, [{}]):
        if not ScriptedWrite(write, dialect, undo).protect():
            _warn(f"a statement could leave values in {write.name} bound to the wrong row key")
    for key, value in _assignments(statement):
        if isinstance(value, elements.BindParameter) and value.value != "" and _is_plaintext(value):
            sql_guard.check_value(statement.table.c.get(key), value)  # a literal that would be stored as plaintext
    for clause in sql_guard.upserts_of(statement):
        for key, value in sql_guard.upsert_values(clause).items():
            if _is_plaintext(value):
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
    if not caller.startswith("alembic."):
        return render(statement)
    if isinstance(statement, lambdas.StatementLambdaElement):
        statement = statement._resolved
    if isinstance(statement, FromStatement):
        statement = statement.element
    if isinstance(statement, _WRITES) and sql_guard.is_batch_copy(statement.table):
        return render(statement)
    writes = [write for write in (statement, *nested_writes(statement)) if isinstance(write, _WRITES)]
    with contextlib.ExitStack() as undo:
        for write in writes:
            _check(write, kwargs["dialect"], undo)
        compiled = _compile_indexed(statement, render) if statement in writes else render(statement)
    try:
        sql_guard.check(compiled)
    except sql_guard.EncryptedColumnError as error:  # the column may still hold plaintext, or a backfill may follow
        _warn(error)
    return compiled


def install() -> None:
    """Hooks the compilation of the statements that can write, including queries with a CTE."""
    for kind in expression.UpdateBase, expression.GenerativeSelect, lambdas.StatementLambdaElement, FromStatement:
        kind.compile = _compile
