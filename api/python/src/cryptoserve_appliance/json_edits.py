"""Makes the ORM save an in-place edit of an encrypted JSON value, at any depth.

A loaded value consists of dicts and lists whose methods mark their attribute as modified, so a flush compares no
unchanged values. Whatever the application assigns or inserts is kept as it is, because the attribute is then modified
already. The flush that writes it replaces it by a tracked copy. Following the original instead would overwrite rows
whenever an application reuses one dict for several of them.
"""

from __future__ import annotations

import functools
from typing import Any, Callable, Dict, Iterable, List, Optional, Tuple

import sqlalchemy
from sqlalchemy import event, orm
from sqlalchemy.ext.mutable import Mutable

from . import column_values, sql_guard

_PICKLED = "cryptoserve.json"  # the key of the tracked values in an object's pickled state


class _Attribute:
    """The attribute that a value was loaded into. It keeps the object alive, because a session does not."""

    def __init__(self, row: object, key: str) -> None:
        self.row, self.key = row, key

    def is_same(self, other: _Attribute) -> bool:
        return self.row is other.row and self.key == other.key

    def mark_modified(self) -> None:
        loaded = sqlalchemy.inspect(self.row).dict
        if self.key not in loaded:
            return

        current = getattr(loaded[self.key], "attribute", self)
        was_reloaded = current is not None and current is not self and current.is_same(self)
        if not was_reloaded:
            orm.attributes.flag_modified(self.row, self.key)


class _Tracked:
    attribute: Optional[_Attribute] = None

    def __getstate__(self) -> None:
        """A copy belongs to no attribute."""


def _edit(method: Callable[..., Any], only_if_resized: bool = False) -> Any:
    """Returns a method of dict or list that also reports its call."""

    @functools.wraps(method)
    def edit(self: Any, *arguments: Any, **options: Any) -> Any:
        size = len(self)
        try:
            return method(self, *arguments, **options)
        finally:
            had_no_effect = only_if_resized and len(self) == size
            if self.attribute is not None and not had_no_effect:
                self.attribute.mark_modified()

    return edit


class TrackedDict(_Tracked, Dict[str, Any]):
    """A JSON object that reports its edits."""

    __delitem__ = _edit(dict.__delitem__)
    __ior__ = _edit(dict.__ior__)
    __setitem__ = _edit(dict.__setitem__)
    clear = _edit(dict.clear)
    pop = _edit(dict.pop, only_if_resized=True)
    popitem = _edit(dict.popitem)
    update = _edit(dict.update)

    def setdefault(self, key: str, default: Any = None) -> Any:
        """Returns a tracked member, which stays part of the value after a flush."""
        if key not in self:
            self[key] = default if self.attribute is None else _track(default, self.attribute)
        return self[key]


class TrackedList(_Tracked, List[Any]):
    """A JSON array that reports its edits."""

    __delitem__ = _edit(list.__delitem__)
    __iadd__ = _edit(list.__iadd__)
    __imul__ = _edit(list.__imul__)
    __setitem__ = _edit(list.__setitem__)
    append = _edit(list.append)
    clear = _edit(list.clear)
    extend = _edit(list.extend)
    insert = _edit(list.insert)
    pop = _edit(list.pop)
    remove = _edit(list.remove)
    reverse = _edit(list.reverse)
    sort = _edit(list.sort)


def _track(value: Any, attribute: _Attribute, adopt: bool = False) -> Any:
    """Returns a tracked value. It copies the containers that belong to something else, unless ``adopt`` is set."""
    if not isinstance(value, (dict, list)):
        return value

    owner = getattr(value, "attribute", None)
    is_own = isinstance(value, _Tracked) and (adopt or owner is not None and owner.is_same(attribute))
    if not is_own and not isinstance(value, Mutable):  # a MutableDict reports its own edits, but not its members'
        value = TrackedDict(value) if isinstance(value, dict) else TrackedList(value)
    if isinstance(value, _Tracked):
        value.attribute = attribute

    base: Any = dict if isinstance(value, dict) else list
    members: Iterable[Tuple[Any, Any]] = value.items() if base is dict else enumerate(value)
    for position, member in members:
        if isinstance(member, (dict, list)):
            base.__setitem__(value, position, _track(member, attribute, adopt))
    return value


def _holds_json(column: Any) -> bool:
    kinds = [column.type, *sql_guard.inner_types(column.type)]
    return any(getattr(kind, "codec", None) is column_values.JSON for kind in kinds)


def _watch(mapper: Any, _model: Any) -> None:
    keys = [attribute.key for attribute in mapper.column_attrs if _holds_json(attribute.columns[0])]
    if not keys:
        return

    def refreshed(state: Any, _context: Any, names: Optional[Iterable[str]] = None) -> None:
        for key in keys:
            if key in state.dict and (names is None or key in names):
                state.dict[key] = _track(state.dict[key], _Attribute(state.obj(), key))

    def flushed(_mapper: Any, _connection: Any, state: Any) -> None:
        refreshed(state, None)

    def attached(_session: Any, state: Any) -> None:
        if state.mapper is mapper:  # make_transient_to_detached declares the application's values to be stored
            refreshed(state, None, [key for key in state.unmodified if not isinstance(state.dict.get(key), _Tracked)])

    def pickled(state: Any, stored: Dict[str, Any]) -> None:
        stored[_PICKLED] = {key: state.dict.get(key) for key in keys}

    def unpickled(state: Any, stored: Dict[str, Any]) -> None:
        for key, value in stored.get(_PICKLED, {}).items():
            _track(value, _Attribute(state.obj(), key), adopt=True)

    listeners: Dict[str, Callable[..., None]] = {
        "load": refreshed,
        "refresh": refreshed,
        "after_insert": flushed,
        "after_update": flushed,
        "pickle": pickled,
        "unpickle": unpickled,
    }
    for name, listener in listeners.items():
        event.listen(mapper, name, listener, raw=True)
    event.listen(orm.Session, "detached_to_persistent", attached, raw=True)


def install() -> None:
    """Tracks the encrypted JSON attributes of all models."""
    event.listen(orm.Mapper, "mapper_configured", _watch)
