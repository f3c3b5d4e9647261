"""Rejects encrypted attributes in the dictionaries of a bulk write, where SQLAlchemy ignores all but columns."""

from __future__ import annotations

import functools
import importlib
from typing import Any

import sqlalchemy

from . import row_models
from .sql_guard import EncryptedColumnError


def rejection(mapper: Any, name: str) -> EncryptedColumnError:
    """Returns the error for a dictionary that names an encrypted attribute."""
    return EncryptedColumnError(
        f"a dictionary of values cannot set the encrypted attribute {mapper.class_.__name__}.{name}",
        hint="set it on objects, and pass them to add_all or bulk_save_objects",
    )


def _guarded(write: Any) -> Any:
    @functools.wraps(write)
    def guarded(mapper: Any, mappings: Any, *args: Any, **kwargs: Any) -> Any:
        for name in row_models.attributes_of(mapper):
            mappings = list(mappings)  # dictionaries, or the object states of bulk_save_objects
            if any(name in row.keys() for row in mappings if hasattr(row, "keys")):
                raise rejection(mapper, name)
        return write(mapper, mappings, *args, **kwargs)

    return guarded


def install() -> None:
    """Wraps the two functions behind all ORM bulk writes, because no event receives all of their dictionaries."""
    module = "persistence" if sqlalchemy.__version__.startswith("1.") else "bulk_persistence"
    persistence = importlib.import_module(f"sqlalchemy.orm.{module}")
    for name in ("_bulk_insert", "_bulk_update"):
        setattr(persistence, name, _guarded(getattr(persistence, name)))
