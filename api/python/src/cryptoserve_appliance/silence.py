"""Detects an outage of all nodes, so that calls fail immediately instead of occupying an application's workers."""

from __future__ import annotations

import math
import time
from typing import Iterable, Optional, Set

from .errors import ConnectionFailed

TRIAL_INTERVAL = 1.0  # minimum seconds between the calls that are tried during an outage
MEMORY = 10.0  # seconds without a call or a failure after which earlier failures no longer count


class Silence:
    """The failures since the last response of any node. Like Nodes, it is shared without a lock."""

    def __init__(self) -> None:
        self._asked: Set[str] = set()
        self.last_response = -math.inf
        self._since: Optional[float] = None  # None if no request has failed since the last response
        self._last_failure = -math.inf
        self._last_call = -math.inf
        self._cause = ""
        self._next_trial = -math.inf

    def heard(self) -> None:
        """Records a response of any kind."""
        self.last_response = time.monotonic()
        self._since = None
        self._asked.clear()

    def asked(self, node: str) -> None:
        """Records that a node has had the opportunity to respond."""
        self._asked.add(node)

    def failed(self, node: str, began: float, error: ConnectionFailed) -> None:
        """Records a request without a response, for a call that began at the given monotonic time."""
        self._forget_before(began - MEMORY)
        self.asked(node)
        self._cause = str(error)
        self._last_failure = time.monotonic()

        since = self._since
        self._since = max(self.last_response, began if since is None else min(since, began))

    def lasts(self, seconds: float, nodes: Iterable[str]) -> bool:
        """Whether all the nodes have been silent for that long."""
        if self._since is None:
            return False

        now = time.monotonic()
        self._forget_before(now - max(MEMORY, seconds))
        self._last_call = now

        since = self._since
        return since is not None and self._last_failure >= since + seconds and self._asked.issuperset(nodes)

    def _forget_before(self, moment: float) -> None:
        if max(self._last_failure, self._last_call) < moment:
            self._since = None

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
        return ConnectionFailed(text, sent=False, hint=f"the last error was: {self._cause}", timed_out=True)
