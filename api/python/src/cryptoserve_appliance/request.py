"""API requests as values. The functions in ``calls`` build them, and a client sends them."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Generic, Mapping, Optional, TypeVar, Union
from urllib.parse import quote

A = TypeVar("A")


@dataclass(frozen=True)
class Request(Generic[A]):
    """An API request whose response has type ``A``."""

    method: str
    path: str
    body: Optional[Mapping[str, object]] = field(default=None, repr=False)
    query: Mapping[str, Union[str, int, None]] = field(default_factory=dict)
    authenticated: bool = True
    repeatable: bool = False  # safe to execute twice
    raw: bool = False  # the response is bytes rather than JSON
    plan: str = ""
    generates_key: bool = False  # may wait minutes for the HSM
    long_running: bool = False  # the duration grows with the number of records

    def planned(self, digest: str) -> Request[A]:
        """Returns a copy that runs only if its effects still match the ``calls.plan_act`` preview with ``digest``."""
        if not digest:
            raise ValueError("digest is empty; pass the digest from calls.plan_act, or send the request without a plan")
        return replace(self, plan=digest)


def reject_empty(name: str, value: object, default: str) -> None:
    """Rejects an optional argument that is empty, as when it comes from an unset variable. Only None means absent."""
    if value is not None and not value:
        raise ValueError(f"{name} is empty; pass a value, or omit it to {default}")


def one(name: str) -> str:
    """Validates a name or ID and escapes it as a path segment."""
    if not isinstance(name, str) or name in ("", ".", ".."):
        raise ValueError(f"{name!r} is not a valid name or ID")
    return quote(name, safe="")
