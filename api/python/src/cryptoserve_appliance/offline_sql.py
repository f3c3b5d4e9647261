"""Maintains blind indexes and checks writes in the scripts of ``alembic upgrade --sql``, where no engine event fires.

The hook is on SQLAlchemy's statements, because an application can import Alembic after it has defined its models.
"""

from __future__ import annotations

import sys
from typing import Any

from sqlalchemy.sql import elements, expression

from . import blind_index, row_guard, sql_guard


def _compile(statement: Any, *args: Any, **kwargs: Any) -> Any:
    # Other callers compile a statement to print it, or supply its parameters later.
    if not sys._getframe(1).f_globals.get("__name__", "").startswith("alembic."):
        return elements.ClauseElement.compile(statement, *args, **kwargs)
    if not statement.is_delete and not sql_guard.is_batch_copy(statement.table):
        row_guard.check_unverified(statement)
        statement = blind_index.extend(statement, [])
    compiled = elements.ClauseElement.compile(statement, *args, **kwargs)
    sql_guard.check(compiled)
    return compiled


def install() -> None:
    """Hooks the compilation of INSERT, UPDATE and DELETE statements."""
    expression.UpdateBase.compile = _compile
