"""Makes the ORM save an in-place edit of an encrypted JSON value, at any depth.

A loaded value consists of dicts and lists whose methods mark their attribute as modified, so a flush compares no
unchanged values. Whatever the application assigns or inserts is kept as it is, because the attribute is then modified
already. The flush that writes it replaces it by a tracked copy. Following the original instead would overwrite rows
whenever an application reuses one dict for several of them. json_snapshots rejects the edits that no method reports.
"""

from __future__ import annotations

import functools
from typing import Any, Callable, Dict, Iterable, List, Optional, Tuple

import sqlalchemy
from sqlalchemy import event, orm
from sqlalchemy.ext.mutable import Mutable

from . import column_values, json_snapshots, sql_guard
from .json_snapshots import Snapshot

_PICKLED = "cryptoserve.json"  # the key of the tracked values in an object's pickled state


class _Attribute:
    """The attribute that a value was loaded into. It keeps the object alive, because a session does not."""

    def __init__(self, row: object, key: str) -> None:
        self.row, self.key = row, key
        self.lists: Optional[json_snapshots.Lists] = None

    def is_same(self, other: _Attribute) -> bool:
        return self.row is other.row and self.key == other.key

    def mark_modified(self) -> None:
        loaded = sqlalchemy.inspect(self.row).dict
        if self.key not in loaded:
            return

        current = getattr(loaded[self.key], "attribute", self)
        was_reloaded = current is not None and current is not self and current.is_same(self)
        if not was_reloaded:
            self.lists = None  # the next flush writes them
            orm.attributes.flag_modified(self.row, self.key)


class _Tracked:
    attribute: Optional[_Attribute] = None
    original: Optional[Snapshot] = None  # the application's container that this one was copied from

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
            self[key] = default if self.attribute is None else _Tracker(self.attribute).track(default)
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


class _Tracker:
    """Tracks one attribute's value, and collects the snapshots that a commit compares.

    It copies the containers that belong to something else, unless ``adopt`` is set. With ``assigned``, the plain
    containers are the application's.
    """

    def __init__(self, attribute: _Attribute, adopt: bool = False, assigned: bool = False) -> None:
        self.attribute, self.adopt, self.assigned = attribute, adopt, assigned
        self.lists: List[Snapshot] = []
        self.new_originals: List[Snapshot] = []
        self.earlier_originals: List[Snapshot] = []

    def track(self, value: Any) -> Any:
        if not isinstance(value, (dict, list)):
            return value

        value = self._take(value)
        value.attribute = self.attribute

        base: Any = dict if isinstance(value, dict) else list
        members: Iterable[Tuple[Any, Any]] = value.items() if base is dict else enumerate(value)
        for position, member in members:
            if isinstance(member, (dict, list)):
                base.__setitem__(value, position, self.track(member))

        if base is list:
            self.lists.append(Snapshot(value))
        return value

    def _take(self, value: Any) -> Any:
        """Returns the container itself if it can report its edits to the attribute, and otherwise a copy."""
        if isinstance(value, Mutable):  # a MutableDict reports its own edits, but not its members'
            return value

        owner = getattr(value, "attribute", None)
        if isinstance(value, _Tracked) and (self.adopt or owner is not None and owner.is_same(self.attribute)):
            if value.original is not None:
                self.earlier_originals.append(value.original)
            return value

        copy: Any = TrackedDict(value) if isinstance(value, dict) else TrackedList(value)
        if self.assigned and owner is None:
            copy.original = Snapshot(value)
            self.new_originals.append(copy.original)
        return copy


def _track_attribute(state: Any, key: str, assigned: bool = False) -> None:
    attribute = _Attribute(state.obj(), key)
    tracker = _Tracker(attribute, assigned=assigned)
    state.dict[key] = tracker.track(state.dict[key])

    if tracker.lists:
        attribute.lists = json_snapshots.Lists(state.obj(), key, tracker.lists)
        attribute.lists.watch(state.session)
    if assigned:
        json_snapshots.watch_originals(state, key, tracker.new_originals, tracker.earlier_originals)


def _attribute_of(state: Any, key: str) -> Optional[_Attribute]:
    """Returns None unless the value is tracked for this row."""
    attribute: Optional[_Attribute] = getattr(state.dict.get(key), "attribute", None)
    is_own = attribute is not None and attribute.is_same(_Attribute(state.obj(), key))
    return attribute if is_own else None


def _replaced(state: Any, _new: Any, _old: Any, initiator: Any) -> None:
    """Forces a write after an unreported edit, because the ORM would compare the new value with the edited one."""
    attribute = _attribute_of(state, initiator.key)
    if attribute is not None and attribute.lists is not None and attribute.lists.is_edited():
        attribute.mark_modified()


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
                _track_attribute(state, key)

    def flushed(_mapper: Any, _connection: Any, state: Any) -> None:
        for key in keys:
            was_written = key in state.committed_state or _attribute_of(state, key) is None
            if key in state.dict and was_written:
                _track_attribute(state, key, assigned=True)

    def attached(session: Any, state: Any) -> None:
        if state.mapper is not mapper:
            return

        for key in state.unmodified.intersection(keys, state.dict):
            attribute = _attribute_of(state, key)
            if attribute is not None and attribute.lists is not None:
                attribute.lists.watch(session)
            else:  # make_transient_to_detached declares the application's values to be stored
                _track_attribute(state, key, assigned=True)

    def pickled(state: Any, stored: Dict[str, Any]) -> None:
        stored[_PICKLED] = {key: state.dict.get(key) for key in keys}

    def unpickled(state: Any, stored: Dict[str, Any]) -> None:
        for key, value in stored.get(_PICKLED, {}).items():
            _Tracker(_Attribute(state.obj(), key), adopt=True).track(value)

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
    for key in keys:
        event.listen(mapper.class_manager[key], "set", _replaced, raw=True)
    event.listen(orm.Session, "detached_to_persistent", attached, raw=True)


def install() -> None:
    """Tracks the encrypted JSON attributes of all models."""
    event.listen(orm.Mapper, "mapper_configured", _watch)
    json_snapshots.install()
