"""Tracks the key under which an ORM object loaded or encrypted its row-bound value.

The value then stays readable after a key change without a query, and is distinct from a copy of another object's value.
"""

from __future__ import annotations

import copy
from typing import Any

from sqlalchemy import event, orm

from . import row_models
from .row_binding import Fresh, RowBinding
from .statements import compares_loosely


def note_own(state: Any, binding: RowBinding, key: object) -> None:
    """Records that the object's current ciphertext belongs to it, under the given key."""
    state.info[__name__, binding.column, binding.row_key] = state.dict.get(binding.column), str(key)


def own_key(state: Any, binding: RowBinding) -> Any:
    """Returns the recorded key of the object's current ciphertext, or None."""
    stored, key = state.info.get((__name__, binding.column, binding.row_key), (None, None))
    return key if stored == state.dict.get(binding.column) else None


def _selects_exactly(mapper: Any, dialect: Any) -> bool:
    """Whether a loaded primary key stops selecting its row once it is respelled. MySQL ignores case by default."""
    return dialect.name in ("postgresql", "sqlite") and not any(
        compares_loosely(c, dialect) for c in mapper.primary_key
    )


def _track(mapper: Any, binding: RowBinding) -> None:
    properties = mapper._columntoproperty
    names = {c: properties[c].key for c in row_models.key_columns(mapper, binding) if c in properties}
    loaded_key = __name__, binding.row_key  # in InstanceState.info: the row key as the database returned it

    def key_from(state: Any, attributes: Any) -> Any:
        values = {column: state.dict[name] for column, name in names.items() if name in attributes}
        return row_models.row_key(mapper, binding, values)

    def loaded(state: Any, context: Any, attributes: Any = None) -> None:
        present = state.dict.keys() if attributes is None else state.dict.keys() & attributes
        key = key_from(state, present)
        if isinstance(context, orm.QueryContext) and key is not row_models.UNKNOWN:  # merge also fires this event
            state.info[loaded_key] = str(key)
        if binding.column in present and state.dict[binding.column]:
            if attributes is not None:
                key = key_from(state, state.dict)
            if key is not row_models.UNKNOWN:
                note_own(state, binding, key)

    def flushing(_mapper: Any, connection: Any, state: Any) -> None:
        stored = state.dict.get(binding.column)
        key = binding.key_of(stored)
        if key is not None and (key == own_key(state, binding) or key == str(state.dict.get(binding.row_key))):
            state.dict[binding.column] = stored = copy.copy(stored)  # another object may hold the original
            stored.owned = True
            stored.key_loaded = key == state.info.get(loaded_key) and _selects_exactly(mapper, connection.dialect)

    def flushed(_mapper: Any, _connection: Any, state: Any) -> None:
        if isinstance(state.dict.get(binding.column), Fresh):
            state.dict[binding.column].owned = False

    for name in ("load", "refresh"):
        event.listen(mapper, name, loaded, raw=True)
    for name in ("insert", "update"):
        event.listen(mapper, f"before_{name}", flushing, raw=True)
        event.listen(mapper, f"after_{name}", flushed, raw=True)


def track(mapper: Any, _model: Any) -> None:
    """Tracks the objects of a configured mapper."""
    for binding in row_models.attributes_of(mapper).values():
        _track(mapper, binding)
