"""Validates constraints on a blind index against the encrypted field. The index attribute is not set before a write."""

from __future__ import annotations

import copy
from typing import Any, Iterable, Optional, Set, Tuple

from django.db.models import Model, UniqueConstraint, Value

from .base import BlindIndexField
from .hooks import around


def _by_source(model: Any, names: Iterable[str]) -> Tuple[str, ...]:
    """Replaces the name of each blind index by that of its encrypted field."""
    sources = {field.name: field.source for field in model._meta.fields if isinstance(field, BlindIndexField)}
    return tuple(sources.get(name, name) for name in names)


@around(Model, "_get_unique_checks")
def _get_unique_checks(original: Any, row: Any, exclude: Optional[Set[str]] = None, *args: Any, **kwargs: Any) -> Any:
    indexes = [field for field in row._meta.fields if isinstance(field, BlindIndexField)]
    if not indexes:
        return original(row, exclude, *args, **kwargs)

    excluded = set(exclude or ()) - {index.name for index in indexes}
    excluded |= {index.name for index in indexes if index.source in excluded}

    unique_checks, date_checks = original(row, excluded, *args, **kwargs)
    return list(dict.fromkeys((model, _by_source(model, names)) for model, names in unique_checks)), date_checks


@around(UniqueConstraint, "validate")
def _validate(original: Any, constraint: Any, model: Any, *args: Any, **kwargs: Any) -> Any:
    names = _by_source(model, constraint.fields)
    if names != tuple(constraint.fields):
        constraint = copy.copy(constraint)
        constraint.fields = names
    return original(constraint, model, *args, **kwargs)


@around(Model, "_get_field_expression_map")
def _get_field_expression_map(original: Any, row: Any, *args: Any, **kwargs: Any) -> Any:
    """Gives the expressions in a constraint the indexes that saving the row would write."""
    values = original(row, *args, **kwargs)
    for index in row._meta.fields:
        source = index.source_field if isinstance(index, BlindIndexField) else None
        if source is None or index.name not in values:
            continue

        if source.name not in values:  # its value is invalid or not part of the form
            del values[index.name]
        elif getattr(row, source.attname) is None:
            values[index.name] = Value(None, index)
        else:
            (digest,) = source.indexes_of([source.text_of(getattr(row, source.attname))])
            values[index.name] = Value(digest, index)
    return values
