"""Opens transactions that see every row of a table, and rejects the tables and databases where that is not possible."""

from __future__ import annotations

import contextlib
import re
from typing import Any, Iterator

import sqlalchemy
from sqlalchemy import exc

from . import autocommit, column_catalog
from .sql_guard import EncryptedColumnError

_DIALECTS = ("sqlite", "postgresql", "mysql", "mariadb")
# These use the dialect of a supported database, but have other rules for visibility and locking.
_COMPATIBLE_PRODUCT = re.compile(r"cockroachdb|redshift|greenplum|-yb-|tidb|vitess|oceanbase", re.IGNORECASE)
_USE_BASE_TABLE = "map the column of the table that stores the rows"
_OBSTACLES = {  # the problem and the fix, by the result of column_catalog.obstacle
    column_catalog.VIEW: ("is a view or a virtual table, which can hide rows", _USE_BASE_TABLE),
    column_catalog.FOREIGN: ("is or includes a foreign table, whose server can hide rows", _USE_BASE_TABLE),
    column_catalog.ROW_SECURITY: (
        "has row-level security, which can hide rows from this role",
        "connect as a role with BYPASSRLS, or as the table's owner unless it has FORCE ROW LEVEL SECURITY",
    ),
    column_catalog.HISTORY: (
        "is system-versioned, so its history keeps the old values",
        "delete the history with ALTER TABLE ... DROP SYSTEM VERSIONING, and add versioning again afterward",
    ),
}


def require_supported(engine: Any) -> None:
    """Rejects anything but an Engine for a supported database."""
    if not isinstance(engine, sqlalchemy.engine.Engine):
        raise TypeError(
            f"a rewrap, backfill or count needs an Engine, not {type(engine).__name__}; "
            "with asyncio, use await connection.run_sync(lambda c: rewrap(c.engine, column))"
        )
    if engine.dialect.name not in _DIALECTS:
        raise unsupported(engine.dialect.name)


def unsupported(name: str) -> EncryptedColumnError:
    """Returns the error for a database in which rewrites are not known to be safe."""
    return EncryptedColumnError(
        f"columns cannot be rewritten or counted in the database {name}",
        hint="use SQLite, PostgreSQL, MySQL or MariaDB",
    )


def require_all_rows(connection: Any, column: Any) -> None:
    """Rejects a table that may hold values of the column which a SELECT does not return."""
    if connection.dialect.name != "sqlite":
        version = str(connection.exec_driver_sql("SELECT version()").scalar())
        if _COMPATIBLE_PRODUCT.search(version):
            raise unsupported(version)

    obstacle = column_catalog.obstacle(connection, column)
    if obstacle:
        problem, fix = _OBSTACLES[obstacle]
        raise EncryptedColumnError(f"{column.table.name} {problem}", hint=fix)


@contextlib.contextmanager
def transaction(engine: Any, write: bool = False) -> Iterator[Any]:
    """Opens a real transaction, even under AUTOCOMMIT. In it, row-level security causes an error."""
    with engine.begin() as connection:
        run, driver, name = connection.exec_driver_sql, connection.connection, connection.dialect.name
        mysql = column_catalog.is_mysql(connection.dialect)

        if mysql and not write:  # READ UNCOMMITTED has no snapshot, and SERIALIZABLE locks what it reads
            run("COMMIT")
            run("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")

        if name == "sqlite":
            explicit = write and not autocommit.in_transaction(connection)
        else:
            explicit = mysql or getattr(driver, "autocommit", None) is True
        if explicit:
            run("BEGIN IMMEDIATE" if name == "sqlite" else "BEGIN")

        try:
            if name == "postgresql":
                run("SET LOCAL row_security = off")
            yield connection
            if explicit:
                run("COMMIT")
        except BaseException:
            with contextlib.suppress(exc.SQLAlchemyError):  # the first error is the cause
                if explicit:
                    run("ROLLBACK")
            raise
