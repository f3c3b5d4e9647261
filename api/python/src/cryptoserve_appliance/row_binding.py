"""The associated data that binds the value of an ``encrypted_attribute`` to its row."""

from __future__ import annotations

import datetime
import decimal
import enum
import uuid
from typing import Any, Callable, Iterable, List, NamedTuple, Optional, Tuple

import sqlalchemy

from . import fields
from .errors import DecryptionError
from .key_spellings import respellings
from .sql_guard import EncryptedColumnError

# The other keys that a read tries in a first batch. Each attempt counts toward decryption budgets, so the rest wait.
_LIKELY_KEYS = 3


class Place(NamedTuple):
    """The SQL names of a value's table, its column and its row key's column."""

    table: str
    column: str
    key: str
    schema: Optional[str]


class Fresh(str):
    """A ciphertext that this process created, so its binding is known without permission to decrypt."""

    origin: Tuple[str, bytes]  # the context and the associated data
    key: object  # the row key, in its original type
    place: Optional[Place] = None
    owned = False  # the object for which it was created is being flushed


class RowBinding(NamedTuple):
    """The arguments of an ``encrypted_attribute``."""

    column: str
    context: str
    associated_data: bytes
    row_key: str
    former_keys: Optional[Callable[[Any], Iterable[object]]] = None

    def of(self, key: object) -> bytes:
        """Returns the associated data for the row with the given key."""
        return self.associated_data + b"\0" + str(key).encode()

    def key_of(self, stored: str) -> Optional[str]:
        """Returns the key for which this process encrypted a value of the attribute, or None if it did not."""
        prefix = self.of("")
        if isinstance(stored, Fresh) and stored.origin[0] == self.context and stored.origin[1].startswith(prefix):
            return stored.origin[1][len(prefix) :].decode()
        return None

    def encrypt(self, value: object, key: object) -> Fresh:
        """Encrypts a value for the row with the given key."""
        # The text of a float or timestamp depends on the driver and on the connection's time zone.
        stable = (str, int, uuid.UUID, decimal.Decimal, datetime.date, enum.Enum)
        if not isinstance(key, stable) or isinstance(key, datetime.datetime):
            raise EncryptedColumnError(
                f"{self.row_key} is not set to a str, int, UUID, Decimal, date or Enum",
                hint="set it first, or flush the row to generate it" if key is None else "choose another row_key",
            )
        stored = Fresh(fields.encrypt(value, self.context, self.of(key)))
        stored.origin, stored.key = (self.context, self.of(key)), key
        return stored

    def other_keys(self, model: Any, key: object) -> List[str]:
        """Returns the keys, besides its own, that the value of a row of a mapped class can be bound to."""
        kind = getattr(sqlalchemy.inspect(model).columns.get(self.row_key), "type", None)
        text = isinstance(kind, sqlalchemy.String) and not isinstance(kind, (sqlalchemy.CHAR, sqlalchemy.NCHAR))
        verbatim = text and isinstance(key, str) and not getattr(kind, "_variant_mapping", None)
        if isinstance(key, str) and key.endswith(" "):  # the spaces are part of the key unless they fill a CHAR column
            base: Any = getattr(kind, "impl", kind)
            verbatim = not isinstance(base, (sqlalchemy.CHAR, sqlalchemy.NCHAR)) or base.length not in (None, len(key))
        return [*map(str, self.former_keys(key) if self.former_keys else ()), *respellings(key, verbatim)]

    def decrypt(self, model: Any, stored: str, key: object) -> Tuple[str, bool]:
        """Returns the plaintext of a row's value, and whether the value is bound to one of the other keys."""
        if not fields.is_sealed(stored):
            column = sqlalchemy.inspect(model).columns[self.column]
            raise fields.not_encrypted(f"a value in the column {column}", "restore it, or assign the attribute again")

        try:
            return fields.unseal(stored, self.context, self.of(key)), False
        except DecryptionError:
            others = self.other_keys(model, key)
            for keys in (others[:_LIKELY_KEYS], others[_LIKELY_KEYS:]):
                for result in fields.decrypt_with_each(self.context, stored, [self.of(other) for other in keys]):
                    if not isinstance(result, DecryptionError):
                        return fields.only([result]), True
            raise
