"""How a Python value becomes the stored text of an encrypted column, and back. It depends on no ORM.

A codec turns a value into its canonical text, which reference/formats.md defines. ColumnOptions then decides how that
text is encrypted, indexed and read. None is SQL NULL in every type, and never reaches a codec.
"""

from __future__ import annotations

import contextlib
import json
import math
from collections import defaultdict
from dataclasses import dataclass
from datetime import date, datetime, timezone
from decimal import Decimal
from typing import Any, Callable, Dict, List, Optional, Sequence, Tuple

from . import fields
from .errors import CryptoServeError, DecryptionError

Job = Tuple[Any, ...]  # a function such as fields.encrypt_all, followed by its arguments other than the values

SEARCH_PLAINTEXT, SEARCH_INDEX = "search-plaintext", "search-index"  # the values of ``converting``
MAX_DIGITS = 1000  # on each side of the decimal point, so that a short input such as 1e999999999 cannot exhaust memory

_INTEGER_LIMIT: int = 10**MAX_DIGITS
_TOO_LONG = f"an encrypted number has at most {MAX_DIGITS} digits on each side of the decimal point"


class EncryptedColumnError(CryptoServeError):
    """An encrypted column was misused, or a value could not be encrypted (``orig`` is then the cause).

    SQLAlchemy does not wrap it in a StatementError, whose text would include the plaintext parameters.
    """

    orig: Optional[Exception] = None


def failure(cause: Exception) -> EncryptedColumnError:
    """Returns the error for a value that cannot be written or searched for."""
    error = EncryptedColumnError(f"a column value could not be encrypted or indexed: {cause}")
    error.__dict__.update(vars(cause), orig=cause)  # copy attributes such as status_code and retryable
    return error


@dataclass(frozen=True, eq=False, repr=False)
class Codec:
    """Converts between the values of one type and their canonical text. Its errors never contain either."""

    name: str
    _format: Callable[[Any], str]
    _parse: Callable[[str], Any]
    indexable: bool = True  # equal values have equal texts

    def __repr__(self) -> str:
        return self.name.upper()

    def __reduce__(self) -> str:
        return self.name.upper()  # a copy is the module's constant

    def encode(self, value: Any) -> str:
        """Returns the canonical text. A value that would not read back as an equal one raises EncryptedColumnError."""
        try:
            return self._format(value)
        except (TypeError, ValueError) as cause:
            raise failure(cause) from cause

    def decode(self, text: str) -> Any:
        """Returns the value. Another spelling of it raises DecryptionError, because a search would miss its row."""
        with contextlib.suppress(ValueError, ArithmeticError, RecursionError):  # these can hold the plaintext
            value = self._parse(text)
            if not self.indexable or self._format(value) == text:
                return value

        raise DecryptionError(
            f"the plaintext is not the canonical text of the type {self.name}",
            hint="check the column's type, and how other applications format its values",
        )


def _wrong_type(wanted: str, value: object) -> TypeError:
    return TypeError(f"an encrypted field takes {wanted}, not {type(value).__name__}")


def _is_integer(value: object) -> bool:
    return isinstance(value, int) and not isinstance(value, bool)


def _format_text(value: Any) -> str:
    if not isinstance(value, str):
        raise _wrong_type("a str", value)
    return value


def _format_date(value: Any) -> str:
    if not isinstance(value, date) or isinstance(value, datetime):
        raise _wrong_type("a date", value)
    return date.isoformat(value)


def _format_datetime(value: Any) -> str:
    if not isinstance(value, datetime):
        raise _wrong_type("a datetime", value)
    if value.utcoffset() is None:
        raise ValueError("a naive datetime is not an instant; give it a time zone")
    if getattr(value, "nanosecond", 0):  # a Timestamp of pandas
        raise ValueError("an encrypted datetime has no nanoseconds; round it to microseconds")

    try:
        instant = value.astimezone(timezone.utc)
    except OverflowError:
        raise ValueError("an encrypted datetime must be in the years 1 to 9999 in UTC") from None
    return datetime.isoformat(instant, timespec="microseconds").removesuffix("+00:00") + "Z"


def _parse_datetime(text: str) -> datetime:
    return datetime.fromisoformat(text.removesuffix("Z") + "+00:00")  # Python 3.9 does not parse the Z


def _format_integer(value: Any) -> str:
    if not _is_integer(value):
        raise _wrong_type("an int", value)
    if abs(value) >= _INTEGER_LIMIT:
        raise ValueError(_TOO_LONG)
    return int.__repr__(value)  # an IntEnum prints its name


def _format_decimal(value: Any) -> str:
    if _is_integer(value):
        return _format_integer(value)
    if not isinstance(value, Decimal):
        raise _wrong_type("a Decimal or an int", value)
    if not value.is_finite():
        raise ValueError("an encrypted number cannot be NaN or infinite")
    if value.is_zero():
        return "0"
    if not -MAX_DIGITS <= value.adjusted() < MAX_DIGITS:
        raise ValueError(_TOO_LONG)

    whole, _, fraction = format(value, "f").partition(".")  # normalize would round to the context's precision
    fraction = fraction.rstrip("0")
    if len(fraction) > MAX_DIGITS:
        raise ValueError(_TOO_LONG)
    return f"{whole}.{fraction}" if fraction else whole


def _format_float(value: Any) -> str:
    if isinstance(value, float):
        return _format_decimal(Decimal(float.__repr__(value)))
    if not _is_integer(value):
        raise _wrong_type("a float or an int", value)

    with contextlib.suppress(OverflowError):
        if float(value) == value:
            return _format_float(float(value))
    raise ValueError("a float cannot hold this int exactly")


def _format_json(value: Any) -> str:
    with contextlib.suppress(TypeError, ValueError, RecursionError):  # these can hold the plaintext
        text = json.dumps(value, ensure_ascii=False, allow_nan=False, sort_keys=True, separators=(",", ":"))
        if json.loads(text) == value:  # dumps turns a tuple into a list, and a numeric key into a string
            return text

    raise ValueError("encrypted JSON consists of dicts with str keys, lists, strs, finite numbers, bools and None")


def _parse_finite(text: str) -> float:
    number = float(text)
    if not math.isfinite(number):
        raise ValueError("the number is not finite")
    return number


_JSON_DECODER = json.JSONDecoder(parse_float=_parse_finite, parse_constant=_parse_finite)

TEXT = Codec("text", _format_text, str)
DATE = Codec("date", _format_date, date.fromisoformat)
DATETIME = Codec("datetime", _format_datetime, _parse_datetime)
INTEGER = Codec("integer", _format_integer, int)
DECIMAL = Codec("decimal", _format_decimal, Decimal)
FLOAT = Codec("float", _format_float, float)
JSON = Codec("json", _format_json, _JSON_DECODER.decode, indexable=False)


def index_job(key: str, version: int, column_name: str) -> Job:
    """Returns the job that gives a canonical text its blind index."""
    return fields.index_all, key, version, column_name


def compute(job: Job, texts: List[Any]) -> List[fields.Result]:
    """Runs a job, and returns a result or an error for each text. A Pydantic field's ciphertext stands for its text."""
    function, *arguments = job
    if set(map(type, texts)) <= {str}:
        return function(*arguments, texts)  # type: ignore[no-any-return]

    results = list(texts)
    sealed: Dict[Tuple[str, Optional[bytes]], List[int]] = defaultdict(list)
    todo = []
    for position, text in enumerate(map(_format_text, texts)):
        if isinstance(text, fields.Sealed):
            if text.genuine and job == (fields.encrypt_all, text.context, text.associated_data):
                results[position] = str(text)  # this needs no permission to decrypt
                continue
            sealed[text.context, text.associated_data].append(position)
        todo.append(position)

    for encoding, positions in sealed.items():
        for position, result in zip(positions, fields.decrypt_all(*encoding, [texts[p] for p in positions])):
            results[position] = fields.only([result])
    for position, result in zip(todo, function(*arguments, [results[p] for p in todo])):
        results[position] = result
    return results


def convert(job: Job, value: object, codec: Codec = TEXT) -> Optional[str]:
    """Runs a job on one value immediately. Any error is an EncryptedColumnError."""
    if value is None:
        return None

    text = codec.encode(value)
    try:
        return fields.only(compute(job, [text]))
    except CryptoServeError as cause:
        raise failure(cause) from cause


class ColumnOptions:
    """The options of an encrypted column, as EncryptedString describes them. It is a mixin for an ORM's column type.

    The type sets ``codec`` in its class and calls ``set_options``. Once it knows its table, it sets ``column_name`` to
    "TABLE.COLUMN", unless that was given.
    """

    codec = TEXT
    converting: Optional[str] = None

    def set_options(
        self,
        context: str,
        *,
        strict: Optional[bool] = None,
        associated_data: Optional[bytes] = None,
        bound: bool = False,
        migrating: bool = False,
        column_name: Optional[str] = None,
        converting: Optional[str] = None,
    ) -> None:
        """Stores the options as attributes. An invalid combination raises ValueError."""
        reads_plaintext = bool(converting) or (strict is not None and not strict)
        if reads_plaintext and self.codec is not TEXT:
            raise ValueError(
                f"converting and strict=False are only for text, not for the type {self.codec.name}; "
                "add an encrypted column, and copy the values to it"
            )
        if converting not in (None, SEARCH_PLAINTEXT, SEARCH_INDEX) or converting and strict:
            raise ValueError(f"converting must be {SEARCH_PLAINTEXT!r} or {SEARCH_INDEX!r}, and excludes strict")
        if associated_data and (bound or migrating):
            raise ValueError("associated_data cannot be combined with bound or migrating")

        self.context_name = context  # Django's DecimalField has an attribute named context
        self.associated_data = associated_data
        self.bound, self.migrating = bound, migrating
        self.strict, self.converting = not reads_plaintext, converting
        self.column_name = self._given_name = column_name

    def given_options(self) -> Dict[str, Any]:
        """Returns the keyword arguments that differ from their defaults, for a migration."""
        options: Dict[str, Any] = {name: getattr(self, name) for name in ("associated_data", "bound", "migrating")}
        options |= {"column_name": self._given_name, "converting": self.converting}

        given = {name: value for name, value in options.items() if value}
        if not self.strict and not self.converting:
            given["strict"] = False
        return given

    def name_in_errors(self) -> str:
        """Returns how an error refers to the column."""
        return str(self.column_name)

    def _binding(self, bound: bool) -> Optional[bytes]:
        if not bound:
            return self.associated_data
        if self.column_name is None:
            raise EncryptedColumnError(
                f"a bound {type(self).__name__} is not directly the type of a table's column",
                hint='pass column_name="TABLE.COLUMN"',
            )
        return self.column_name.encode()

    def encoding(self) -> Tuple[str, Optional[bytes]]:
        """Returns the context and the associated data of new values."""
        return self.context_name, self._binding(self.bound)

    def value_job(self) -> Job:
        """Returns the job that gives a canonical text its stored form."""
        return (fields.keep_plaintext_all,) if self.converting else (fields.encrypt_all, *self.encoding())

    def load(self, stored: Sequence[Optional[str]]) -> List[Any]:
        """Returns the Python value, None or the error for each stored value."""
        texts = self.read(stored)
        if self.codec is TEXT:
            return texts
        return [self._decode(text) if isinstance(text, str) else text for text in texts]

    def _decode(self, text: str) -> Any:
        try:
            return self.codec.decode(text)
        except DecryptionError as error:
            return DecryptionError(f"in the column {self.name_in_errors()}, {error}")

    def read(self, stored: Sequence[Optional[str]]) -> List[Any]:
        """Returns the canonical text, None or the error for each stored value."""
        return self.inspect(stored)[0]

    def inspect(self, stored: Sequence[Optional[str]]) -> Tuple[List[Any], List[int]]:
        """Like read, but also returns the positions of the values that are plaintext or have the other binding."""
        results: List[Any] = list(stored)
        sealed, outdated = [], []
        for position, value in enumerate(results):
            if value is None:
                continue
            if isinstance(value, str) and fields.is_sealed(value):  # the database column may have another type
                sealed.append(position)
            elif self.strict:
                results[position] = self._not_encrypted()
            else:
                outdated.append(position)

        for position, result in zip(sealed, fields.decrypt_all(*self.encoding(), [results[p] for p in sealed])):
            results[position] = result

        if self.migrating:
            failed = [p for p in sealed if isinstance(results[p], DecryptionError)]
            binding = self._binding(not self.bound)
            other = fields.decrypt_all(self.context_name, binding, [str(stored[p]) for p in failed])
            for position, result in zip(failed, other):
                results[position] = result
            outdated += failed
        return results, outdated

    def _not_encrypted(self) -> DecryptionError:
        if self.codec is TEXT:
            fix = "if the column is not fully converted, declare it with strict=False until backfill has encrypted it"
        else:
            fix = "if the column's type was changed, change it back, and copy the values to a new encrypted column"
        subject = f"a value in the column {self.name_in_errors()}"
        return fields.not_encrypted(subject, f"{fix}; otherwise the value was altered, so restore it")
