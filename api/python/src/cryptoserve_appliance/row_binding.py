"""The associated data that binds the value of an ``encrypted_attribute`` to its row."""

from __future__ import annotations

import contextlib
import datetime
import decimal
import enum
import uuid
from typing import Any, Callable, Iterable, List, NamedTuple, Optional, Tuple

from . import fields
from .errors import DecryptionError
from .sql_guard import EncryptedColumnError


class Fresh(str):
    """A ciphertext that this process created, so its binding is known without permission to decrypt."""

    origin: Tuple[str, bytes]  # the context and the associated data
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
        stored.origin = self.context, self.of(key)
        return stored

    def decrypt(self, stored: str, key: object) -> Tuple[str, bool]:
        """Returns the plaintext of a row's value, and whether the value is bound to a former key."""
        try:
            return fields.unseal(stored, self.context, self.of(key), strict=True), False
        except DecryptionError:
            for former in self.former_keys(key) if self.former_keys else ():
                with contextlib.suppress(DecryptionError):
                    return fields.unseal(stored, self.context, self.of(former), strict=True), True
            raise


def respellings(key: object) -> List[str]:
    """Returns common spellings that a database normalizes to the given key. Pass this function as ``former_keys``."""
    text = str(key).rstrip(" ")
    found = [text]
    if isinstance(key, enum.Enum):
        found += [key.name, str(key.value), f"{type(key).__name__}.{key.name}"]
    elif isinstance(key, datetime.date):
        found += [key.isoformat(), key.isoformat().replace("-", "")]
    elif isinstance(key, (int, float, decimal.Decimal)):
        whole, _, fraction = text.partition(".")
        found += [f"{whole}.{fraction[:n]}".rstrip(".") for n in range(len(fraction.rstrip("0")), len(fraction))]
        found += [f"+{text}", *(text.zfill(width) for width in range(len(text), 13))]
    else:
        with contextlib.suppress(ValueError):
            parsed = uuid.UUID(text)
            for form in (parsed.hex, str(parsed), f"{{{parsed}}}"):
                found += [form, form.upper()]
            found.append(parsed.urn)
    return [spelling for spelling in dict.fromkeys(found) if spelling != str(key)]
