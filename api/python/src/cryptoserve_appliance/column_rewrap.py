"""Rewrites the stored values of an encrypted column in place, while the application keeps running.

Rows are read in primary key order, and each chunk is committed separately. No lock is held while the node is called.
Each UPDATE requires the value that was read, so it never overwrites a concurrent write.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any, Callable, Dict, List, Optional, Sequence, Tuple, Union

import sqlalchemy
from sqlalchemy import exc

from . import blind_index, fields, row_models
from .columns import EncryptedString
from .errors import CryptoServeError, DecryptionError, KeyStateError
from .sql_guard import EncryptedColumnError

Key = Tuple[Any, ...]
Change = Union[Dict[str, str], CryptoServeError, None]  # a row's new values by column name, its error, or no change
Convert = Callable[[Sequence[Any]], List[Change]]


@dataclass(frozen=True)
class Progress:
    """The committed work of one call of ``rewrap`` or ``backfill``. Rows whose value is NULL are not counted."""

    total: int = 0  # rows to read, as counted at the start
    read: int = 0
    updated: int = 0
    conflicts: int = 0  # rows left alone because they changed after they were read
    failed: Tuple[Key, ...] = ()  # primary keys of the rows that could not be converted
    last_key: Optional[Key] = None  # pass it as ``after`` to resume


class RewrapError(EncryptedColumnError):
    """A rewrap or backfill was interrupted, or could not convert some rows. ``orig`` is the cause."""

    progress = Progress()


def _error(message: str, hint: str, progress: Progress, cause: Optional[Exception]) -> RewrapError:
    error = RewrapError(message, hint=hint)
    error.progress, error.orig, error.retryable = progress, cause, getattr(cause, "retryable", False)
    return error


def _table_column(attribute: Any) -> Any:
    """Returns the table column of a column or an ORM attribute."""
    columns = list(getattr(getattr(attribute, "expression", attribute), "base_columns", ()))
    if len(columns) != 1 or not isinstance(getattr(columns[0], "table", None), sqlalchemy.Table):
        raise EncryptedColumnError("the argument is not a column of a table", hint="pass a column such as User.email")
    return columns[0]._deannotate()


def _encrypted_string(column: Any) -> EncryptedString:
    if not isinstance(column.type, EncryptedString):
        raise EncryptedColumnError(f"the type of the column {column.name} is not EncryptedString")
    return column.type


def _row_bound(attribute: Any) -> Tuple[Any, List[Any], Callable[[Any], Any]]:
    """Returns the column of an encrypted_attribute, the columns of its key, and the function from a row to its key."""
    binding, mapper = attribute.row_binding, sqlalchemy.inspect(attribute.class_).mapper
    source = _table_column(getattr(attribute.class_, binding.column))
    extra = [c for c in row_models.key_columns(mapper, binding) if getattr(c, "table", None) is source.table]

    def key_of(row: Any) -> Any:
        key = row_models.row_key(mapper, binding, dict(zip(extra, row[1:])))
        if key is row_models.UNKNOWN:
            raise EncryptedColumnError(
                f"{binding.row_key} cannot be computed from the table {source.table.name}",
                hint="load the objects and assign the attribute again",
            )
        return key

    return source, extra, key_of


def _rebinding(engine: Any, attribute: Any) -> _Walk:
    source, extra, key_of = _row_bound(attribute)

    def convert(row: Any) -> Change:
        key = key_of(row)
        try:
            plaintext, outdated = attribute.row_binding.decrypt(attribute.class_, row[0], key)
            return {source.name: str(attribute.row_binding.encrypt(plaintext, key))} if outdated else None
        except (DecryptionError, KeyStateError, EncryptedColumnError) as error:
            return error

    return _Walk(engine, source, extra, lambda rows: [convert(row) for row in rows])


def rewrap(
    engine: Any,
    column: Any,
    *,
    after: Optional[Key] = None,
    chunk_size: int = 1000,
    progress: Optional[Callable[[Progress], object]] = None,
) -> Progress:
    """Re-encrypts a column under its context's active key version: ``rewrap(engine, User.email)``.

    The node returns no plaintext. ``progress`` is called after each committed chunk, and ``after`` resumes from its
    ``last_key``. Rows that cannot be rewrapped are left unchanged, and raise RewrapError after all others are done.
    """
    binding = getattr(column, "row_binding", None)
    if binding:  # an encrypted_attribute
        source, extra, key_of = _row_bound(column)
        context, fixed = binding.context, None
    else:
        source, extra = _table_column(column), []
        context, fixed = _encrypted_string(source).encoding()

    def convert(rows: Sequence[Any]) -> List[Change]:
        sealed = [(row[0], binding.of(key_of(row)) if binding else fixed) for row in rows if fields.is_sealed(row[0])]
        results = iter(fields.rewrap_all(context, sealed))
        ordered = [next(results) if fields.is_sealed(row[0]) else fields.not_encrypted() for row in rows]
        if binding:
            failed = [n for n, row in enumerate(rows) if fields.is_sealed(row[0]) and not isinstance(ordered[n], str)]
            keys = {n: binding.other_keys(column.class_, key_of(rows[n])) for n in failed}
            while failed := [n for n in failed if keys[n] and isinstance(ordered[n], DecryptionError)]:
                again = [(rows[n][0], binding.of(keys[n].pop(0))) for n in failed]
                for n, retried in zip(failed, fields.rewrap_all(context, again)):
                    ordered[n] = retried
        return [{source.name: result} if isinstance(result, str) else result for result in ordered]

    return _Walk(engine, source, extra, convert).run(after, chunk_size, progress)


def backfill(
    engine: Any,
    column: Any,
    *,
    after: Optional[Key] = None,
    chunk_size: int = 1000,
    progress: Optional[Callable[[Progress], object]] = None,
) -> Progress:
    """Brings existing rows in line with a column's definition. The arguments and errors are those of ``rewrap``.

    It fills in or corrects the blind index, encrypts plaintext unless the column is strict, and applies the binding if
    the column is migrating. For an encrypted_attribute, it binds the values that match a former key or spelling to
    their row's key. Rows that need none of these are not written.
    """
    if getattr(column, "row_binding", None):
        return _rebinding(engine, column).run(after, chunk_size, progress)
    source = _table_column(column)
    kind = _encrypted_string(source)
    extra = [index for indexed, index in blind_index.pairs_of(source.table) if indexed.key == source.key]

    def convert(rows: Sequence[Any]) -> List[Change]:
        plaintexts, outdated = kind.inspect([row[0] for row in rows])
        changes: List[Any] = [{} if isinstance(value, str) else value for value in plaintexts]

        def apply(job: Any, positions: Sequence[int], name: str, old: int) -> None:
            positions = [p for p in positions if isinstance(changes[p], dict)]
            for position, result in zip(positions, job[0](*job[1:], [plaintexts[p] for p in positions])):
                if not isinstance(result, str):
                    changes[position] = result
                elif result != rows[position][old]:
                    changes[position][name] = result

        apply((fields.encrypt_all, *kind.encoding()), outdated, source.name, 0)
        if kind.digest is not None:
            apply(kind.digest.job, range(len(rows)), extra[0].name, 1)
        return [change or None for change in changes]

    return _Walk(engine, source, extra, convert).run(after, chunk_size, progress)


class _Walk:
    """One pass over a table. ``convert`` receives rows of the stored value, the extra columns and the primary key."""

    def __init__(self, engine: Any, source: Any, extra: List[Any], convert: Convert) -> None:
        keys = list(source.table.primary_key.columns)
        if not keys:
            raise EncryptedColumnError(f"the table {source.table.name} has no primary key", hint="declare one")
        if not isinstance(engine, sqlalchemy.engine.Engine):
            raise TypeError(f"a rewrap or backfill needs an Engine to commit on, not {type(engine).__name__}")
        # An untyped view of the table exposes the stored text, and applies no onupdate values.
        types = {column.name: column.type for column in keys + extra} | {source.name: sqlalchemy.Text()}
        columns = [sqlalchemy.Column(name, _plain(kind)) for name, kind in types.items()]
        self._table = sqlalchemy.Table(source.table.name, sqlalchemy.MetaData(), *columns, schema=source.table.schema)
        self._engine, self._convert, self._name = engine, convert, f"{source.table.name}.{source.name}"
        self._source = self._table.c[source.name]
        self._keys = [self._table.c[column.name] for column in keys]
        self._extra = [self._table.c[column.name].label(None) for column in extra]
        # SQLite can store a key in another spelling than the one that its type returns, such as an uppercase UUID.
        raw = engine.dialect.name == "sqlite"
        self._stored_keys = [sqlalchemy.column(key.name) if raw else key for key in self._keys]
        self._extra += [key.label(None) for key in self._stored_keys]

    def _remaining(self, keys: List[Any], after: Optional[Key]) -> Any:
        present = self._source.isnot(None)
        if after is None:
            return present
        if len(keys) == 1:
            return present & (keys[0] > after[0])
        values = [sqlalchemy.literal(value, key.type) for key, value in zip(keys, after)]
        return present & (sqlalchemy.tuple_(*keys) > sqlalchemy.tuple_(*values))

    def _key(self, row: Any) -> Key:
        return tuple(row[-len(self._keys) :])

    def _stored_key(self, row: Any) -> Key:
        return tuple(row[-2 * len(self._keys) : -len(self._keys)])

    def _write(self, changes: List[Tuple[Any, Dict[str, str]]]) -> int:
        """Applies changes in one transaction, and returns the number of rows that still had the value that was read."""
        conditions = [c == sqlalchemy.bindparam(f"old_{n}_") for n, c in enumerate([self._source, *self._stored_keys])]
        update = self._table.update().where(*conditions)
        groups: Dict[Tuple[str, ...], List[Dict[str, Any]]] = {}
        for row, values in changes:
            old = {f"old_{n}_": value for n, value in enumerate([row[0], *self._stored_key(row)])}
            groups.setdefault(tuple(values), []).append({**values, **old})
        with self._engine.begin() as connection:
            parts: List[Any] = list(groups.values())
            if not connection.dialect.supports_sane_multi_rowcount:
                parts = [row for rows in parts for row in rows]
            return sum(connection.execute(update, part).rowcount for part in parts)

    def _chunk(self, rows: Sequence[Any], done: Progress) -> Tuple[Progress, Optional[Exception]]:
        converted = list(zip(rows, self._convert(rows)))
        changes = [(row, change) for row, change in converted if isinstance(change, dict)]
        errors: List[Tuple[Any, Exception]] = [(row, e) for row, e in converted if isinstance(e, CryptoServeError)]
        attempted = len(changes)
        try:
            updated = self._write(changes)
        except exc.IntegrityError:  # a duplicate in a unique index; find its row
            updated = 0
            for change in changes:
                try:
                    updated += self._write([change])
                except exc.IntegrityError:
                    errors.append((change[0], EncryptedColumnError("the row violates a constraint of the table")))
                    attempted -= 1
        done = replace(
            done,
            read=done.read + len(rows),
            updated=done.updated + updated,
            conflicts=done.conflicts + attempted - updated,
            failed=done.failed + tuple(self._key(row) for row, _ in errors),
            last_key=self._key(rows[-1]),
        )
        return done, errors[0][1] if errors else None

    def run(self, after: Optional[Key], size: int, report: Optional[Callable[[Progress], object]]) -> Progress:
        """Converts all rows after the given primary key."""
        if size < 1 or after is not None and len(after) != len(self._keys):
            raise ValueError("chunk_size must be positive, and after must have one value per primary key column")
        done, first_error = Progress(last_key=after), None
        select = sqlalchemy.select(self._source, *self._extra, *self._keys).order_by(*self._keys).limit(size)
        remaining = self._remaining(self._keys, after)
        count = sqlalchemy.select(sqlalchemy.func.count(self._source)).where(remaining)
        while True:
            cause: Exception
            try:
                with self._engine.connect() as connection:
                    if not done.read:
                        done = replace(done, total=connection.execute(count).scalar())
                    rows = connection.execute(select.where(remaining)).all()
                if not rows:
                    break
                done, error = self._chunk(rows, done)
                remaining = self._remaining(self._stored_keys, self._stored_key(rows[-1]))
            except CryptoServeError as failure:
                cause, reason = failure, str(failure)
            except exc.SQLAlchemyError as failure:
                # The parameters and the driver's message may quote values that were not encrypted yet.
                cause = EncryptedColumnError(f"the database raised {type(getattr(failure, 'orig', failure)).__name__}")
                reason = str(cause)
            else:
                first_error = first_error or error
                if report:
                    report(done)
                continue
            message = f"rewriting {self._name} was interrupted after {done.read} rows: {reason}"
            raise _error(message, "resume with after=error.progress.last_key", done, cause) from cause
        if done.failed:
            message = f"{len(done.failed)} of {done.read} rows of {self._name} could not be converted: {first_error}"
            raise _error(message, "all other rows are done; error.progress.failed has the keys", done, first_error)
        return done


def _plain(kind: Any) -> Any:
    return kind.impl if isinstance(kind, blind_index.BlindIndex) else kind
