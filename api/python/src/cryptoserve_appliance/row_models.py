"""Finds the row-bound columns that a write to a table can affect, and reads their rows as the database stores them."""

from __future__ import annotations

import inspect
import threading
import weakref
from typing import Any, Dict, Iterable, List, NamedTuple, Optional, Sequence, Set, Tuple

import sqlalchemy
from sqlalchemy import exc, orm
from sqlalchemy.ext.hybrid import hybrid_property

from .row_binding import RowBinding
from .sql_guard import encrypted_type

UNKNOWN = object()  # a value that cannot be computed outside the application or the database
_WATCHES = "_row_bound_columns"  # table attribute: a Watch for each ciphertext column
_OPAQUE = "_opaque_row_keys"  # mapper attribute: the names of row keys that the columns do not determine
_unseen: weakref.WeakSet[Any] = weakref.WeakSet()  # mappers
_lock = threading.RLock()


class _View:
    """Stands in for an ORM object, so that a row key that is a property can be computed from column values."""

    def __init__(self, mapper: Any, values: Dict[Any, Any]) -> None:
        self.__mapper = mapper
        properties = mapper._columntoproperty
        vars(self).update({properties[column].key: value for column, value in values.items() if column in properties})

    def __getattr__(self, name: str) -> Any:
        mapped = self.__mapper._props.get(name)
        if isinstance(mapped, orm.SynonymProperty) and not isinstance(mapped.descriptor, (property, hybrid_property)):
            return getattr(self, mapped.name)
        if mapped is not None:
            raise LookupError(name)
        member = inspect.getattr_static(self.__mapper.class_, name)
        return member.__get__(self, self.__mapper.class_) if hasattr(member, "__get__") else member


def key_columns(mapper: Any, binding: RowBinding) -> List[Any]:
    """Returns the columns that a row key can depend on."""
    key = mapper.columns.get(binding.row_key)
    if isinstance(key, sqlalchemy.Column):
        return list(mapper._props[binding.row_key].columns)
    plain = [c for c in mapper.columns if isinstance(c, sqlalchemy.Column) and not encrypted_type(c)]
    return plain if key is None else [key, *plain]


def row_key(mapper: Any, binding: RowBinding, values: Dict[Any, Any]) -> Any:
    """Returns the key of the row with the given column values, or UNKNOWN."""
    if binding.row_key in vars(mapper).get(_OPAQUE, ()):
        return UNKNOWN
    try:
        return getattr(_View(mapper, values), binding.row_key)
    except Exception:  # the application's property needs more than the columns, such as a relationship
        return UNKNOWN


def reload(state: Any, binding: RowBinding) -> Optional[Tuple[str, Any]]:
    """Returns the stored ciphertext and key of an ORM object, or None if they are unavailable or being replaced."""
    mapper, session = state.mapper, state.session
    if not state.persistent or binding.column in state.committed_state or session.get_bind(mapper).dialect.is_async:
        return None
    columns = key_columns(mapper, binding)
    query = sqlalchemy.select(mapper.columns[binding.column], *columns).select_from(mapper.persist_selectable)
    query = query.where(*(c == sqlalchemy.literal(v, c.type) for c, v in zip(mapper.primary_key, state.identity)))
    row = session.connection(bind_arguments={"mapper": mapper}).execute(query).first()
    return (row[0], row_key(mapper, binding, dict(zip(columns, row[1:])))) if row and row[0] else None


class Row(NamedTuple):
    """A stored row."""

    stored: Any  # the ciphertext, or None
    keys: List[Tuple[RowBinding, Any]]  # each attribute that reads the column, with the row's key
    values: Dict[Any, Any]  # by column
    extra: Sequence[Any] = ()  # the values of further expressions in the query

    def identity(self) -> Tuple[str, ...]:
        """Returns everything that decryption depends on."""
        return (self.stored, *(str(key) for _, key in self.keys))


class BoundColumn:
    """A Ciphertext column, and the encrypted attributes that read it."""

    def __init__(self, mapper: Any, column: Any) -> None:
        self.mapper, self.column = mapper, column
        self.primary = list(column.table.primary_key) or list(mapper.primary_key)
        self.attributes: List[Tuple[Any, RowBinding]] = []
        self.keys: Set[Any] = set()

    def row(self, values: Dict[Any, Any], extra: Sequence[Any] = ()) -> Row:
        """Returns the row with the given column values."""
        keys = [(binding, row_key(mapper, binding, values)) for mapper, binding in self.attributes]
        return Row(values.get(self.column), keys, values, extra)

    def select(self, execute: Any, *conditions: Any, lock: bool = False, extra: Iterable[Any] = ()) -> List[Row]:
        """Reads the rows that meet the conditions, with the values of any extra expressions."""
        columns = list({self.column, *self.primary, *self.keys})
        query = sqlalchemy.select(*columns, *extra).select_from(self.mapper.persist_selectable).where(*conditions)
        if lock:
            query = query.with_for_update(key_share=True, of=self.column)
        return [self.row(dict(zip(columns, values)), values[len(columns) :]) for values in execute(query)]


class Watch(NamedTuple):
    """The way in which a table affects a row-bound column."""

    bound: BoundColumn
    keys: Set[Any]  # the table's columns that the row key depends on
    joins: Tuple[Any, ...]  # conditions that lead from the table to the column's rows, if keys cascade


def _watch(bound: BoundColumn, table: Any, joins: Tuple[Any, ...] = ()) -> Watch:
    watches: Dict[Any, Watch] = vars(table).setdefault(_WATCHES, {})
    return watches.setdefault(bound.column, Watch(bound, set(), joins))


def _watch_key(bound: BoundColumn, key: Any, joins: Tuple[Any, ...]) -> None:
    watch = _watch(bound, key.table, joins)
    if key in watch.keys:
        return
    watch.keys.add(key)
    for reference in key.foreign_keys:
        try:
            if reference.onupdate and reference.column.table not in bound.mapper.tables:
                _watch_key(bound, reference.column, (*joins, key == reference.column))
        except exc.NoReferenceError:  # the application does not define the other table
            pass


def register(mapper: Any, binding: RowBinding) -> None:
    """Watches the tables of an encrypted attribute. It is idempotent."""
    column = mapper.columns.get(binding.column)
    if not isinstance(column, sqlalchemy.Column):
        return
    owner = [parent for parent in mapper.iterate_to_root() if column.table in parent.tables][-1]
    with _lock:
        bound = _watch(BoundColumn(owner, column), column.table).bound
        if (mapper, binding) in bound.attributes:
            return
        for key in key_columns(mapper, binding):
            if not isinstance(key, sqlalchemy.Column):
                bound.keys.add(key)
            elif key.table in bound.mapper.tables:
                bound.keys.add(key)
                _watch_key(bound, key, ())
        bound.attributes.append((mapper, binding))


def note_write(state: Any, binding: RowBinding, key: object) -> None:
    """Stops computing a row key from columns if that gives another result than the object's property."""
    mapper = state.mapper
    register(mapper, binding)  # the attribute may have been added to the class late
    if binding.row_key not in mapper.columns:
        values = {column: state.dict.get(name) for name, column in mapper.columns.items()}
        if str(row_key(mapper, binding, values)) != str(key):
            vars(mapper).setdefault(_OPAQUE, set()).add(binding.row_key)


def note_mapper(mapper: Any, _model: Any) -> None:
    """Queues a new mapper for inspection. Core statements can use its table before the ORM configures it."""
    with _lock:
        _unseen.add(mapper)


def attributes_of(mapper: Any) -> Dict[str, RowBinding]:
    """Returns the encrypted attributes of a mapped class, by name."""
    members = {name: member for base in reversed(mapper.class_.__mro__) for name, member in vars(base).items()}
    return {
        n: m.row_binding for n, m in members.items() if isinstance(m, hybrid_property) and hasattr(m, "row_binding")
    }


def watches_of(table: Any) -> List[Watch]:
    """Returns the row-bound columns that a write to the table can affect."""
    with _lock:
        for mapper in [mapper for mapper in _unseen if getattr(mapper, "_ready_for_configure", False)]:
            _unseen.discard(mapper)
            for binding in attributes_of(mapper).values():
                register(mapper, binding)
        return list(vars(table._deannotate()).get(_WATCHES, {}).values())
