"""Rejects a commit that would lose an edit of an encrypted JSON value.

Two kinds of edit call no method of a tracked container (see json_edits), so only a comparison finds them:

- An edit of the application's own dict or list, after a flush has replaced it by a tracked copy. The application may
  have meant the row, or may be reusing the container, so neither saving nor ignoring the edit is safe.
- An edit of a tracked list by C code, such as heapq. It could not be saved once the row is garbage collected.

The comparison runs once per commit, because comparing at every autoflush would take quadratic time.
"""

from __future__ import annotations

import weakref
from typing import Any, Dict, Iterable, List, Optional, Set, Tuple

from sqlalchemy import event, orm

from .column_values import EncryptedColumnError

_TRANSACTION = "cryptoserve.json.transaction"  # keys of Session.info
_LISTS = "cryptoserve.json.lists"


class Snapshot:
    """A container's members at one time. A nested container has a snapshot of its own."""

    __slots__ = ("container", "members")

    def __init__(self, container: Any) -> None:
        self.container, self.members = container, container.copy()


def _any_edited(snapshots: Iterable[Snapshot]) -> bool:
    return any(snapshot.container != snapshot.members for snapshot in snapshots)


class _Transaction:
    """What a commit must know about rows that may no longer be in memory."""

    def __init__(self) -> None:
        self.originals: Dict[Tuple[Any, str], Set[Snapshot]] = {}  # by the row's identity and the attribute's name
        self.collected_edit: Optional[str] = None  # the attribute of an edited list whose row was garbage collected

    @classmethod
    def of(cls, session: orm.Session) -> _Transaction:
        if _TRANSACTION not in session.info:
            session.info[_TRANSACTION] = cls()

        transaction: _Transaction = session.info[_TRANSACTION]
        return transaction


class Lists:
    """The tracked lists of one attribute, as they were last loaded or written."""

    def __init__(self, row: object, key: str, snapshots: List[Snapshot]) -> None:
        self.row, self.key, self.snapshots = row, key, snapshots
        self.value = vars(row)[key]
        self.name = f"{type(row).__name__}.{key}"
        self.transaction: Optional[_Transaction] = None

    def watch(self, session: orm.Session) -> None:
        self.transaction = _Transaction.of(session)
        if _LISTS not in session.info:
            session.info[_LISTS] = weakref.WeakSet()
        session.info[_LISTS].add(self)

    def is_edited(self) -> bool:
        is_current = vars(self.row).get(self.key) is self.value and self.value.attribute.lists is self
        return is_current and _any_edited(self.snapshots)

    def __del__(self) -> None:
        if self.transaction is not None and self.is_edited():
            self.transaction.collected_edit = self.name


def watch_originals(state: Any, key: str, new: List[Snapshot], earlier: List[Snapshot]) -> None:
    """Watches the containers that were just copied into an attribute, and earlier ones whose copies it still holds."""
    originals = _Transaction.of(state.session).originals
    attribute = state.mapper.identity_key_from_instance(state.obj()), f"{state.class_.__name__}.{key}"

    still_held = originals.get(attribute, set()).intersection(earlier)
    originals[attribute] = still_held.union(new)


def _find_lost_edit(session: orm.Session) -> Optional[str]:
    """Returns the problem and its fix, if there is one."""
    transaction = _Transaction.of(session)
    for (_, name), snapshots in transaction.originals.items():
        if _any_edited(snapshots):
            return (
                f"a dict or list was edited after a query or flush had copied it into {name}, so the edit is not "
                "saved; edit it through the attribute or assign it again, or assign a copy.deepcopy if you reuse it"
            )

    edited = [lists.name for lists in session.info.get(_LISTS, ()) if lists.is_edited() and lists.row in session]
    if edited or transaction.collected_edit:
        return (
            f"a list in {transaction.collected_edit or edited[0]} was edited without its methods, such as by heapq, "
            "so the edit is not saved; call sqlalchemy.orm.attributes.flag_modified after such an edit"
        )
    return None


def _check_commit(session: orm.Session) -> None:
    if session.in_nested_transaction() or _find_lost_edit(session) is None:
        return

    session.flush()  # A pending write may include the edit. The commit's own flush comes only after this event.
    problem = _find_lost_edit(session)
    if problem is not None:
        raise EncryptedColumnError(problem)


def _end_transaction(session: orm.Session, transaction: Any) -> None:
    if transaction.parent is None:
        session.info.pop(_TRANSACTION, None)


def install() -> None:
    """Checks the commits of all sessions."""
    event.listen(orm.Session, "before_commit", _check_commit)
    event.listen(orm.Session, "after_transaction_end", _end_transaction)
