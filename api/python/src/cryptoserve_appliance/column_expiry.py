"""Delays a rewrap or count until applications can no longer write under a replaced key version."""

from __future__ import annotations

import asyncio
import logging
import math
import sys
import time
from datetime import datetime, timezone
from typing import Any, Callable, Dict, Optional

from sqlalchemy import exc, util

from . import calls, fields, wire
from .row_binding import RowBinding
from .sql_guard import EncryptedColumnError, encrypted_type

log = logging.getLogger("cryptoserve_appliance")

_LONGEST_WAIT = 80  # seconds; this covers a lifetime of one minute and _ISSUING_LAG
_ISSUING_LAG = 15  # seconds for which a node that misses a rotation can issue the replaced version's message keys
_CLOCK_MARGIN = 60  # seconds by which the local clock may be ahead of the node's


def await_message_keys(context: str) -> str:
    """Returns the ID of a context's active key version, once no application can write under another."""
    waited = 0
    while True:
        detail = fields.call(calls.read_context(context))
        remaining = _remaining(detail)
        if remaining <= 0:
            return detail["key_id"]

        waited += remaining
        if waited > _LONGEST_WAIT:
            raise _too_early(context, remaining)

        log.warning("waiting %d s for the message keys of a replaced key version of %s to expire", remaining, context)
        _sleep(remaining)


def count_settled(binding: Optional[RowBinding], source: Any, count: Callable[[], Dict[str, int]]) -> Dict[str, int]:
    """Runs a count while applications can write only under the active key version of the column's context."""
    context = binding.context if binding else getattr(encrypted_type(source), "context", None)
    if context is None:
        return _require_no_versions(source, count())

    active = await_message_keys(context)
    counts = count()

    if fields.call(calls.read_context(context))["key_id"] != active:
        error = EncryptedColumnError(
            f"the key of {context} was rotated during the count", hint="rewrap the column and count again"
        )
        error.retryable = True
        raise error
    return counts


def _require_no_versions(source: Any, counts: Dict[str, int]) -> Dict[str, int]:
    """Rejects a count of key versions in a column without a context, whose message keys cannot be looked up."""
    if counts.keys() - {"plaintext", "unknown"}:
        raise EncryptedColumnError(
            f"the column {source.name} holds ciphertexts, but its type names no context",
            hint="count an EncryptedString column or an encrypted_attribute",
        )
    return counts


def _remaining(detail: wire.ContextDetail) -> int:
    """Returns the seconds for which message keys of a replaced version remain valid.

    If the node does not report them, it estimates them from the last rotation and the current lifetime.
    """
    if "message_keys_expire_in" in detail:
        return detail["message_keys_expire_in"]

    lifetime = detail.get("client_key_seconds", 0)
    if lifetime == 0 or len(detail["versions"]) < 2:
        return 0

    whole_seconds = detail["versions"][0]["created_at"][:19]  # the node reports UTC
    rotated = datetime.fromisoformat(whole_seconds).replace(tzinfo=timezone.utc).timestamp()
    return math.ceil(rotated + lifetime + _ISSUING_LAG + _CLOCK_MARGIN - time.time())


def _too_early(context: str, seconds: int) -> EncryptedColumnError:
    expiry = datetime.fromtimestamp(math.ceil(time.time() + seconds), timezone.utc)
    error = EncryptedColumnError(
        f"applications may still write with message keys of a replaced key version of {context}",
        hint=f"try again in {seconds} s, at {expiry:%Y-%m-%dT%H:%M:%SZ}",
    )
    error.retryable = True
    error.retry_after = seconds
    return error


def _sleep(seconds: float) -> None:
    """Sleeps, and lets the event loop run if the caller is inside SQLAlchemy's ``run_sync``."""
    if "greenlet" in sys.modules:
        pause = asyncio.sleep(seconds)
        try:
            util.await_only(pause)
            return
        except exc.MissingGreenlet:
            pause.close()

    time.sleep(seconds)
