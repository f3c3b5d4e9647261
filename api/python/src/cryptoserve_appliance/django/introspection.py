"""Helpers for any Django model or row, encrypted or not."""

from __future__ import annotations

from typing import Any, Dict, Optional

from django.core.exceptions import FieldDoesNotExist
from django.db.models import F, OrderBy


def field_at(model: Any, path: Any) -> Any:
    """Returns the last field that an ordering or lookup names, as in "-owner__email__exact", or None."""
    if isinstance(path, OrderBy):
        path = path.expression
    if isinstance(path, F):
        path = path.name
    if not isinstance(path, str):
        return None

    field = None
    for name in path.lstrip("-^=@").split("__"):
        try:
            field = model._meta.get_field(name)
        except FieldDoesNotExist:
            break
        model = field.related_model
        if model is None:
            break
    return field


def uncached(row: Any, copies: Optional[Dict[int, Any]] = None) -> Any:
    """Returns a copy of a row and its loaded related rows, without any attribute that was computed from the fields."""
    copies = {} if copies is None else copies  # related rows can refer to each other
    if row is None or id(row) in copies:
        return copies.get(id(row))

    loaded = {field.attname: vars(row)[field.attname] for field in row._meta.fields if field.attname in vars(row)}
    fresh = copies[id(row)] = type(row).from_db(row._state.db, list(loaded), list(loaded.values()))
    fresh._state.fields_cache = {name: uncached(other, copies) for name, other in row._state.fields_cache.items()}
    return fresh
