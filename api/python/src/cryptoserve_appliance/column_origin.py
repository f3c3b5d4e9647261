"""Compares the key IDs in ciphertext headers with the key versions of the configured credential's tenant."""

from __future__ import annotations

import re
from typing import Collection, Iterator, Optional, Tuple

from . import calls, fields
from .errors import AuthorizationError, NotFoundError

NO_ACCESS = (AuthorizationError, NotFoundError)

_ASIDE = "_aside."  # a context that is set aside is renamed to _aside.ID.NAME
_NAME_IN_ID = 64  # characters


def credential() -> Tuple[str, str]:
    """Returns the cluster and the tenant of the configured credential."""
    tenant = fields.call(calls.read_current_application())["tenant"]
    return fields.call(calls.state())["cluster"], tenant


def holder(context: str, key_ids: Collection[str]) -> Optional[str]:
    """Returns the current name of the context that has, or had, the given name and has one of the key versions.

    Destroyed versions are included. Imported ones are not, because a context does not list them.
    """
    for name in _current_names(context):
        try:
            versions = fields.call(calls.read_context(name))["versions"]
        except NO_ACCESS:
            continue
        if any(version["key_id"] in key_ids for version in versions):
            return name
    return None


def is_native(context: str, key_id: str) -> bool:
    """Whether a cluster generated a key ID for a context of this name. Upstream's IDs have a shorter suffix."""
    return re.fullmatch(f"key_{re.escape(context[:_NAME_IN_ID])}_[0-9a-f]{{16}}", key_id) is not None


def _current_names(context: str) -> Iterator[str]:
    yield context

    after = None
    while True:
        page = fields.call(calls.list_contexts(prefix=_ASIDE, after=after))
        yield from (other["name"] for other in page["contexts"] if other["name"].endswith(f".{context}"))
        after = page.get("next")
        if not after:
            return
