"""Detects an outage of all nodes, so that calls fail immediately instead of occupying an application's workers."""

from __future__ import annotations

import math
import time
from typing import Iterable, Set

from .errors import ConnectionFailed

TRIAL_INTERVAL = 1.0  # minimum seconds between the calls that are tried during an outage
MEMORY = 10.0  # seconds without a call or a failure after which earlier failures no longer count
MARGIN = 0.05  # the share of the timeout that may be missing, as when a call began just before the last response


class Silence:
    """Measures how long calls have waited since any node last responded. Like Nodes, it is shared without a lock."""

    def __init__(self) -> None:
        self._asked: Set[str] = set()
        self.last_response = -math.inf
        self._waited = 0.0
        self._counted = -math.inf  # the end of the last wait that is included in _waited
        self._last_call = -math.inf  # during an outage
        self._cause = ""
        self._next_trial = -math.inf

    def heard(self) -> None:
        """Records a response of any kind."""
        self.last_response = time.monotonic()
        self._waited = 0.0
        self._cause = ""
        self._asked.clear()

    def asked(self, node: str) -> None:
        """Records that a node has had the opportunity to respond."""
        self._asked.add(node)

    def failed(self, node: str, error: ConnectionFailed) -> None:
        """Records a request without a response."""
        self.asked(node)
        self._cause = str(error)

    def extend(self, began: float) -> None:
        """Records that a call has waited in vain since the given monotonic time. Concurrent waits count once."""
        self._forget_before(began - MEMORY)
        now = time.monotonic()
        began = max(began, self.last_response)

        added = now - max(began, self._counted)
        self._waited = max(self._waited + added, now - began)
        self._counted = now

    def lasts(self, seconds: float, nodes: Iterable[str]) -> bool:
        """Whether all the nodes have been silent for that long."""
        if self._waited < seconds * (1 - MARGIN):
            return False

        now = time.monotonic()
        self._forget_before(now - max(MEMORY, seconds))
        self._last_call = now
        return self._waited > 0 and self._asked.issuperset(nodes)

    def _forget_before(self, moment: float) -> None:
        if max(self._counted, self._last_call) < moment:
            self._waited = 0.0

    def trial_due(self) -> bool:
        """Returns true at most once per TRIAL_INTERVAL."""
        now = time.monotonic()
        if now < self._next_trial:
            return False
        self._next_trial = now + TRIAL_INTERVAL
        return True

    def error(self, seconds: float) -> ConnectionFailed:
        """Returns the error of a call that was not sent because of the outage."""
        text = f"the request was not sent, because no node has responded for at least {seconds:g} s"
        cause = self._cause or f"no node responded to a readiness probe; {ConnectionFailed.hint}"
        return ConnectionFailed(text, sent=False, hint=f"the last error was: {cause}", timed_out=True)
