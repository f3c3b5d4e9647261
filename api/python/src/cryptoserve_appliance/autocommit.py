"""Gives a statement its own transaction under AUTOCOMMIT, so that it commits only after it has been verified."""

from __future__ import annotations

import functools
from typing import Any, Optional

from sqlalchemy.engine import Connection

_OPEN = "_statement_transaction"  # Connection attribute


def in_transaction(conn: Any) -> Optional[bool]:
    """Whether the database has an open transaction, or None if the driver does not report it."""
    driver: Any = getattr(conn.connection, "driver_connection", None)
    if hasattr(driver, "is_in_transaction"):  # asyncpg
        return bool(driver.is_in_transaction())
    if hasattr(getattr(driver, "info", None), "transaction_status"):  # psycopg
        return bool(driver.info.transaction_status)
    return getattr(driver, "in_transaction", None)


def begin(conn: Any, statement: Any) -> None:
    """Opens a transaction until the current statement returns, if the connection would commit it immediately."""
    if getattr(conn, "should_close_with_result", False):  # Engine.execute in version 1.4 releases the connection early
        return
    automatic = getattr(conn.connection, "autocommit", None) is True
    if conn.dialect.name == "sqlite":  # it cannot commit while returned rows are unread
        unread = statement._returning and not statement._return_defaults
        automatic = (automatic or conn.connection.isolation_level is None) and not unread
    if automatic and not conn.in_transaction() and conn.dispatch.begin:
        conn.exec_driver_sql("SELECT 1").close()  # fires the begin event, whose handler may open a transaction
    if automatic and in_transaction(conn) is False:
        # SQLite does not wait for a write lock in a transaction that has already read.
        conn.exec_driver_sql("BEGIN IMMEDIATE" if conn.dialect.name == "sqlite" else "BEGIN")
        setattr(conn, _OPEN, True)


def is_open(conn: Any) -> bool:
    """Whether the current statement has its own transaction."""
    return _OPEN in vars(conn)


def install() -> None:
    """Ends these transactions. This wraps a method, because no event fires for every way that a statement can fail."""
    original = Connection._execute_clauseelement

    @functools.wraps(original)
    def execute(conn: Any, *args: Any, **kwargs: Any) -> Any:
        if is_open(conn):
            return original(conn, *args, **kwargs)
        try:
            result = original(conn, *args, **kwargs)
            if is_open(conn) and in_transaction(conn):
                conn.exec_driver_sql("COMMIT")
            return result
        finally:
            if vars(conn).pop(_OPEN, False) and not conn.invalidated and in_transaction(conn):
                conn.exec_driver_sql("ROLLBACK")

    Connection._execute_clauseelement = execute
