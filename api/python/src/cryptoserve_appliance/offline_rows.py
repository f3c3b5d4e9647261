"""Keeps row-bound values readable in the scripts of ``alembic upgrade --sql``, which cannot read rows back.

A statement that shows the keys of its rows is checked immediately. Otherwise it gets a condition with which the
database fails it if it would separate a value from its key. That needs no table lock, scan or transaction.
"""

from __future__ import annotations

import contextlib
import re
from typing import Any, List, Sequence

import sqlalchemy
from sqlalchemy.ext.compiler import compiles
from sqlalchemy.sql import elements, expression

from . import blind_index, fields, sql_guard
from .errors import CryptoServeError
from .offline_keys import returned
from .row_binding import Fresh
from .row_guard import Write
from .row_models import UNKNOWN
from .sql_guard import EncryptedColumnError
from .statements import Values, conflict_target, is_repeatable, is_sql, is_text, pinned_by

# No release accepted row keys of these types, so no working script depends on one that cannot be predicted.
_ROUNDING_TYPES = sqlalchemy.Numeric, sqlalchemy.Float, sqlalchemy.Date, sqlalchemy.DateTime, sqlalchemy.Time
_TEXT_TYPE = re.compile(r"(TEXT|VARCHAR)\b")
_ALTERED_IN_SCRIPTS = re.compile(r"[\t\\%]")  # depending on the version and the parameter style
_HINT = "give each value with its row's key as the database spells it, or run the migration online"


def _is_same(column: Any, value: Any) -> bool:
    return isinstance(value, elements.ColumnClause) and value._deannotate() is column._deannotate()


def _is_proposed(column: Any, value: Any) -> bool:
    return getattr(getattr(value, "table", None), "name", None) == "excluded" and bool(value.key == column.key)


def _changes_itself(column: Any) -> bool:
    return any(getattr(column, name, None) is not None for name in ("onupdate", "server_onupdate"))


class _Literal(elements.BindParameter):  # type: ignore[misc]
    """A value that is written into the script even where ``literal_binds`` has no effect, as in an upsert."""

    inherit_cache = False

    def __init__(self, value: Any, kind: Any = sqlalchemy.Text) -> None:
        super().__init__(None, value, kind, unique=True)


compiles(_Literal)(lambda literal, compiler, **_: compiler.render_literal_bindparam(literal))


class ScriptedWrite:
    """A Write in an SQL script. Its statement keeps the added conditions until ``undo`` is closed."""

    def __init__(self, write: Write, dialect: Any, undo: contextlib.ExitStack) -> None:
        self.write, self.bound, self.dialect, self.undo = write, write.bound, dialect, undo
        self.table = blind_index.written_table(write.statement)
        self.aliased = isinstance(self.table, expression.Alias)
        self.problem = f"this statement would leave a value in {write.name} bound to the wrong row key"

    def protect(self) -> bool:
        """Returns whether the statement can leave only readable rows. Raises if it is known to be wrong."""
        write, statement = self.write, self.write.statement
        # Version 1.4 joins an aliased class to its table, and updates every row.
        if self._retypes_key() or self.aliased and self.table._annotations and sqlalchemy.__version__.startswith("1."):
            return False
        if not statement.is_update:
            inserts = all([self._is_insert_verified(row) for row in write.inserted])
            upserts = [self._protect_upsert(*upsert, inserts) for upsert in zip(write.upserts, write.updated)]
            return inserts and all(upserts)
        assigned = self._changes(write.updated[0])
        if self._is_verified(pinned_by(statement, {}), assigned):
            return True
        conditions = self._guarded(statement._where_criteria, assigned)
        if conditions:
            self._override(statement, "_where_criteria", tuple(conditions))
        return bool(conditions)

    def _protect_upsert(self, clause: Any, values: Values, inserts_correct: bool) -> bool:
        names = conflict_target(clause)
        assigned, correct = self._changes(values), True
        for row in self.write.inserted or [{}]:
            known = {c: row.get(c, v) if _is_proposed(c, v) else v for c, v in assigned.items()}
            correct &= self._is_verified({key: row.get(key) for key in self.bound.keys if key.name in names}, known)
        if correct or not inserts_correct and is_sql(assigned.get(self.bound.column)):
            return correct
        where = getattr(clause, "update_whereclause", None)
        conditions = self._guarded([] if where is None else [where], assigned)
        if conditions:
            self._override(clause, "update_whereclause", sqlalchemy.and_(*conditions))
        return bool(conditions)

    def _override(self, clause: Any, name: str, value: Any) -> None:
        """Changes a clause in place, because a CTE of an enclosing statement can refer to it."""
        self.undo.callback(setattr, clause, name, getattr(clause, name))
        setattr(clause, name, value)

    def _changes(self, values: Values) -> Values:
        """Drops the assignments of a column to itself."""
        return {c: v for c, v in values.items() if c is not None and not _is_same(self.table.c.get(c.key, c), v)}

    def _retypes_key(self) -> bool:
        """Whether a key is a parameter that is converted by another decorator than its column's."""
        kinds = {key.key: type(key.type) for key in self.write.watch.keys}
        return any(
            not isinstance(value.type, kinds.get(getattr(name, "key", name), object))
            for assignments in sql_guard.assignments_of(self.write.statement)
            for name, value in assignments
            if isinstance(value, elements.BindParameter) and isinstance(value.type, sqlalchemy.TypeDecorator)
        )

    def _key(self) -> Any:
        """Returns the written table's column that alone determines the row key, or None."""
        plain = all(isinstance(m.columns.get(b.row_key), sqlalchemy.Column) for m, b in self.bound.attributes)
        return next(iter(self.write.watch.keys)) if plain and len(self.write.watch.keys) == 1 else None

    def _is_insert_verified(self, row: Values) -> bool:
        if self._is_verified({}, {self.bound.column: None, **row}):
            return True
        key = self._key()
        if key is not None and isinstance(key.type, _ROUNDING_TYPES) and isinstance(row.get(self.bound.column), Fresh):
            raise EncryptedColumnError(f"the row key of a value in {self.write.name} cannot be predicted", hint=_HINT)
        return False

    def _is_verified(self, before: Values, assigned: Values) -> bool:
        """Whether the known values of a row show that it is readable after an assignment. Raises if it is not."""
        write, bound = self.write, self.bound
        kept = {c: v for c, v in before.items() if c in bound.keys and c not in assigned and not _changes_itself(c)}
        if bound.column not in assigned:  # the key must not depend on an assigned column
            if not any(key in assigned or _changes_itself(key) for key in write.watch.keys):
                return True
            return not write.watch.joins and all(key is not UNKNOWN for _, key in bound.row(kept).keys)
        values = {**{c: v for c, v in kept.items() if not self._compares_loosely(c)}, **assigned}
        keys = {c: key for c in bound.keys if (key := returned(c, values.get(c), self.dialect)) is not UNKNOWN}
        row = bound.row({**keys, bound.column: values[bound.column]})
        if not isinstance(row.stored, str) or any(key is UNKNOWN for _, key in row.keys):
            return row.stored is None
        if not fields.is_ciphertext(row.stored):
            raise EncryptedColumnError(f"{write.name} takes only ciphertext", hint="set the attribute of an object")
        for (mapper, _), (binding, key) in zip(bound.attributes, row.keys):
            if binding.key_of(row.stored) in binding.other_keys(mapper, key):
                return True
        try:
            if write.is_readable(row):  # also true of a ready-made ciphertext that this process may not decrypt
                return isinstance(row.stored, Fresh) or all(str(key) == str(values[c]) for c, key in keys.items())
        except CryptoServeError:  # a script with ready-made ciphertext needs no node
            return False
        raise EncryptedColumnError(self.problem, hint=_HINT)

    def _differ(self, key: Any, expected: Any, new: Any) -> Any:
        """Returns the SQL condition that the new value of a key column is not spelled as expected."""
        sqlite = self.dialect.name == "sqlite"
        if not is_sql(new):
            new = sqlalchemy.null() if new is None else _Literal(new, key.type)
        elif is_text(new) and str(new).strip().upper() == "DEFAULT":
            return sqlalchemy.true()
        elif _TEXT_TYPE.match(key.type.compile(self.dialect)):  # an assignment converts any type to text
            new = sqlalchemy.cast(new, sqlalchemy.Text)
        values = [expected, new]
        if self._compares_loosely(key):
            values = [sqlalchemy.cast(value, sqlalchemy.Text).collate("BINARY" if sqlite else "C") for value in values]
        left, right = map(elements.Grouping, values)
        # SQLAlchemy's is_distinct_from does not render literals for SQLite.
        return elements.Grouping(left.bool_op("IS NOT" if sqlite else "IS DISTINCT FROM")(right))

    def _compares_loosely(self, column: Any) -> bool:
        """Whether different keys can be equal in a column, for example because it ignores case."""
        kind = column.type.dialect_impl(self.dialect)
        return bool(getattr(kind, "collation", None)) or "CITEXT" in type(column.type).__name__.upper()

    def _violation(self, key: Any, assigned: Values) -> List[Any]:
        """Returns the SQL conditions that together mean that an assignment leaves a row unreadable, if there are any.

        The new key comes last, so that a sequence advances twice only for a row that fails the statement.
        """
        column, joins, old = self.bound.column, self.write.watch.joins, self.table.c[key.key]
        new, value = assigned.get(key, old), assigned.get(column, column)
        if joins and self.write.statement.is_update and not self.aliased:  # the change cascades
            holders = sqlalchemy.exists().where(column.isnot(None), *joins).correlate(self.table)
            return [holders, self._differ(key, old, new)]
        if joins or key.table is not column.table:
            return []
        if column not in assigned:
            return [self.table.c[column.key].isnot(None), self._differ(key, old, new)]
        if is_sql(new) and not is_repeatable(new):
            return []
        if _is_proposed(column, value):
            return [value.isnot(None), self._differ(key, value.table.c[key.key], new)]
        if isinstance(value, Fresh) and not _ALTERED_IN_SCRIPTS.search(str(value.key)):
            if self._is_verified({}, {key: value.key, column: value}):
                return [self._differ(key, _Literal(value.key, key.type), new)]
        return []

    def _guarded(self, conditions: Sequence[Any], assigned: Values) -> List[Any]:
        """Returns conditions that select the same rows but fail on a violation, or none if SQL cannot detect it."""
        key = self._key()
        if key is None or _changes_itself(key) or self.dialect.name not in ("postgresql", "sqlite"):
            return []
        violation = self._violation(key, assigned)
        if not violation:
            return []
        # Neither database can raise an error from an expression, so provoke one that quotes the message. The message
        # depends on the row, or PostgreSQL would evaluate it while planning.
        row = sqlalchemy.func.coalesce(sqlalchemy.cast(self.table.c[key.key], sqlalchemy.Text), _Literal("NULL"))
        message = _Literal(f"{self.problem} (run the migration online), in row ").concat(row)
        if self.dialect.name == "sqlite":
            error = sqlalchemy.func.json_extract(_Literal("{}"), message)
        else:
            error = sqlalchemy.cast(message, sqlalchemy.Integer)
        # The conditions are repeated, because a database can evaluate the operands of AND in any order.
        selected = [elements.Grouping(sqlalchemy.and_(*conditions))] if conditions else []
        for condition in reversed(selected + violation):
            error = sqlalchemy.case((condition, error))
        return [*selected, error.is_(None)]
