"""Makes dumps hold ciphertext, and lets only deserialization read it back."""

from __future__ import annotations

from typing import Any, Iterator

from django.core.serializers import python, xml_serializer

from . import hooks
from .base import EncryptedField
from .hooks import around


@around(python.Serializer, "_value_from_field")
def _value_from_field(original: Any, serializer: Any, row: Any, field: Any) -> Any:
    """Django writes dates and numbers as they are, without asking the field. JSON and YAML build on this format."""
    return field.value_to_string(row) if isinstance(field, EncryptedField) else original(serializer, row, field)


@around(python.Serializer, "handle_fk_field")
@around(python.Serializer, "handle_m2m_field")
@around(xml_serializer.Serializer, "handle_fk_field")
@around(xml_serializer.Serializer, "handle_m2m_field")
def _handle_relation(original: Any, serializer: Any, row: Any, field: Any) -> Any:
    with hooks.setting(hooks.hiding_plaintext, serializer.use_natural_foreign_keys):
        return original(serializer, row, field)


@around(python.Deserializer, "_handle_object")
def _load_python(original: Any, deserializer: Any, data: Any) -> Iterator[Any]:
    with hooks.setting(hooks.deserializing, "python"):  # must not span a yield, which runs the caller's code
        loaded = list(original(deserializer, data))
    return iter(loaded)


@around(xml_serializer.Deserializer, "_handle_object")
def _load_xml(original: Any, deserializer: Any, node: Any) -> Any:
    with hooks.setting(hooks.deserializing, "xml"):
        return original(deserializer, node)
