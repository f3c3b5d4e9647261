"""Keeps row-bound values readable, whichever statement writes them or their row keys.

Only the database knows how it spells a key, so the written rows are read back in the same transaction. A value that is
bound to the key as it was typed, or to the row's previous key, is re-encrypted. Any other value that does not decrypt
fails the statement and its transaction.
"""

from __future__ import annotations

import contextlib
import functools
import uuid
from collections import Counter
from typing import Any, Dict, Iterator, List, Optional, Set, Tuple

import sqlalchemy
from sqlalchemy import event, orm
from sqlalchemy.engine import Engine
from sqlalchemy.sql import elements, expression, operators

from . import autocommit, blind_index, bulk_guard, fields, row_models, row_objects, sql_guard, unmapped_tables
from .errors import AuthorizationError, DecryptionError, KeyStateError
from .key_spellings import respellings
from .row_binding import Fresh
from .row_models import UNKNOWN, Row, Watch
from .sql_guard import EncryptedColumnError
from .statements import Values, assigned_by, conflict_target, is_repeatable, is_sql, nested_writes, parts_of, table_of

_WRITES = "row_bound_writes"  # execution option: the Write objects to verify after the statement
_FAILED = "_unreadable_rows"  # key in Connection.info: the transaction and savepoints of a rejected write
_CHUNK = 200  # rows per query, to stay within every database's parameter limit
_MAX_PARAMETERS = 999  # the lowest such limit, SQLite's before version 3.32
_VERSION_1 = sqlalchemy.__version__.startswith("1.")


def _chunks(items: List[Any]) -> Iterator[List[Any]]:
    return (items[start : start + _CHUNK] for start in range(0, len(items), _CHUNK))


def _is_verbatim(column: Any, key: Any) -> bool:
    """Whether a column returns a key unchanged. Text may not, if the real column has another type than the model's."""
    if type(key) is int:  # MySQL generates a key in place of 0
        return isinstance(column.type, sqlalchemy.Integer) and key != 0
    return type(key) is uuid.UUID and type(column.type).__name__.upper() == "UUID" and hasattr(column.type, "as_uuid")


def _lookup_columns(update: Any, parameters: Any) -> List[Tuple[Any, str]]:
    """Returns columns with their parameters' names, if an UPDATE selects by equality alone, as those of a flush do."""
    lookup = []
    for condition in update._where_criteria:
        for term in condition.clauses if getattr(condition, "operator", None) is operators.and_ else [condition]:
            if getattr(term, "operator", None) is not operators.eq:
                return []
            column, bind = term.left._deannotate(), term.right
            if getattr(column, "table", None) is not table_of(update) or not isinstance(bind, elements.BindParameter):
                return []
            if bind.key not in parameters or bind.type is not column.type:
                return []
            lookup.append((column, bind.key))
    return lookup


class Write:
    """The effect of one INSERT or UPDATE on one row-bound column."""

    def __init__(self, watch: Watch, statement: Any, parameters: List[Any]) -> None:
        self.watch, self.bound, self.statement, self.parameters = watch, watch.bound, statement, parameters
        self.name = f"{self.bound.column.table.name}.{self.bound.column.name}"
        self.upserts = sql_guard.upserts_of(statement)
        self.inserted: List[Values] = []
        self.updated: List[Values] = []
        for row in parameters:
            groups = assigned_by(statement, row)
            inserts = len(groups) - len(self.upserts) if statement.is_insert else 0
            self.inserted += filter(None, groups[:inserts])
            self.updated += groups[inserts:]
        generated = any(key.onupdate is not None or key.server_onupdate is not None for key in watch.keys)
        self.rekeys = any(generated or not watch.keys.isdisjoint(values) for values in self.updated)
        self.sources = [values.get(self.bound.column) for values in self.inserted + self.updated]
        self.written = {value: value for value in self.sources if isinstance(value, str)}  # keeps Fresh objects
        self.before: List[Row] = []
        self.overwritten: Set[str] = set()  # ciphertexts that the statement removes from their rows
        self.targets: List[Values] = list(self.inserted)  # the expected values of the affected rows
        self.rebound: List[Tuple[Row, str]] = []  # rows with their re-encrypted values, until those are written
        self.connection: Any = None
        self.options: Dict[str, Any] = {_WRITES: (), **({"autocommit": False} if _VERSION_1 else {})}

    def is_safe(self) -> bool:
        """Whether the rows are known to be readable without asking the database."""
        if self.rekeys or any(values.get(self.bound.column) is not None for values in self.updated):
            return False
        return all(
            isinstance(values[self.bound.column], Fresh)
            and all(_is_verbatim(key, values.get(key)) for key in self.bound.keys)
            and self.is_readable(self.bound.row(values))
            for values in self.inserted
            if values.get(self.bound.column) is not None
        )

    def _execute(self, statement: Any, parameters: Any = None) -> Any:
        connection = self.connection
        if getattr(connection, "should_close_with_result", False):  # Engine.execute in version 1.4
            connection = connection.connect()
        return connection.execute(statement.execution_options(**self.options), parameters or {})

    def _preview(self, query: Any, parameters: Any) -> Any:
        """Runs a query that is built from parts of the statement, and undoes the writes of any CTE among them."""
        if not nested_writes(query):
            return self._execute(query, parameters)
        self._execute(sqlalchemy.text("SAVEPOINT row_bound_preview"))
        try:
            return self._execute(query, parameters).all()
        finally:
            self._execute(sqlalchemy.text("ROLLBACK TO SAVEPOINT row_bound_preview"))
            self._execute(sqlalchemy.text("RELEASE SAVEPOINT row_bound_preview"))

    def _find(self, targets: List[Values]) -> Tuple[List[Row], bool]:
        """Looks up the target rows by key. Also returns whether as many rows were found as were targeted."""
        table = self.bound.column.table
        choices = [self.bound.primary, list(self.bound.keys)]
        for clause in self.upserts:
            names = conflict_target(clause)
            choices.insert(0, [column for column in table.c if column.name in names])
        for columns in filter(None, choices):
            if all(v.get(c) is not None and not is_sql(v[c]) for v in targets for c in columns):
                rows = []
                for part in _chunks(targets):
                    lists = [sqlalchemy.bindparam(None, [v[c] for v in part], c.type, expanding=True) for c in columns]
                    rows += self.bound.select(self._execute, *(c.in_(keys) for c, keys in zip(columns, lists)))
                return rows, len(rows) >= len(targets) and len(columns) == 1
        return [], False

    def prepare(self, connection: Any, options: Any) -> None:
        """Reads the rows that the statement is about to change, and the ciphertexts that it is about to copy."""
        self.connection = connection
        autocommit.begin(connection, self.statement)
        if "schema_translate_map" in options:
            self.options["schema_translate_map"] = options["schema_translate_map"]
        if self.statement.is_update:
            for parameters, values, rows in zip(self.parameters, self.updated, self._select_together()):
                self._prepare_update(parameters, values, rows)
            return
        if self.statement._select_names:
            if self.bound.column in self.inserted[0]:
                self._copies(self.statement.select, list(self.inserted[0]).index(self.bound.column), self.parameters[0])
        else:
            for source in filter(is_sql, self.sources):
                if isinstance(source, expression.ScalarSelect):
                    for parameters in self.parameters:
                        self._copies(source.element, 0, parameters)
        if self.rekeys:  # an upsert changes the key of a row that conflicts
            named = all(getattr(clause, "inferred_target_elements", None) for clause in self.upserts)
            plain = named and not self.statement._select_names and not self.watch.joins
            replaces = all(self.bound.column in values for values in self.updated)
            self.before = self._find(self.targets)[0] if plain or replaces else self.bound.select(self._execute)
            held = {row.stored for row in self.before if row.stored is not None}
            sources = [values[self.bound.column] for values in self.updated if self.bound.column in values]
            if replaces and all(not is_sql(s) or isinstance(vars(s).get("table"), expression.Alias) for s in sources):
                self.overwritten = held
            elif sources:  # a row may lose its value, so a copy must not be mistaken for that row afterwards
                self.before += self._holders(held)

    def _select_together(self) -> Iterator[Optional[List[Row]]]:
        """Yields the rows that an UPDATE selects for each parameter set, or None if the set needs its own query."""
        lookup = _lookup_columns(self.statement, self.parameters[0])
        aliased = isinstance(blind_index.written_table(self.statement), expression.Alias)
        computes_key = any(is_sql(self.updated[0].get(key)) for key in table_of(self.statement).primary_key)
        if len(self.parameters) == 1 or not lookup or aliased or computes_key:
            yield from [None] * len(self.parameters)
            return
        columns = [column for column, _ in lookup]
        keys = [[parameters.get(name) for _, name in lookup] for parameters in self.parameters]
        size = min(_CHUNK, _MAX_PARAMETERS // len(columns))
        for start in range(0, len(keys), size):
            yield from self._select_by(columns, keys[start : start + size])

    def _select_by(self, columns: List[Any], keys: List[List[Any]]) -> List[Optional[List[Row]]]:
        """Returns the rows that have each key, or None where only the database can tell which rows those are."""
        if len(columns) == 1:
            values = sqlalchemy.bindparam(None, [key[0] for key in keys], columns[0].type, expanding=True)
            condition = columns[0].in_(values)
        else:
            terms = ([c == sqlalchemy.literal(value, c.type) for c, value in zip(columns, key)] for key in keys)
            condition = sqlalchemy.or_(*(sqlalchemy.and_(*each) for each in terms))
        labels = [column.label(None) for column in columns]
        found: Dict[Tuple[str, ...], List[Row]] = {}
        for row in self.bound.select(self._execute, condition, *self.watch.joins, lock=self.rekeys, extra=labels):
            found.setdefault(tuple(map(str, row.extra)), []).append(row)
        spellings = [tuple(map(str, key)) for key in keys]
        if found.keys() - spellings:  # a row in another spelling could belong to any of the keys
            return [None] * len(keys)
        return [found.get(spelling) for spelling in spellings]

    def _prepare_update(self, parameters: Any, values: Values, rows: Optional[List[Row]]) -> None:
        table, target = table_of(self.statement), blind_index.written_table(self.statement)
        conditions, computed = self.statement._where_criteria, {}
        if isinstance(target, expression.Alias):
            keys = list(table.primary_key) or list(self.watch.keys)
            matches = sqlalchemy.select(*(target.c[key.key] for key in keys)).where(*conditions).correlate(None)
            conditions = [sqlalchemy.tuple_(*keys).in_(matches)]
        else:  # with their new keys, the rows can be found again without a table scan
            keys = [key for key in table.primary_key if is_repeatable(values.get(key))]
            computed = {key: sqlalchemy.type_coerce(values[key], key.type).label(None) for key in keys}
        if rows is None:
            preview = functools.partial(self._preview, parameters=parameters)
            rows = self.bound.select(preview, *conditions, *self.watch.joins, lock=self.rekeys, extra=computed.values())
        self.before += rows
        for row in rows:
            after = {**row.values, **values, **dict(zip(computed, row.extra))}
            for join in reversed(self.watch.joins):
                if join.right in after:
                    after[join.left] = after[join.right]
            self.targets.append(after)
        source = values.get(self.bound.column)
        if is_sql(source):
            query = sqlalchemy.select(source, target.c[self.bound.column.key]).where(*self.statement._where_criteria)
            self.overwritten.update(old for new, old in self._copies(query, 0, parameters) if new != old)
        elif self.bound.column in values:
            self.overwritten.update(row.stored for row in rows if row.stored != source)

    def _copies(self, query: Any, position: int, parameters: Any) -> List[Any]:
        rows = list(self._preview(query, parameters))
        for row in rows:
            if row[position] is not None:
                self.written.setdefault(row[position], row[position])
        return rows

    def _holders(self, values: Set[str]) -> List[Row]:
        """Scans the table for the rows that hold the given ciphertexts."""
        parts = _chunks(sorted(values))
        return [row for part in parts for row in self.bound.select(self._execute, self._text().in_(part))]

    def verify(self) -> None:
        """Reads the affected rows back, and re-encrypts or rejects the values that no longer match their keys."""
        if not self.targets:
            return
        previous = {row.stored: row for row in self.before if row.stored is not None and self.rekeys}
        previous = {stored: row for stored, row in previous.items() if stored not in self.overwritten}
        wanted = {*self.written, *previous}
        rows, complete = self._find(self.targets)
        missing = wanted - {row.stored for row in rows}
        if len(rows) < len(self.targets):  # a value that was found can be in a second row too
            missing = wanted
        elif not self.rekeys and (complete or self.statement.is_update):
            missing = set()
        rows += self._holders(missing)  # no key leads to these values
        unchanged = {row.identity() for row in self.before}
        if self.statement.is_update:
            self._check_altered([row for row in rows if row.stored not in wanted and row.identity() not in unchanged])
        changed = {row.identity(): row for row in rows if row.stored in wanted and row.identity() not in unchanged}
        found = {row.identity() for row in rows}
        copies = Counter(identity[0] for identity in unchanged) | Counter(identity[0] for identity in found)
        paired = self._paired()
        for row in changed.values():
            if copies[row.stored] > 1 and row.stored in previous:  # re-encryption would make a substituted value valid
                raise EncryptedColumnError(
                    f"a row key cannot change, because several rows hold the same ciphertext in {self.name}",
                    hint="roll back, and remove the copies first",
                )
            row = row._replace(stored=self.written.get(row.stored, row.stored))
            if copies[row.stored] == 1 and self._rebind(row, previous.get(row.stored), paired):
                continue
            if row.stored in self.written and not self.is_readable(row):
                raise EncryptedColumnError(
                    f"a value written to {self.name} cannot be decrypted with its row's key",
                    hint="roll back, and set the encrypted attribute instead of copying ciphertext",
                )
        if self.rebound:
            self._write_rebound()

    def _check_altered(self, rows: List[Row]) -> None:
        """Rejects an unreadable value that the database stored in place of the written one."""
        if not rows:
            return

        def primary_key(values: Values) -> Tuple[str, ...]:
            return tuple(str(values[column]) for column in self.bound.primary)

        # A lookup by a composite key also returns rows that the statement did not write.
        written = {primary_key(values) for values in self.targets if isinstance(values[self.bound.column], str)}
        for row in rows:
            if row.stored is not None and primary_key(row.values) in written and not self.is_readable(row):
                raise EncryptedColumnError(
                    f"the database changed a value written to {self.name}, so it cannot be decrypted",
                    hint="roll back, and check the table's triggers and the column's length",
                )

    def _paired(self) -> Set[Tuple[str, str]]:
        """Returns each written value with its row's key, as the statement spells it and as it was before."""
        rows = [self.bound.row({**dict.fromkeys(self.bound.keys), **values}) for values in self.targets]
        uses = Counter(row.stored for row in rows if isinstance(row.stored, str))
        if self.statement.is_update:
            rows += [row._replace(stored=after.stored) for row, after in zip(self.before, rows)]
        # If a value is given for several rows, the database may have skipped its own row and written another.
        rows = [row for row in rows if isinstance(row.stored, str) and uses[row.stored] == 1]
        return {(row.stored, str(key)) for row in rows for _, key in row.keys}

    def _text(self) -> Any:
        return sqlalchemy.type_coerce(self.bound.column, sqlalchemy.Text())

    def is_readable(self, row: Row) -> bool:
        """Whether a row decrypts. A copy that this application cannot decrypt in any row is assumed to be correct."""
        if any(key is UNKNOWN for _, key in row.keys):
            return True
        if isinstance(row.stored, Fresh):
            return any(binding.key_of(row.stored) == str(key) for binding, key in row.keys)
        if not fields.is_configured():
            return True
        for (mapper, _), (binding, key) in zip(self.bound.attributes, row.keys):
            try:
                binding.decrypt(mapper, row.stored, key)
            except DecryptionError:
                continue
            except (AuthorizationError, KeyStateError):
                pass
            return True
        return False

    def _rebind(self, row: Row, previous: Optional[Row], paired: Set[Tuple[str, str]]) -> bool:
        """Re-encrypts a row's value for its new key, unless it came from another row. Returns whether it did."""
        # The previous key comes first, so that a key change causes no failed decryption in the audit log.
        for position, (binding, key) in enumerate(row.keys):
            old = previous.keys[position][1] if previous else binding.key_of(row.stored)
            if old is None or old is UNKNOWN or key is UNKNOWN or str(old) == str(key):
                continue
            if not previous and self.is_readable(row):  # by another class that maps the column
                return False
            if previous or row.stored.owned or (row.stored, old) in paired or old in respellings(key):
                with contextlib.suppress(DecryptionError):
                    plaintext, _ = binding.decrypt(self.bound.attributes[position][0], row.stored, old)
                    self.rebound.append((row, binding.encrypt(plaintext, key)))
                    return True
        return False

    def _write_rebound(self) -> None:
        column = self.bound.column
        kept = {c: c for c in column.table.c if c.onupdate is not None and c is not column}
        update = column.table.update().values(kept).where(self._text() == sqlalchemy.bindparam("row_bound_old"))
        keys = {f"row_bound_key_{n}": key for n, key in enumerate(self.bound.primary)}
        by_key = update.where(*(key == sqlalchemy.bindparam(name) for name, key in keys.items()))
        changes = [{column.key: stored, "row_bound_old": str(row.stored)} for row, stored in self.rebound]
        targets = [row.values for row, _ in self.rebound]
        keyed = [change | {name: row[key] for name, key in keys.items()} for change, row in zip(changes, targets)]
        if self._execute(by_key, keyed).rowcount == len(changes):
            return
        # Some drivers do not count the rows, and SQLite can store a key in another spelling than its type returns.
        done = {row.stored for row in self._find(targets)[0]}
        for change in changes:
            if change[column.key] not in done and self._execute(update, change).rowcount != 1:
                raise EncryptedColumnError(
                    f"a value written to {self.name} could not be bound to its row's key",
                    hint="roll back, and spell the key as the database returns it",
                )


def _reject_attributes(statement: Any, parameters: List[Any]) -> None:
    """Rejects the parameters that name an encrypted attribute, if SQLAlchemy would ignore them."""
    table = table_of(statement)
    for mapper in {mapper for watch in row_models.watches_of(table) for mapper, _ in watch.bound.attributes}:
        for name in row_models.attributes_of(mapper):
            if name not in table.c and any(name in row.keys() for row in parameters if hasattr(row, "keys")):
                values = [value for group in sql_guard.assignments_of(statement) for _, value in group]
                parts = (part for root in (statement, *values) for part in parts_of(root))
                if not any(isinstance(part, elements.BindParameter) and part.key == name for part in parts):
                    raise bulk_guard.rejection(mapper, name)


def writes_of(statement: Any, parameters: List[Any]) -> List[Write]:
    """Returns the effects of an INSERT or UPDATE on row-bound columns."""
    table = table_of(statement)
    watches = row_models.watches_of(table)
    if not watches:
        return []
    named = [row if hasattr(row, "keys") else dict(zip(table.c.keys(), row)) for row in parameters]
    return [Write(watch, statement, named) for watch in watches]


def _before_execute(conn: Any, statement: Any, many: Any, one: Any, options: Any) -> Any:
    resolved = statement._resolved if getattr(statement, "_is_lambda_element", False) else statement
    inner = getattr(resolved, "element", resolved)  # as in select(...).from_statement(insert(...))
    if not isinstance(inner, (expression.Insert, expression.Update)) or _WRITES in resolved._execution_options:
        return statement, many, one
    _reject_attributes(inner, many or [one])
    unmapped_tables.check(inner, many or [one], conn.dialect)
    writes = [write for write in writes_of(inner, many or [one]) if not write.is_safe()]
    for write in writes:
        write.prepare(conn, {**resolved._execution_options, **options})
    return resolved.execution_options(**{_WRITES: writes}) if writes else statement, many, one


def _before_cursor_execute(conn: Any, _cursor: Any, _sql: str, _parameters: Any, context: Any, _many: bool) -> None:
    """Prepares the writes in CTEs. Only the compiled statement shows cheaply whether there are any."""
    compiled: Any = getattr(context, "compiled", None)
    if not any(cte.element.is_dml for cte in getattr(compiled, "ctes", None) or ()):
        return
    if hasattr(context, _WRITES) or context.execution_options.get(_WRITES) == () or not hasattr(context, "parameters"):
        return
    names = {*(compiled.column_keys or ()), *(bind.key for bind in compiled.bind_names if not bind._is_crud)}
    parameters = [{name: row[name] for name in names if name in row} for row in context.compiled_parameters]
    nested = [statement for statement in nested_writes(context.invoked_statement) if not statement.is_delete]
    writes = [write for statement in nested for write in writes_of(statement, parameters) if not write.is_safe()]
    for write in writes:
        write.prepare(conn, context.execution_options)
    setattr(context, _WRITES, writes)


def _failed(conn: Any) -> List[Any]:
    """Returns the current transaction and its savepoints that contain a rejected write."""
    scopes: List[Any] = [] if conn.invalidated else conn.info.get(_FAILED, [])
    return scopes if conn.get_transaction() in scopes else []


def _verify(conn: Any, context: Any) -> None:
    # The statement cache keeps the statement, so empty the list to release the rows and the connection.
    writes: Any = getattr(getattr(context, "invoked_statement", None), "_execution_options", {}).get(_WRITES) or []
    writes += getattr(context, _WRITES, ())
    try:
        while writes:
            writes.pop().verify()
    except BaseException:
        writes.clear()
        savepoints = [conn.get_nested_transaction()]
        while savepoints[-1] is not None:
            savepoints.append(savepoints[-1]._previous_nested)
        if conn.invalidated or autocommit.is_open(conn):
            raise
        if conn.get_transaction() is None:  # version 1.4 was about to autocommit
            conn.dialect.do_rollback(conn.connection)
        elif not _failed(conn):
            conn.info[_FAILED] = [conn.get_transaction(), *savepoints[:-1]]
        raise


def _after_cursor_execute(conn: Any, _cursor: Any, _sql: str, _parameters: Any, context: Any, _many: bool) -> None:
    if hasattr(context, "parameters"):  # otherwise, this was a query for a column default
        _verify(conn, context)


def _after_execute(conn: Any, _statement: Any, _rows: Any, _row: Any, _options: Any, result: Any) -> None:
    _verify(conn, getattr(result, "context", None))


def _commit(conn: Any, *_: Any) -> None:
    """Keeps an application that catches the error of a rejected write from committing that write."""
    if _failed(conn):
        conn.dialect.do_rollback(conn.connection)
        raise EncryptedColumnError(
            "the transaction was rolled back, because it wrote a row-bound value that cannot be read",
            hint="retry it without the rejected statement",
        )


def _rollback_savepoint(conn: Any, *_: Any) -> None:
    if conn.get_nested_transaction() in _failed(conn):
        del conn.info[_FAILED]


def install() -> None:
    """Enables the verification for all engines and models."""
    event.listen(orm.Mapper, "instrument_class", row_models.note_mapper)
    event.listen(orm.Mapper, "mapper_configured", row_objects.track)
    event.listen(Engine, "before_execute", _before_execute, retval=True)
    event.listen(Engine, "before_cursor_execute", _before_cursor_execute)
    if _VERSION_1:  # it autocommits before after_execute, while version 2 can use a cursor several times
        event.listen(Engine, "after_cursor_execute", _after_cursor_execute)
    else:
        event.listen(Engine, "after_execute", _after_execute)
    for name in ("commit", "prepare_twophase", "commit_twophase"):
        event.listen(Engine, name, _commit)
    event.listen(Engine, "rollback_savepoint", _rollback_savepoint)
    autocommit.install()
