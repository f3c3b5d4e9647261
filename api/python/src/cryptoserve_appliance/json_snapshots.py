"""Rejects a commit that would lose an edit of an encrypted JSON value that its transaction loaded or wrote.

Two kinds of edit call no method of a tracked container (see json_edits), so only a comparison finds them:

- An edit of an assigned dict or list, after a flush has replaced it by a tracked copy. The application may have meant
  the row, or may be reusing the container, so neither saving nor ignoring the edit is safe.
- An edit of a tracked list by C code, such as heapq. It could not be saved once the row is garbage collected.

The comparison runs once per transaction, because comparing at every flush or savepoint would take quadratic time.
"""

from __future__ import annotations

import operator
from typing import Any, Dict, Iterable, List, Optional, Set, Tuple
from weakref import WeakKeyDictionary, WeakValueDictionary, ref

from sqlalchemy import event, orm

from .column_values import EncryptedColumnError


def _members(container: Any) -> Tuple[Any, ...]:
    return (*container, *container.values()) if isinstance(container, dict) else tuple(container)


class Snapshot:
    """A container's members at one time. A nested container has a snapshot of its own."""

    __slots__ = ("container", "members")

    def __init__(self, container: Any) -> None:
        self.container, self.members = container, _members(container)

    def is_edited(self) -> bool:
        """Compares by identity, because Python regards 1 and True as equal."""
        members = _members(self.container)
        return len(members) != len(self.members) or not all(map(operator.is_, members, self.members))


def _any_edited(snapshots: Iterable[Snapshot]) -> bool:
    return any(map(Snapshot.is_edited, snapshots))


class ListSnapshots:
    """The tracked lists of one value, as they were last loaded or written. It lives as long as that value."""

    def __init__(self, name: str, snapshots: List[Snapshot]) -> None:
        self.name, self.snapshots = name, snapshots
        self.discarded_edits: List[str] = []  # that of the transaction which watches the lists

    def dismiss(self) -> None:
        self.snapshots = []

    def discard(self) -> None:
        if _any_edited(self.snapshots):
            self.discarded_edits.append(self.name)

    __del__ = discard  # Keeping every loaded row until the commit would defeat yield_per.


def name_of(state: Any, key: str) -> str:
    return f"{state.class_.__name__}.{key}"


def _place(state: Any, key: str) -> Tuple[Any, str]:
    """Identifies an attribute even after its row has been garbage collected and loaded again."""
    return state.mapper.identity_key_from_instance(state.obj()), name_of(state, key)


class Watch:
    """The snapshots that one transaction compares when it commits."""

    def __init__(self) -> None:
        self.originals: Dict[Tuple[Any, str], Set[Snapshot]] = {}
        self.lists: WeakValueDictionary[Tuple[Any, str], ListSnapshots] = WeakValueDictionary()  # by state and key
        self.discarded_edits: List[str] = []  # the attributes of edited lists that were reloaded or garbage collected
        self.committing_savepoint: Optional[ref[Any]] = None  # a strong reference would keep the session alive

    def add_originals(self, state: Any, key: str, new: List[Snapshot], earlier: List[Snapshot]) -> None:
        """Watches the containers that were just copied. Earlier ones stay if edited, or if their copy is in use."""
        place = _place(state, key)
        copied_again = {id(snapshot.container) for snapshot in new}
        watched = {snapshot for snapshot in self.originals.get(place, ()) if id(snapshot.container) not in copied_again}

        edited = filter(Snapshot.is_edited, watched)
        self.originals[place] = watched.intersection(earlier).union(edited, new)

    def dismiss_originals(self, state: Any, key: str) -> None:
        self.originals.pop(_place(state, key), None)

    def add_lists(self, state: Any, key: str, lists: ListSnapshots) -> None:
        replaced = self.lists.get((state, key))
        if replaced is not None:
            replaced.discard()

        lists.discarded_edits = self.discarded_edits
        self.lists[state, key] = lists

    def dismiss_lists(self, state: Any, key: str) -> bool:
        """Stops watching an attribute's lists, and returns whether one was edited."""
        lists = self.lists.pop((state, key), None)
        if lists is None:
            return False

        was_edited = _any_edited(lists.snapshots)
        lists.dismiss()
        return was_edited

    def find_lost_edit(self) -> Optional[str]:
        """Returns the problem and its fix, if there is one."""
        for (_, name), snapshots in self.originals.items():
            if _any_edited(snapshots):
                return (
                    f"a dict or list was edited after a query or flush had copied it into {name}, so the edit is not "
                    "saved; edit it through the attribute instead, or assign a copy.deepcopy if you reuse it"
                )

        edited = [lists.name for lists in self.lists.values() if _any_edited(lists.snapshots)] + self.discarded_edits
        if edited:
            return (
                f"a list in {edited[0]} was edited without its methods, such as by heapq, so the edit is not saved; "
                "call sqlalchemy.orm.attributes.flag_modified after such an edit"
            )
        return None


_watches: WeakKeyDictionary[orm.Session, Watch] = WeakKeyDictionary()


def watch_of(session: orm.Session) -> Watch:
    if session not in _watches:
        _watches[session] = Watch()
    return _watches[session]


def _check_commit(session: orm.Session) -> None:
    watch = _watches.get(session)
    if watch is None:
        return

    # If the transaction commits while a savepoint is open, this event occurs twice with that savepoint.
    savepoint = session.get_nested_transaction()
    if savepoint is not None and ref(savepoint) != watch.committing_savepoint:
        watch.committing_savepoint = ref(savepoint)
        return

    if watch.find_lost_edit() is None:
        return

    session.flush()  # A pending write may include the edit. The commit's own flush comes only after this event.
    problem = watch.find_lost_edit()
    if problem is not None:
        raise EncryptedColumnError(problem)


def _end_transaction(session: orm.Session, transaction: Any) -> None:
    if transaction.parent is None:
        _watches.pop(session, None)


def install() -> None:
    """Checks the commits of all sessions."""
    event.listen(orm.Session, "before_commit", _check_commit)
    event.listen(orm.Session, "after_transaction_end", _end_transaction)
