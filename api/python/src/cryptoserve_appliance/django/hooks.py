"""Extends methods of Django, which has no extension point for the queries that use a field."""

from __future__ import annotations

import contextlib
import functools
import inspect
from contextvars import ContextVar
from typing import Any, Callable, Iterator, TypeVar

A = TypeVar("A")
Hook = Callable[..., Any]

# The work in progress that changes how a field behaves.
deserializing: ContextVar[str] = ContextVar("deserializing", default="")  # "python" or "xml"
hiding_plaintext: ContextVar[bool] = ContextVar("hiding_plaintext", default=False)
creating_table: ContextVar[bool] = ContextVar("creating_table", default=False)


def around(owner: Any, name: str) -> Callable[[Hook], Hook]:
    """Replaces a method by a function that takes the original method, followed by its arguments.

    If a Django release lacks the method, the import fails, so a guard is never missing silently. The function receives
    keyword arguments by position, up to the first omitted parameter, so only optional ones need Django's names.
    """

    def install(hook: Hook) -> Hook:
        original = getattr(owner, name)
        signature = inspect.signature(original)

        @functools.wraps(original)
        def method(*args: Any, **kwargs: Any) -> Any:
            if kwargs:
                bound = signature.bind(*args, **kwargs)
                args, kwargs = bound.args, bound.kwargs
            return hook(original, *args, **kwargs)

        setattr(owner, name, method)
        return hook

    return install


@contextlib.contextmanager
def setting(variable: ContextVar[A], value: A) -> Iterator[None]:
    """Sets a context variable for a block."""
    token = variable.set(value)
    try:
        yield
    finally:
        variable.reset(token)
