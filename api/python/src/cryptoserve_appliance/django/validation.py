"""Validates constraints on a blind index against the encrypted field. The index attribute is not set before a write."""

from __future__ import annotations

import copy
from typing import Any, Iterable, Optional, Set, Tuple

from django.db.models import Model, UniqueConstraint, Value

from .base import index_sources
from .hooks import around


def _by_source(model: Any, names: Iterable[str]) -> Tuple[str, ...]:
    """Replaces the name of each blind index by that of its encrypted field."""
    sources = {index.name: source.name for index, source in index_sources(model).items()}
    return tuple(sources.get(name, name) for name in names)


def _excluded(row: Any, exclude: Optional[Set[str]]) -> Set[str]:
    """Excludes a blind index from validation only with its encrypted field. A form excludes all that it lacks."""
    given = set(exclude or ())
    sources = index_sources(row)
    with_source = {index.name for index, source in sources.items() if source.name in given}
    return (given - {index.name for index in sources}) | with_source


@around(Model, "validate_constraints")
def _validate_constraints(original: Any, row: Any, exclude: Optional[Set[str]] = None) -> Any:
    return original(row, _excluded(row, exclude))


@around(Model, "_get_unique_checks")
def _get_unique_checks(original: Any, row: Any, exclude: Optional[Set[str]] = None, *args: Any, **kwargs: Any) -> Any:
    if not index_sources(row):
        return original(row, exclude, *args, **kwargs)

    unique_checks, date_checks = original(row, _excluded(row, exclude), *args, **kwargs)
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
    for index, source in index_sources(row).items():
        if index.name not in values:
            continue

        if source.name not in values:  # its value is invalid or not part of the form
            del values[index.name]
        elif getattr(row, source.attname) is None:
            values[index.name] = Value(None, index)
        else:
            (digest,) = source.indexes_of([source.text_of(getattr(row, source.attname))])
            values[index.name] = Value(digest, index)
    return values
