"""Counts the stored values of an encrypted column by key version."""

from __future__ import annotations

import collections
from typing import Any, Dict

from . import column_catalog, fields
from .column_walk import Rows


def count_versions(engine: Any, column: Any) -> Dict[str, int]:
    """Counts a column's rows by the ID of their key version. It writes nothing, and does not call the node.

    Unencrypted values count as "plaintext", and ciphertexts that name no version as "unknown". NULL is not counted.
    """
    binding = getattr(column, "row_binding", None)  # of an encrypted_attribute
    source = column_catalog.table_column(getattr(column.class_, binding.column) if binding else column)

    def version(stored: str) -> str:
        if not fields.looks_encrypted(stored):
            return "plaintext"
        return fields.protection(stored).key_id or "unknown"

    chunks = Rows(engine, source).chunks(None, 1000)
    return dict(collections.Counter(version(row[0]) for chunk in chunks for row in chunk))
