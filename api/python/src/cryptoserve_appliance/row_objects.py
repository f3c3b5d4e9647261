"""Tracks the key under which an ORM object loaded or encrypted its row-bound value.

The value then stays readable after a key change without a query, and is distinct from a copy of another object's value.
"""

from __future__ import annotations

import copy
from typing import Any

from sqlalchemy import event

from . import row_models
from .row_binding import Fresh, RowBinding


def note_own(state: Any, binding: RowBinding, key: object) -> None:
    """Records that the object's current ciphertext belongs to it, under the given key."""
    state.info[__name__, binding.column, binding.row_key] = state.dict.get(binding.column), str(key)


def own_key(state: Any, binding: RowBinding) -> Any:
    """Returns the recorded key of the object's current ciphertext, or None."""
    stored, key = state.info.get((__name__, binding.column, binding.row_key), (None, None))
    return key if stored == state.dict.get(binding.column) else None


def _track(mapper: Any, binding: RowBinding) -> None:
    properties = mapper._columntoproperty
    names = {c: properties[c].key for c in row_models.key_columns(mapper, binding) if c in properties}

    def loaded(state: Any, _context: Any, attributes: Any = None) -> None:
        if state.dict.get(binding.column) and (attributes is None or binding.column in attributes):
            values = {column: state.dict[name] for column, name in names.items() if name in state.dict}
            key = row_models.row_key(mapper, binding, values)
            if key is not row_models.UNKNOWN:
                note_own(state, binding, key)

    def flushing(_mapper: Any, _connection: Any, state: Any) -> None:
        stored = state.dict.get(binding.column)
        key = binding.key_of(stored)
        if key is not None and (key == own_key(state, binding) or key == str(state.dict.get(binding.row_key))):
            state.dict[binding.column] = stored = copy.copy(stored)  # another object may hold the original
            stored.owned = True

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
