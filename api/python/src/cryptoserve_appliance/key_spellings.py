"""The spellings of a row key that a value can be bound to, if its writer could not read the key back.

The rules for UUIDs are part of the stored format, and must match spelling.go in the Go SDK's package sqlcolumn.
"""

from __future__ import annotations

import datetime
import decimal
import enum
import re
import uuid
from typing import List

_UUID = re.compile(r"(?:urn:uuid:)?\{?((?:[0-9a-f]{4}-?){7}[0-9a-f]{4})\}?", re.IGNORECASE | re.ASCII)
_MAX_PADDED_WIDTH = 20  # fits any 64-bit integer


def uuid_spellings(text: str) -> List[str]:
    """Returns the standard spellings of a UUID, the canonical one first, or nothing for other text."""
    match = _UUID.fullmatch(text)
    if not match:
        return []
    parsed = uuid.UUID(match[1])
    forms = str(parsed), parsed.hex, f"{{{parsed}}}", f"{{{parsed.hex}}}", parsed.urn
    return [*(cased for form in forms for cased in (form, form.upper())), f"urn:uuid:{str(parsed).upper()}"]


def respellings(key: object, verbatim: bool = False) -> List[str]:
    """Returns the other spellings of a key from the database. ``verbatim`` means that its column normalizes nothing."""
    text = str(key) if verbatim else str(key).rstrip(" ")
    found, standard = [text], uuid_spellings(text)
    if isinstance(key, enum.Enum):
        taken = {name for other in type(key) if other is not key for name in (other.name, str(other.value))}
        found += [name for name in (key.name, str(key.value), f"{type(key).__name__}.{key.name}") if name not in taken]
    elif isinstance(key, datetime.date):
        found += [text.replace("-", ""), f"{text}T00:00:00Z"]
    elif isinstance(key, (int, float, decimal.Decimal)):
        text = format(decimal.Decimal(text), "f") if "e" in text.lower() and not isinstance(key, int) else text
        whole, _, fraction = text.partition(".")
        found += [f"{whole}.{fraction[:n]}".rstrip(".") for n in range(len(fraction.rstrip("0")), len(fraction))]
        found += [f"+{text}", *(text.zfill(width) for width in range(_MAX_PADDED_WIDTH + 1))]
    elif text not in standard:  # Go binds a UUID in any other spelling to the canonical one
        found += standard[:1]
    elif text == standard[0] and not verbatim:
        found += standard
    return [spelling for spelling in dict.fromkeys(found) if spelling != str(key)]
