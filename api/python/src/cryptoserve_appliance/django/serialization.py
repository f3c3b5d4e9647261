"""Makes dumps hold ciphertext, and lets only deserialization read it back."""

from __future__ import annotations

from typing import Any, Iterator

from django.core.serializers import python, xml_serializer

from . import hooks
from .base import EncryptedField
from .hooks import around
from .introspection import uncached


@around(python.Serializer, "_value_from_field")
def _value_from_field(original: Any, serializer: Any, row: Any, field: Any) -> Any:
    """Django writes dates and numbers as they are, without asking the field. JSON and YAML build on this format."""
    return field.value_to_string(row) if isinstance(field, EncryptedField) else original(serializer, row, field)


def _without_prefetched(row: Any) -> Any:
    """Returns a copy with its own cache of related rows. copy.copy fails for a model outside the global registry."""
    copy = object.__new__(type(row))
    vars(copy).update(row.__getstate__(), _prefetched_objects_cache={})
    return copy


@around(python.Serializer, "handle_fk_field")
@around(python.Serializer, "handle_m2m_field")
@around(xml_serializer.Serializer, "handle_fk_field")
@around(xml_serializer.Serializer, "handle_m2m_field")
def _handle_relation(original: Any, serializer: Any, row: Any, field: Any) -> Any:
    if not serializer.use_natural_foreign_keys or not hasattr(field.related_model, "natural_key"):
        return original(serializer, row, field)

    row = _without_prefetched(row)  # a related row that is already loaded may have cached a plaintext
    with hooks.setting(hooks.hiding_plaintext, True):
        if not field.many_to_many and field.is_cached(row):
            field.set_cached_value(row, uncached(field.get_cached_value(row)))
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
