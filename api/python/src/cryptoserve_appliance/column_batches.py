"""Sends the values of encrypted columns to the node in batches.

SQLAlchemy converts one value at a time. On a write, a column type therefore returns a Pending placeholder, and all
placeholders of a statement are resolved just before it reaches the driver. On a read, the rows are decrypted as they
leave the cursor, and the column type only unpacks them. A value that bypasses these hooks, such as an array element,
is converted on its own, so correctness never depends on batching.

Nothing here outlives the statement, flush or result that it belongs to, so each of them is authorized by the node.
"""

from __future__ import annotations

import contextlib
import functools
import weakref
from collections import defaultdict, deque
from contextvars import ContextVar
from typing import Any, Callable, Deque, Dict, Iterable, List, Optional, Sequence, Tuple

from sqlalchemy import event, orm
from sqlalchemy.engine import Engine, cursor

from . import fields, labels
from .column_values import Codec, EncryptedColumnError, Job, compute, failure
from .errors import CryptoServeError
from .sql_guard import Encrypted

Prepared = Dict[Tuple[Job, str], List[fields.Result]]  # unused results by job and canonical text

READ_AHEAD = 1000  # rows that are decrypted together when a result is read row by row
_PREPARED = "encrypted_columns"  # the key of a Prepared in the attributes of a flush
_flush: ContextVar[Optional[Callable[[], Any]]] = ContextVar("flush", default=None)  # a weak reference


class Pending:
    """A parameter that is not yet encrypted or indexed. No driver accepts it, and its repr hides the plaintext."""

    __slots__ = ("job", "value", "done")

    def __init__(self, job: Job, value: Any) -> None:
        self.job, self.value, self.done = job, value, False


def deferring(job: Job, codec: Codec) -> Callable[[object], Optional[Pending]]:
    """Returns a bind processor that leaves its values to be converted together."""

    def process(value: object) -> Optional[Pending]:
        return None if value is None else Pending(job, codec.encode(value))

    setattr(process, "defers", True)
    return process


def _prepare(flush: Any) -> Prepared:
    """Converts all values that a flush is about to write, because the ORM may issue one statement per row."""
    attributes: Dict[Any, List[Tuple[str, Job, Codec]]] = {}
    wanted: Dict[Job, List[str]] = defaultdict(list)
    for state, (deleted, unchanged) in flush.states.items():
        if deleted or unchanged:
            continue
        if state.mapper not in attributes:
            attributes[state.mapper] = [
                (attribute.key, job, column.type.codec)
                for attribute in state.mapper.column_attrs
                for column in attribute.columns
                if isinstance(column.type, Encrypted)
                for job in column.type.write_jobs()
            ]
        for key, job, codec in attributes[state.mapper]:
            value = state.dict.get(key)
            if value is not None and (state.key is None or state.attrs[key].history.added):
                with contextlib.suppress(EncryptedColumnError):  # an SQL expression, or its statement will reject it
                    text = codec.encode(value)
                    wanted[job].append(text)
    prepared: Prepared = defaultdict(list)
    for job, values in wanted.items():
        for value, result in zip(values, compute(job, values)):
            prepared[job, value].append(result)  # each is used once, so equal values get different ciphertexts
    return prepared


def _prepared(rows: int) -> Prepared:
    """Returns the unused results of the flush in progress, if there is one."""
    reference = _flush.get()
    flush = reference and reference()
    if flush is None or not flush.session._flushing:
        return {}
    if _PREPARED not in flush.attributes:  # there is nothing to gain if this statement writes all rows
        flush.attributes[_PREPARED] = _prepare(flush) if rows < len(flush.states) else {}
    return flush.attributes[_PREPARED]  # type: ignore[no-any-return]


def _resolve(rows: Sequence[Any]) -> None:
    """Replaces the value of each placeholder in a statement's parameters by its ciphertext or index."""
    jobs: Dict[Job, List[Pending]] = defaultdict(list)
    for row in rows:
        for value in row.values() if isinstance(row, dict) else row:
            if type(value) is Pending and not value.done:
                jobs[value.job].append(value)
    prepared = _prepared(len(rows)) if jobs else {}
    for job, placeholders in jobs.items():
        todo = []
        for pending in placeholders:
            ready = prepared.get((job, pending.value)) if prepared else None
            if ready:
                pending.value = ready.pop()
            else:
                todo.append(pending)
        for pending, result in zip(todo, compute(job, [pending.value for pending in todo])):
            pending.value = result
        for pending in placeholders:
            if isinstance(pending.value, CryptoServeError):
                raise pending.value
            pending.done = True


def _substitute(row: Any) -> Any:
    if isinstance(row, dict):
        return {name: value.value if type(value) is Pending else value for name, value in row.items()}
    return type(row)([value.value if type(value) is Pending else value for value in row])


def _before_cursor_execute(_conn: Any, _cursor: Any, sql: str, parameters: Any, context: Any, many: bool) -> Any:
    processors = getattr(getattr(context, "compiled", None), "_bind_processors", None)
    if not processors or not any(hasattr(processor, "defers") for processor in processors.values()):
        return sql, parameters
    if not hasattr(context, "parameters"):  # a query for a primary key default, sent while the statement is prepared
        return sql, parameters
    # Version 2 sends a large INSERT in pages, each with one flat set of parameters, and calls this for every page.
    paged = getattr(getattr(context, "execute_style", None), "name", "") == "INSERTMANYVALUES"
    if not hasattr(context, "_encrypted_columns_resolved"):
        try:
            _resolve(context.parameters)
        except CryptoServeError as cause:
            raise failure(cause) from cause
        context._encrypted_columns_resolved = True
    return sql, type(parameters)(map(_substitute, parameters)) if many and not paged else _substitute(parameters)


def _before_flush(_session: Any, flush: Any, _objects: Any) -> None:
    _flush.set(weakref.ref(flush))


def _end_flush(session: Any, _argument: Any) -> None:
    reference = _flush.get()
    flush = reference and reference()
    if flush is not None and flush.session is session:
        flush.attributes.pop(_PREPARED, None)


def unpacking(read: Callable[[List[Any]], List[Any]]) -> Callable[[Any], Any]:
    """Returns a result processor for a column whose stored values ``read`` converts to plaintexts or errors."""

    def process(value: Any) -> Any:
        result = value[0] if type(value) is tuple else read([value])[0]
        if isinstance(result, CryptoServeError):
            raise result
        return result

    setattr(process, "read", read)
    return process


class _Decrypting:
    """Wraps the fetch strategy of a result, and replaces each encrypted value by a 1-tuple of its plaintext or error.

    An error is raised only when the application reaches its row. The requests keep the label of the statement, if any.
    """

    def __init__(self, inner: Any, readers: List[Tuple[int, Any]]) -> None:
        self._inner, self._readers = inner, readers
        self._rows: Deque[Any] = deque()
        self._label = labels.current()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._inner, name)

    def _delegate(self, method: str, result: Any, *arguments: Any) -> Any:
        # The inner strategy replaces itself when the cursor is exhausted, while this one may still hold rows.
        result.cursor_strategy = self._inner
        try:
            return getattr(self._inner, method)(result, result.cursor, *arguments)
        finally:
            self._inner, result.cursor_strategy = result.cursor_strategy, self

    def _decrypt(self, rows: Iterable[Any]) -> List[Any]:
        columns: List[Any] = list(zip(*rows))
        for position, read in self._readers if columns else ():
            try:
                results = self._read(read, columns[position])
            except CryptoServeError as error:  # the rows have left the cursor, and must not be skipped silently
                results = [None if value is None else error for value in columns[position]]
            columns[position] = zip(results)
        return list(zip(*columns))

    def _read(self, read: Callable[[Any], List[Any]], values: Any) -> List[Any]:
        if not self._label:
            return read(values)
        with labels.Block(self._label):
            return read(values)

    def buffer(self, result: Any) -> None:
        """Decrypts all remaining rows now."""
        self._rows.extend(self._decrypt(self._delegate("fetchall", result)))

    def fetchone(self, result: Any, _cursor: Any, hard_close: bool = False) -> Any:
        if not self._rows and hard_close:  # first(), one() and scalar() discard the other rows
            row = self._delegate("fetchone", result, True)
            return None if row is None else self._decrypt([row])[0]
        if not self._rows:
            self._rows.extend(self._decrypt(self._delegate("fetchmany", result, result._yield_per or READ_AHEAD)))
        return self._rows.popleft() if self._rows else None

    def fetchmany(self, result: Any, _cursor: Any, size: Optional[int] = None) -> List[Any]:
        if not self._rows:
            return self._decrypt(self._delegate("fetchmany", result, size))
        if size is None:  # the driver chooses the size
            size = len(self._rows)
        if size > len(self._rows):
            self._rows.extend(self._decrypt(self._delegate("fetchmany", result, size - len(self._rows))))
        return [self._rows.popleft() for _ in range(min(size, len(self._rows)))]

    def fetchall(self, result: Any, _cursor: Any) -> List[Any]:
        rows = [*self._rows, *self._decrypt(self._delegate("fetchall", result))]
        self._rows.clear()
        return rows

    def yield_per(self, result: Any, _cursor: Any, size: int) -> None:
        self._delegate("yield_per", result, size)

    def soft_close(self, result: Any, _cursor: Any) -> None:
        self._rows.clear()
        self._delegate("soft_close", result)

    def hard_close(self, result: Any, _cursor: Any) -> None:
        self._rows.clear()
        self._delegate("hard_close", result)


def _wrap_results() -> None:
    """Hooks the creation of results. No event is early enough: SQLAlchemy reads some RETURNING rows before any."""
    kind = getattr(cursor, "BaseCursorResult", cursor.CursorResult)  # versions 1.4 and 2
    original = kind.__init__

    @functools.wraps(original)
    def initialize(result: Any, *args: Any, **kwargs: Any) -> None:
        original(result, *args, **kwargs)
        processors = getattr(result._metadata, "_processors", None) if result._metadata.returns_rows else None
        readers = [(position, p.read) for position, p in enumerate(processors or ()) if hasattr(p, "read")]
        if readers:
            result.cursor_strategy = _Decrypting(result.cursor_strategy, readers)

    kind.__init__ = initialize


def _after_execute(conn: Any, _statement: Any, _rows: Any, _row: Any, _options: Any, result: Any) -> None:
    # The application reads a buffered asyncio result without awaiting, so this is the last chance to call the node.
    strategy = getattr(result, "cursor_strategy", None)
    if conn.dialect.is_async and isinstance(strategy, _Decrypting) and not result.context._is_server_side:
        strategy.buffer(result)


def _before_execute(conn: Any, _statement: Any, _rows: Any, _row: Any, _options: Any) -> None:
    conn.dialect._resolves_pending = True


def can_defer(dialect: Any) -> bool:
    """Whether a dialect belongs to an engine. Libraries that run compiled statements themselves fire no events."""
    return hasattr(dialect, "_resolves_pending")


def install() -> None:
    """Enables batching for all engines and sessions."""
    event.listen(Engine, "before_execute", _before_execute)
    event.listen(Engine, "before_cursor_execute", _before_cursor_execute, retval=True)
    event.listen(Engine, "after_execute", _after_execute)
    event.listen(orm.Session, "before_flush", _before_flush)
    event.listen(orm.Session, "after_flush_postexec", _end_flush)
    event.listen(orm.Session, "after_soft_rollback", _end_flush)
    _wrap_results()
