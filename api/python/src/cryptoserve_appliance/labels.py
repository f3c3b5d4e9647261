"""Labels, which tell the audit log on whose behalf an application acts.

A labeled request has the ID ``LABEL.SUFFIX``. The rule for labels is that of the Go package api/requestid, and both are
tested with api/testdata/labels.json.
"""

from __future__ import annotations

import itertools
import re
import secrets
from contextvars import ContextVar, Token
from typing import Any, Callable, Generator, Optional, TypeVar

from .errors import ConnectionFailed

A = TypeVar("A")

# A suffix is a 64-bit number. It is decimal because letters could make an ID look like a password.
SUFFIX_LENGTH = 20
MAX_LENGTH = 64 - len(".") - SUFFIX_LENGTH

# The patterns of engine/redact that can match in the alphabet of a request ID.
_CREDENTIAL = re.compile(r"(?i:cs_(?:session|invite|device|token|secretid)_|csj1_)[\w-]{6}|eyJ[\w-]{10}")
_SHORT_TOKEN = re.compile(r"(?i:cs_pin_)([\w-]{12,})")
_LONG_WORD = re.compile(r"[\w-]{24,}")
_DIGITS_IN_WORD = re.compile(r"[A-Za-z][0-9][a-z]+[0-9][a-z]|[A-Za-z](?:[0-9]+[A-Za-z]+){3}")

_current: ContextVar[str] = ContextVar("label", default="")
current: Callable[[], str] = _current.get  # returns "" outside a labeled block


class Block:
    """A block of code with a label. It supports ``with`` and ``async with``."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._entered: Optional[Token[str]] = None

    def __enter__(self) -> None:
        if self._entered is not None:
            raise RuntimeError("this labeled block is already running; call label() for each block")
        self._entered = _current.set(self._text)

    def __exit__(self, *_: object) -> None:
        entered, self._entered = self._entered, None
        if entered is not None:
            _current.reset(entered)

    async def __aenter__(self) -> None:
        self.__enter__()

    async def __aexit__(self, *_: object) -> None:
        self.__exit__()


def label(text: str) -> Block:
    """Labels the requests of a block, as in ``with label("user-1042"):``. Nodes do not verify labels.

    Raises ValueError for a label that a node would discard. The error does not quote it, because it may be a secret.
    """
    if not isinstance(text, str):
        raise TypeError(f"a label must be a str, not {type(text).__name__}")

    if not text:
        problem = "is empty"
    elif not re.fullmatch(r"[A-Za-z0-9._-]+", text):
        problem = "may contain only ASCII letters, digits, '.', '_' and '-'"
    elif len(text) > MAX_LENGTH:
        problem = f"is longer than {MAX_LENGTH} characters"
    elif _looks_secret(text):
        problem = "looks like a token or password"
    else:
        return Block(text)
    raise ValueError(
        f"the label {problem}; use a lowercase ID, such as user-1042 or a UUID, "
        "instead of an email address, name or credential"
    )


def new_id(text: str) -> str:
    """Returns a request ID with a random suffix."""
    return text + "." + str(secrets.randbits(64)).zfill(SUFFIX_LENGTH)


def pinned(text: str, steps: Generator[Any, Any, A]) -> Generator[Any, Any, A]:
    """Returns protocol steps that have the label wherever they run. Without a label, it returns them unchanged."""
    return _resume_labeled(text, steps) if text else steps


def _resume_labeled(text: str, steps: Generator[Any, Any, A]) -> Generator[Any, Any, A]:
    resume: Callable[[Any], Any] = steps.send
    outcome: Any = None
    try:
        while True:
            with Block(text):  # must not span the yield, or the label would leak to the caller
                todo = resume(outcome)
            try:
                resume, outcome = steps.send, (yield todo)
            except ConnectionFailed as failure:
                resume, outcome = steps.throw, failure
    except StopIteration as end:
        return end.value  # type: ignore[no-any-return]
    finally:
        steps.close()


def _looks_secret(text: str) -> bool:
    is_credential = _CREDENTIAL.search(text) is not None
    is_short_token = any(rest != rest.lower() for rest in _SHORT_TOKEN.findall(text))
    is_random = any(map(_is_random, _LONG_WORD.findall(text)))
    is_password = _has_both_cases(text) and _DIGITS_IN_WORD.search(text) is not None
    return is_credential or is_short_token or is_random or is_password


def _has_both_cases(text: str) -> bool:
    return text not in (text.lower(), text.upper())


def _is_random(word: str) -> bool:
    """Whether a word switches often between lowercase, uppercase and digits, and has few runs of lowercase letters."""
    runs = itertools.groupby(word, lambda character: (character.islower(), character.isupper(), character.isdigit()))
    transitions = len(list(runs)) - 1
    in_syllables = sum(map(len, re.findall(r"[a-z]{3,}", word)))

    is_mixed = _has_both_cases(word) and any(map(str.isdigit, word))
    return is_mixed and transitions * 10 >= len(word) * 3 and in_syllables * 10 <= len(word) * 4
