"""The SQLAlchemy types of encrypted dates, numbers and JSON. Applications import them from the ``fastapi`` module.

Each is an EncryptedString that stores its values' canonical text. It takes the same options, except ``converting`` and
``strict=False``, which need a column that already holds text. SQLAlchemy does not inherit ``cache_ok``.
"""

from __future__ import annotations

from typing import Any

from . import column_values
from .columns import EncryptedString


class EncryptedDate(EncryptedString):
    """An encrypted ``date``. It rejects a ``datetime``."""

    cache_ok = True
    codec = column_values.DATE


class EncryptedDateTime(EncryptedString):
    """An encrypted ``datetime``, which must have a time zone and is read in UTC."""

    cache_ok = True
    codec = column_values.DATETIME


class EncryptedInteger(EncryptedString):
    """An encrypted ``int``. It rejects a ``bool``."""

    cache_ok = True
    codec = column_values.INTEGER


class EncryptedDecimal(EncryptedString):
    """An encrypted finite ``Decimal``. It is never rounded, and is read without trailing zeros."""

    cache_ok = True
    codec = column_values.DECIMAL


class EncryptedFloat(EncryptedString):
    """An encrypted finite ``float``."""

    cache_ok = True
    codec = column_values.FLOAT


class EncryptedJSON(EncryptedString):
    """An encrypted JSON value. None is SQL NULL. It cannot have a blind index. The ORM saves in-place edits."""

    cache_ok = True
    codec = column_values.JSON
    hashable = False  # tells the ORM to deduplicate rows without hashing the value

    def compare_values(self, x: Any, y: Any) -> bool:
        """Whether an assignment changes nothing. Unlike JSON, Python regards 1 and True as equal."""
        return bool(x == y) and repr(x) == repr(y)
