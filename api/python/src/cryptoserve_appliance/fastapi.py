"""Encrypted fields for SQLAlchemy and Pydantic, using the same names as upstream CryptoServe.

>>> from cryptoserve_appliance.fastapi import EncryptedString, configure
>>> configure(crypto)
"""

from __future__ import annotations

import base64
import re
import uuid
from typing import Any, Callable, Iterator, Optional, Tuple, Type, TypeVar

from . import model_guard
from .errors import CryptoServeError, DecryptionError
from .service import CryptoServe

M = TypeVar("M")
MARK = "ENC:"
_BASE64 = re.compile(r"[A-Za-z0-9+/]+={0,2}")
_configured: Optional[CryptoServe] = None


def configure(crypto_instance: CryptoServe) -> None:
    """Sets the CryptoServe client that encrypts the fields. Call it before using an encrypted field."""
    global _configured
    _configured = crypto_instance


def _crypto() -> CryptoServe:
    if _configured is None:
        raise CryptoServeError("field encryption is not configured", hint="call configure(crypto) first")
    return _configured


def _is_sealed(value: str) -> bool:
    """Whether a value starts like a ciphertext, as opposed to plaintext that happens to start with the MARK prefix."""
    try:
        return value.startswith(MARK + "A") and b'{"v":' in base64.b64decode(value[len(MARK) :][:12])
    except ValueError:
        return False


def _encrypt(value: object, context: str, associated_data: Optional[bytes]) -> str:
    if not isinstance(value, str):
        raise TypeError(f"an encrypted field takes a str, not {type(value).__name__}")
    try:
        return MARK + _crypto().encrypt_string(value, context, associated_data)
    except UnicodeError:  # the exception holds the plaintext, so do not chain it
        pass
    raise CryptoServeError("the value of an encrypted field is not valid Unicode")


def _is_ciphertext(value: object) -> bool:
    """Like _is_sealed, but also requires the whole value to be base64."""
    return isinstance(value, str) and _is_sealed(value) and _BASE64.fullmatch(value, len(MARK)) is not None


def seal(value: str, context: str, associated_data: Optional[bytes] = None) -> str:
    """Encrypts the value of a field, unless it is encrypted already."""
    return value if _is_ciphertext(value) else _encrypt(value, context, associated_data)


def unseal(value: str, context: str, associated_data: Optional[bytes] = None, strict: bool = False) -> str:
    """Decrypts the value of a field. A value that is not encrypted is returned unchanged, or raises if ``strict``."""
    if _is_sealed(value):
        return _crypto().decrypt_string(value[len(MARK) :], context, associated_data)
    if strict:
        raise DecryptionError("the stored value is not encrypted", hint="check where it came from, then encrypt it")
    return value


class EncryptedStr(model_guard.EncryptedType):
    """The type of a Pydantic field that holds its value encrypted: ``email: EncryptedStr["user-pii"]``.

    Attributes and dumps are ciphertext with Pydantic 1 and 2. ``unseal`` decrypts them.
    """

    context: str
    associated_data: Optional[bytes] = None

    def __new__(cls, context: str) -> Any:
        return cls.__class_getitem__(context)

    def __class_getitem__(cls, context: str) -> Any:
        model_guard.install()
        return type(cls.__name__, (cls,), {"context": context, "__module__": cls.__module__})

    @classmethod
    def _seal(cls, value: Any) -> str:
        return seal(value, cls.context, cls.associated_data)

    @classmethod
    def __get_validators__(cls) -> Iterator[Callable[[object], str]]:
        model_guard.install()
        yield cls._seal  # Pydantic 1

    @classmethod
    def __get_pydantic_core_schema__(cls, _source: object, _handler: object) -> Any:
        from pydantic_core import core_schema  # Pydantic 2

        model_guard.install()
        text = core_schema.str_schema()
        # Encrypt during serialization too, because plaintext can bypass validation, as when a list is changed in
        # place.
        dump = core_schema.plain_serializer_function_ser_schema(cls._seal, return_schema=text)
        return core_schema.no_info_after_validator_function(cls._seal, text, serialization=dump)


def encrypted_field(context: str, associated_data: Optional[bytes] = None) -> Any:
    """The same as EncryptedStr[context], with optional associated data that ``unseal`` must then be given."""
    kind: Any = EncryptedStr(context)
    kind.associated_data = associated_data
    return kind


def encrypt_fields(**contexts: str) -> Callable[[Type[M]], Type[M]]:
    """Makes a Pydantic model encrypt fields after validation: ``@encrypt_fields(email="user-pii")``.

    ``unseal`` decrypts them. An unknown field name or a non-string value raises TypeError.
    """

    def decorate(model: Type[M]) -> Type[M]:
        fields = model_guard.fields_of(model)
        known = {**{field.alias: name for name, field in fields.items()}, **{name: name for name in fields}}
        unknown = sorted(set(contexts) - set(known))
        if unknown:
            raise TypeError(f"{model.__name__} has no field {', '.join(unknown)} to encrypt")
        members = {name: getattr(model, name) for name in ("__module__", "__qualname__", "__doc__")}
        kind: Any = type(model)
        # A recursive model is modified in place rather than subclassed, because its nested instances would still use
        # the original class and would not be encrypted.
        sealed: Type[M] = model if model_guard.is_recursive(model) else kind(model.__name__, (model,), members)
        declared = {known[name]: EncryptedStr(contexts[name]) for name in contexts}
        setattr(sealed, model_guard.DECLARED, {**getattr(model, model_guard.DECLARED, {}), **declared})
        model_guard.protect(sealed)
        return sealed

    return decorate


model_guard.install()

try:
    from sqlalchemy.ext.hybrid import hybrid_property
except ImportError:  # the column types need the optional SQLAlchemy dependency
    pass
else:
    from .sql_guard import Encrypted
    from .sql_guard import EncryptedColumnError as EncryptedColumnError
    from .sql_guard import encrypted_type

    class EncryptedString(Encrypted):
        """The type of a column that is encrypted in the database: ``Column(EncryptedString("user-pii"))``.

        With ``strict``, reading a value that is not encrypted raises DecryptionError. ``associated_data`` binds the
        ciphertext to this column; ``encrypted_attribute`` binds it to a row. Comparisons, ordering and unique
        constraints raise EncryptedColumnError.
        """

        cache_ok = True

        def __init__(
            self, context: str, length: int = 1024, strict: bool = False, associated_data: Optional[bytes] = None
        ) -> None:
            self.context, self.strict, self.associated_data = context, strict, associated_data
            super().__init__(length)

        def encoding(self) -> Tuple[object, ...]:
            """Returns the context and the associated data."""
            return self.context, self.associated_data

        def process_bind_param(self, value: Optional[str], dialect: object) -> Optional[str]:
            """Encrypts a value before it is written."""
            try:
                return None if value is None else _encrypt(value, self.context, self.associated_data)
            except (CryptoServeError, TypeError) as cause:
                error = EncryptedColumnError(f"a column value could not be encrypted: {cause}")
                error.__dict__.update(vars(cause), orig=cause)  # copy attributes such as status_code and retryable
                raise error from cause

        def process_result_value(self, value: Optional[str], dialect: object) -> Optional[str]:
            """Decrypts a value after it is read."""
            return None if value is None else unseal(value, self.context, self.associated_data, self.strict)

    class Ciphertext(Encrypted):
        """The type of the column behind an ``encrypted_attribute``. It accepts only ciphertext."""

        cache_ok = True

        def process_bind_param(self, value: Optional[str], dialect: object) -> Optional[str]:
            """Rejects plaintext."""
            if value is not None and not _is_ciphertext(value):
                raise EncryptedColumnError("this column takes only ciphertext", hint="set the attribute of an object")
            return value

    def encrypted_attribute(column: str, context: str, *, associated_data: bytes, row_key: str) -> Any:
        """An ORM attribute whose ciphertext is bound to its row. Reading it is strict.

        ``column`` names the attribute of a Ciphertext column, and ``row_key`` an immutable, unique attribute (str, int
        or UUID) that must be set first. The ciphertext's associated data is ``associated_data``, a zero byte, and the
        UTF-8 encoding of ``str(key)``.
        """

        def binding(row: object) -> bytes:
            if not isinstance(encrypted_type(getattr(type(row), column)), Ciphertext):
                raise EncryptedColumnError(f"{column} must be a column of type Ciphertext")
            key = getattr(row, row_key)
            if not isinstance(key, (str, int, uuid.UUID)):
                raise EncryptedColumnError(
                    f"{row_key} is not set to a str, int or UUID", hint="set it first, or flush the row to generate it"
                )
            return associated_data + b"\0" + str(key).encode()

        def read(row: object) -> Optional[str]:
            stored = getattr(row, column)
            return None if stored is None else unseal(stored, context, binding(row), strict=True)

        def write(row: object, value: Optional[str]) -> None:
            setattr(row, column, None if value is None else _encrypt(value, context, binding(row)))

        return hybrid_property(read, write, expr=lambda model: getattr(model, column))
