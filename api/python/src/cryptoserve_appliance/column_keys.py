"""The primary key by which a rewrite pages and selects rows.

Keys go from the driver back to the driver unchanged, so the model's types cannot alter them. A key must be unique, and
the database must sort it as it compares it.
"""

from __future__ import annotations

from typing import Any, Dict, List, Optional, Sequence, Tuple

import sqlalchemy

from . import column_catalog
from .sql_guard import EncryptedColumnError

Key = Tuple[Any, ...]

OTHER_KEY_HINT = "pass a Table whose primary key is another unique column, such as an integer"
NO_LIMIT = 2**31 - 1  # an explicit LIMIT overrides MySQL's sql_select_limit
_SIMPLE_KEYS = 900  # per statement; older versions of SQLite allow 999 parameters
_COMPOSITE_PARTS = 200  # per statement; each is a condition for the planner to consider

# The types that sort as they compare. MySQL's ENUM and SET do not, and floats and BIT do not survive every driver.
# SQLite has one order for all values, whatever the declared type.
_POSTGRESQL_TYPES = frozenset(
    "int2 int4 int8 numeric bool text varchar bpchar citext name bytea uuid enum date time timestamp timestamptz "
    "inet cidr macaddr".split()
)
_MYSQL_TYPES = frozenset(
    "tinyint smallint mediumint int bigint decimal char varchar tinytext text mediumtext longtext binary varbinary "
    "tinyblob blob mediumblob longblob uuid date time datetime timestamp year inet4 inet6".split()
)


class Stored(sqlalchemy.types.UserDefinedType):  # type: ignore[misc]
    """The type of a value that is neither converted nor cast."""

    cache_ok = True

    def result_processor(self, dialect: Any, coltype: Any) -> Any:
        """Makes binary values hashable."""
        return lambda value: bytes(value) if isinstance(value, (memoryview, bytearray)) else value


class Keys:
    """The key columns of a table, which have the type Stored. A key's parts are in the order of ``columns``."""

    def __init__(self, columns: Sequence[Any], dialect: Any) -> None:
        self.columns, self._table, self._dialect = list(columns), columns[0].table, dialect
        self.order = self.columns  # for sorting; check replaces it with the order of the database's index
        self._conditions: Dict[int, Any] = {}  # for selecting composite keys, by their number

    def check(self, connection: Any, present: Any) -> None:
        """Rejects a key by which paging would miss one of the ``present`` rows."""
        positions = {}
        for column in self.columns:
            kind, position = column_catalog.key_part(connection, column)
            self._require_sortable(connection, column, kind)
            positions[column.name] = position or NO_LIMIT
        self.order = sorted(self.columns, key=lambda column: positions[column.name])

        any_row = sqlalchemy.select(sqlalchemy.literal_column("1")).select_from(self._table).limit(1)
        incomplete = sqlalchemy.or_(*(column.is_(None) for column in self.columns))
        if connection.execute(any_row.where(present, incomplete)).first():
            raise self.unusable("is NULL in some rows", "give those rows a key")

        # The rows decide, because constraints do not cover inheritance, and may have another collation.
        repeated = any_row.where(~incomplete).group_by(*self.order).having(sqlalchemy.func.count() > 1)
        if connection.execute(repeated).first():
            raise self.repeated()

    def _require_sortable(self, connection: Any, column: Any, kind: Optional[str]) -> None:
        if self._dialect.name == "sqlite":
            return

        mysql = column_catalog.is_mysql(self._dialect)
        if kind not in (_MYSQL_TYPES if mysql else _POSTGRESQL_TYPES):
            raise self.unusable(f"includes {column.name} of the type {kind}, which cannot be paged")
        if not mysql or not str(kind).endswith(("char", "text", "binary", "blob")):
            return

        # MySQL sorts by a prefix, which it measures in characters of up to four bytes or in collation weights.
        func = sqlalchemy.func
        size = func.greatest(4 * func.char_length(column), func.coalesce(func.length(func.weight_string(column)), 0))
        sizes = sqlalchemy.select(func.max(size), sqlalchemy.literal_column("@@max_sort_length")).limit(1)
        needed, limit = connection.execute(sizes).one()
        if (needed or 0) > limit:
            raise self.unusable("is longer than max_sort_length", f"set max_sort_length to at least {needed}")

    def unusable(self, problem: str, fix: Optional[str] = None) -> EncryptedColumnError:
        """Returns the error for a key by which a rewrite cannot reach every row."""
        names = ", ".join(column.name for column in self.columns)
        return EncryptedColumnError(
            f"the primary key ({names}) of {self._table.name} {problem}",
            hint=fix or OTHER_KEY_HINT,
        )

    def repeated(self) -> EncryptedColumnError:
        """Returns the error for a key that selects several rows."""
        return self.unusable("is not unique in the database")

    def after(self, key: Key, types: Optional[Sequence[Any]] = None) -> Any:
        """Returns the condition for the rows that sort after a key, whose parts are stored or have the given types."""
        parts = dict(zip((column.name for column in self.columns), self._bind(key, types)))
        values = [parts[column.name] for column in self.order]
        if len(values) > 1 and not column_catalog.is_mysql(self._dialect):
            return sqlalchemy.tuple_(*self.order) > sqlalchemy.tuple_(*values)

        # MySQL and MariaDB cannot seek to a tuple, whereas the others cannot seek to these alternatives.
        equal = [column == value for column, value in zip(self.order, values)]
        greater = [column > value for column, value in zip(self.order, values)]
        return sqlalchemy.or_(*(sqlalchemy.and_(*equal[:n], greater[n]) for n in range(len(values))))

    def equal(self, key: Key, types: Optional[Sequence[Any]] = None) -> Any:
        """Like after, but for the row that has the key."""
        return sqlalchemy.and_(*(column == value for column, value in zip(self.columns, self._bind(key, types))))

    def _bind(self, key: Key, types: Optional[Sequence[Any]]) -> List[Any]:
        return [sqlalchemy.literal(part, kind) for part, kind in zip(key, types or [Stored()] * len(key))]

    def look_up(self, connection: Any, select: Any, keys: Sequence[Key]) -> List[Any]:
        """Runs a SELECT for the rows that have the given stored keys."""
        select, width = select.limit(NO_LIMIT), len(self.columns)
        step = _SIMPLE_KEYS if width == 1 else _COMPOSITE_PARTS // width

        rows = []
        for start in range(0, len(keys), step):
            batch = keys[start : start + step]
            if width == 1:
                result = connection.execute(select.where(self.columns[0].in_([key[0] for key in batch])))
            else:
                parts = {f"key_{n}_{p}": part for n, key in enumerate(batch) for p, part in enumerate(key)}
                result = connection.execute(select.where(self._any_of(len(batch))), parts)
            rows += result.all()
        return rows

    def _any_of(self, count: int) -> Any:
        """Returns the condition for several composite keys. For a tuple with IN, SQLite would scan the table."""
        if count not in self._conditions:
            alternatives = []
            for n in range(count):
                parts = [column == sqlalchemy.bindparam(f"key_{n}_{p}") for p, column in enumerate(self.columns)]
                alternatives.append(sqlalchemy.and_(*parts))
            self._conditions[count] = sqlalchemy.or_(*alternatives)
        return self._conditions[count]
