"""Decrypts the rows of a result together, with one request per column."""

from __future__ import annotations

import itertools
from collections import defaultdict
from typing import Any, Dict, Iterable, Iterator, List

from django.db.models.sql.compiler import SQLCompiler
from django.db.models.sql.constants import GET_ITERATOR_CHUNK_SIZE, MULTI

from .. import batches, fields, labels
from .base import EncryptedField, Loaded
from .hooks import around

READ_AHEAD = fields.PARALLEL * batches.MAX_ITEMS  # rows that are decrypted together, unless iterator() sets a size


@around(SQLCompiler, "execute_sql")
def _execute_sql(
    original: Any,
    compiler: Any,
    result_type: Any = MULTI,
    chunked_fetch: bool = False,
    chunk_size: int = GET_ITERATOR_CHUNK_SIZE,
) -> Any:
    compiler._read_ahead = chunk_size if chunked_fetch else READ_AHEAD
    return original(compiler, result_type, chunked_fetch, chunk_size)


@around(SQLCompiler, "apply_converters")
def _apply_converters(original: Any, compiler: Any, rows: Iterable[Any], converters: Dict[int, Any]) -> Any:
    positions: Dict[EncryptedField, List[int]] = defaultdict(list)
    for position, (functions, _) in converters.items():
        field = getattr(functions[0], "__self__", None)
        if isinstance(field, EncryptedField):
            positions[field].append(position)

    if positions:
        rows = _decrypting(iter(rows), positions, getattr(compiler, "_read_ahead", READ_AHEAD), labels.current())
    return original(compiler, rows, converters)


def _load(field: EncryptedField, stored: List[Any], label: str) -> List[Any]:
    if not label:
        return field.load(stored)
    with labels.Block(label):
        return field.load(stored)


def _decrypting(
    rows: Iterator[Any], positions: Dict[EncryptedField, List[int]], size: int, label: str
) -> Iterator[Any]:
    """Yields the rows with each encrypted value as a Loaded. The requests keep the label of the statement, if any."""
    while chunk := list(itertools.islice(rows, size)):
        columns: List[Any] = list(zip(*chunk))

        for field, own in positions.items():
            results = _load(field, [value for position in own for value in columns[position]], label)
            for number, position in enumerate(own):
                columns[position] = map(Loaded, results[number * len(chunk) : (number + 1) * len(chunk)])

        yield from zip(*columns)
