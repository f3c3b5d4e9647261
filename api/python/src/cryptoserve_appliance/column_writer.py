"""Replaces stored values without losing one, and without deadlocking with the application.

A transaction locks the rows that are free, writes those that still hold the bytes that were read, and reads them back.
It does not wait for a row that the application has locked.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from dataclasses import dataclass, field
from typing import Any, Dict, Iterator, List, NamedTuple, Sequence, Tuple

import sqlalchemy
from sqlalchemy import exc

from . import column_access, column_catalog
from .column_keys import Key, Keys
from .sql_guard import EncryptedColumnError

Values = Dict[str, Any]  # by column name

RETRY_DELAYS = (0.05, 0.1, 0.2, 0.4, 0.8, 1.6)  # seconds before each further attempt on locked rows
_POSTGRESQL_LOCK_ERRORS = ("55P03", "40P01", "40001")
_MYSQL_LOCK_ERRORS = (1020, 1205, 1213)


class Write(NamedTuple):
    """The new values of one row."""

    key: Key  # as stored
    old: Values
    new: Values


@dataclass
class Outcome:
    """What became of some writes. The others found that their row had changed."""

    updated: int = 0
    locked: List[Write] = field(default_factory=list)
    rejected: List[Write] = field(default_factory=list)  # by a constraint


def _is_lock_error(error: Any) -> bool:
    cause = error.orig
    state = getattr(cause, "sqlstate", None) or getattr(cause, "pgcode", None)
    code = getattr(cause, "errno", None) or next(iter(cause.args), None)
    return state in _POSTGRESQL_LOCK_ERRORS or code in _MYSQL_LOCK_ERRORS or code == "database is locked"


def _skips_locked(dialect: Any) -> bool:
    if not column_catalog.is_mysql(dialect):
        return True
    return bool(dialect.server_version_info >= ((10, 6) if dialect.is_mariadb else (8, 0, 1)))


def _must_wait(dialect: Any) -> bool:
    """Whether a transaction cannot avoid waiting for locks, so that it must not hold those of other rows."""
    return column_catalog.is_mysql(dialect) and not (dialect.is_mariadb and _skips_locked(dialect))


@contextlib.contextmanager
def _without_waiting(connection: Any) -> Iterator[None]:
    """Makes an update give up before the database would see a deadlock, if an index or a trigger needs another lock."""
    run = connection.exec_driver_sql
    with contextlib.ExitStack() as cleanup:
        if connection.dialect.name == "postgresql":
            run("SET LOCAL lock_timeout = '50ms'")
        elif column_catalog.is_mysql(connection.dialect):
            usual = int(run("SELECT @@innodb_lock_wait_timeout").scalar())
            cleanup.callback(run, f"SET innodb_lock_wait_timeout = {usual}")
            run(f"SET innodb_lock_wait_timeout = {0 if connection.dialect.is_mariadb else 1}")
        yield


class Writer:
    """Writes the given columns of a table, the first of which is the encrypted one. ``keys`` select a row."""

    def __init__(self, engine: Any, columns: Sequence[Any], keys: Keys) -> None:
        self._engine, self._keys = engine, keys
        self._source, self._table = columns[0], columns[0].table
        self._columns = {column.name: column for column in columns}

        with engine.connect() as connection:
            self.widths = {column.name: column_catalog.width(connection, column) for column in columns}
            self._referable = {column.name for column in columns if column_catalog.is_referable(connection, column)}
            self._rolls_back = column_catalog.rolls_back(connection, self._source)
            trigger = None if self._rolls_back else column_catalog.update_trigger(connection, self._source)

        if trigger:  # it would also change the value that is restored
            raise EncryptedColumnError(
                f"the trigger {trigger} may change {self._source}, and the table cannot roll back",
                hint="drop the trigger, or convert the table to InnoDB",
            )

    def check_widths(self, rows: Sequence[Values]) -> None:
        """Rejects values that their column cannot hold."""
        for name, width in self.widths.items():
            needed = max((len(row.get(name) or "") for row in rows), default=0)
            if width is not None and needed > width:
                raise column_catalog.too_narrow(self._columns[name], width, needed)

    def write(self, writes: List[Write]) -> Outcome:
        """Commits the writes, and retries those whose row is locked."""
        self.check_widths([write.new for write in writes])

        outcome = Outcome(locked=writes)
        for delay in (0, *RETRY_DELAYS):
            if not outcome.locked:
                break
            self._pause(delay)

            pending, outcome.locked = outcome.locked, []
            for part in [[write] for write in pending] if _must_wait(self._engine.dialect) else [pending]:
                self._attempt(part, outcome)
        return outcome

    def _pause(self, seconds: float) -> None:
        if self._engine.dialect.is_async:  # the lock's holder may run on the same event loop
            sqlalchemy.util.await_only(asyncio.sleep(seconds))
        else:
            time.sleep(seconds)

    def _attempt(self, writes: List[Write], outcome: Outcome) -> None:
        if not self._rolls_back:
            self._write_without_rollback(writes, outcome)
            return

        try:
            with column_access.transaction(self._engine, write=True) as connection:
                updated, locked = self._write_free_rows(connection, writes)
        except exc.IntegrityError:  # such as a duplicate in a unique index; find its row
            if len(writes) == 1:
                outcome.rejected += writes
            else:
                self._attempt(writes[: len(writes) // 2], outcome)
                self._attempt(writes[len(writes) // 2 :], outcome)
        except exc.DBAPIError as error:
            if not _is_lock_error(error):
                raise
            outcome.locked += writes
        else:
            outcome.updated += updated
            outcome.locked += locked

    def _write_free_rows(self, connection: Any, writes: List[Write]) -> Tuple[int, List[Write]]:
        free = self._lock(connection, writes)
        ready = [write for write in writes if self._is_unchanged(write, free)]
        skipped = [write for write in writes if write.key not in free]

        with _without_waiting(connection):
            self._update(connection, ready)
            if connection.dialect.name == "postgresql":  # runs the triggers that would follow the reading back
                connection.exec_driver_sql("SET CONSTRAINTS ALL IMMEDIATE")

        stored = self._read(connection, ready + skipped)
        for write in ready:
            self._verify(write, stored)
        return len(ready), [write for write in skipped if self._is_unchanged(write, stored)]

    def _write_without_rollback(self, writes: List[Write], outcome: Outcome) -> None:
        """Verifies each row and restores it if needed. Such tables have no row locks, so this locks the table."""
        with self._engine.begin() as connection:
            parts = [part for part in (column_catalog.schema_of(connection, self._table), self._table.name) if part]
            table = ".".join(map(connection.dialect.identifier_preparer.quote, parts))

            for write in writes:
                connection.exec_driver_sql(f"LOCK TABLES {table} WRITE")
                try:
                    outcome.updated += self._write_free_rows(connection, [write])[0]
                except exc.IntegrityError:
                    outcome.rejected.append(write)
                except EncryptedColumnError:
                    self._update(connection, [Write(write.key, self._read(connection, [write])[write.key], write.old)])
                    raise
                finally:
                    connection.exec_driver_sql("UNLOCK TABLES")

    def _is_unchanged(self, write: Write, rows: Dict[Key, Values]) -> bool:
        name = self._source.name
        return write.key in rows and rows[write.key][name] == write.old[name]

    def _lock(self, connection: Any, writes: List[Write]) -> Dict[Key, Values]:
        """Reads the rows that are free, with the lock that their update needs.

        In PostgreSQL, that is FOR NO KEY UPDATE, which admits foreign key checks, unless a unique column changes.
        """
        skip = self._rolls_back and _skips_locked(connection.dialect)
        weak = [write for write in writes if self._referable.isdisjoint(write.new)]
        strong = [write for write in writes if not self._referable.isdisjoint(write.new)]

        free = self._read(connection, weak, skip_locked=skip, key_share=True)
        return free | self._read(connection, strong, skip_locked=skip)

    def _read(self, connection: Any, writes: List[Write], **lock: bool) -> Dict[Key, Values]:
        select = sqlalchemy.select(*self._columns.values(), *(column.label(None) for column in self._keys.columns))
        if lock:
            select = select.with_for_update(**lock)

        found = self._keys.look_up(connection, select, [write.key for write in writes])
        rows = {row[len(self._columns) :]: dict(zip(self._columns, row)) for row in found}
        if len(rows) < len(found):  # a duplicate was inserted after the key was checked
            raise self._keys.repeated()
        return rows

    def _update(self, connection: Any, writes: List[Write]) -> None:
        keys = self._keys.columns
        names = [f"old_{n}_" for n in range(len(keys))]
        update = self._table.update().where(*(key == sqlalchemy.bindparam(n) for key, n in zip(keys, names)))

        groups: Dict[Tuple[Any, ...], List[Values]] = {}
        for write in writes:
            row = dict(zip(names, write.key), **write.new)
            old = write.old[self._source.name]
            if old is not None:
                row["old_value_"] = old
            groups.setdefault(tuple(row), []).append(row)

        for parameters, rows in groups.items():
            # This condition protects concurrent writes in a database that ignores FOR UPDATE.
            old = sqlalchemy.bindparam("old_value_") if "old_value_" in parameters else None
            connection.execute(update.where(self._source == old), rows)

    def _verify(self, write: Write, stored: Dict[Key, Values]) -> None:
        expected = {self._source.name: write.old[self._source.name], **write.new}
        for name, value in expected.items():
            if stored.get(write.key, {}).get(name) != value:
                raise EncryptedColumnError(
                    f"the column {self._columns[name]} did not keep a value as it was written, so the write was undone",
                    hint=f"it must hold {len(value or '')} Unicode characters without padding, as TEXT does, and have "
                    "no trigger that changes them",
                )
