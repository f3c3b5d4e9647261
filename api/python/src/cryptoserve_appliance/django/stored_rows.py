"""Inspects a column's stored values for a migration, and fills its blind index, in the migration's transaction."""

from __future__ import annotations

from typing import Any, Iterator, List, NamedTuple, Optional, Tuple

from django.db import transaction
from django.db.models import ExpressionWrapper, Value

from .. import fields
from ..errors import DecryptionError
from .base import BlindIndexField, EncryptedField
from .lookups import TEXT, stored_column

CHUNK_SIZE = 1000


class _Row(NamedTuple):
    key: Any
    stored: Optional[str]
    digest: Optional[str]


def _chunks(
    database: Any, field: Any, index: Optional[BlindIndexField] = None, lock: bool = False
) -> Iterator[List[_Row]]:
    """Yields all rows of a field's table, without decrypting them. A lock lasts as long as the caller's transaction."""
    stored = ExpressionWrapper(stored_column(field.model._meta.db_table, field), TEXT)
    digest = index.name if index else Value(None, TEXT)
    rows = field.model._base_manager.using(database.alias).order_by("pk").values_list("pk", stored, digest)
    if lock:
        rows = rows.select_for_update()  # SQLite ignores it, because its transactions are serializable

    remaining = rows
    while chunk := [_Row(*row) for row in remaining[:CHUNK_SIZE]]:
        yield chunk
        remaining = rows.filter(pk__gt=chunk[-1].key)


def _values(database: Any, field: Any) -> Iterator[List[str]]:
    for chunk in _chunks(database, field):
        yield [row.stored for row in chunk if row.stored is not None]


def has_ciphertext(database: Any, field: Any) -> bool:
    """Whether any value is encrypted."""
    return any(fields.is_sealed(value) for values in _values(database, field) for value in values)


def has_plaintext(database: Any, field: Any) -> bool:
    """Whether any value is not encrypted."""
    return any(not fields.is_sealed(value) for values in _values(database, field) for value in values)


def has_unreadable(database: Any, field: Any, reader: EncryptedField) -> bool:
    """Whether another definition of the field fails to decrypt any value."""
    results = (result for values in _values(database, field) for result in reader.read(values))
    return any(isinstance(result, DecryptionError) for result in results)


def _corrections(
    database: Any, field: Any, index: BlindIndexField, lock: bool = False
) -> Iterator[List[Tuple[Any, Optional[str]]]]:
    """Yields the key and the correct index of each row that has another one, by chunk."""
    source = index.source_field
    assert source is not None

    for chunk in _chunks(database, field, index, lock):
        filled = [row for row in chunk if row.stored is not None]
        texts = [fields.only([result]) for result in source.read([row.stored for row in filled])]
        digests = dict(zip([row.key for row in filled], index.compute(texts)))
        yield [(row.key, digests.get(row.key)) for row in chunk if row.digest != digests.get(row.key)]


def has_outdated_index(database: Any, field: Any, index: BlindIndexField) -> bool:
    """Whether any row's index is missing, or is that of another value."""
    return any(_corrections(database, field, index))


def fill_index(database: Any, index: BlindIndexField) -> None:
    """Gives every row the index of its value."""
    meta, quote = index.model._meta, database.ops.quote_name
    condition = " AND ".join(f"{quote(part.column)} = %s" for part in meta.pk_fields)
    statement = f"UPDATE {quote(meta.db_table)} SET {quote(index.column)} = %s WHERE {condition}"

    def parameters(key: Any) -> List[Any]:
        values = key if meta.is_composite_pk else [key]
        return [part.get_db_prep_value(value, database) for part, value in zip(meta.pk_fields, values)]

    chunks = _corrections(database, index.source_field, index, lock=True)
    while True:
        # A chunk is read and written in one transaction, so that it cannot overwrite the index of a newer value.
        with transaction.atomic(database.alias, savepoint=False), database.cursor() as cursor:
            corrections = next(chunks, None)
            if corrections is None:
                break
            cursor.executemany(statement, [[digest, *parameters(key)] for key, digest in corrections])

    if database.vendor == "postgresql":  # it cannot alter a table whose foreign key checks are pending
        database.check_constraints()
