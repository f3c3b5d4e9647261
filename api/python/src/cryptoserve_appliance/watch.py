"""Decides when a pending request is abandoned."""

from __future__ import annotations

import math
import time
from concurrent.futures import Future
from typing import Optional

from . import advice, nodes
from .errors import ConnectionFailed
from .protocol import Exchange

PROBE_POLL = 0.02  # seconds between checks of a pending liveness probe
LONGEST_WAIT = 60.0  # seconds; sockets and timers need a finite value
CHECKS = 8  # the minimum number of checks per timeout


class Watch:
    """Supervises one Exchange. Whatever waits for the network calls ``check`` before each wait."""

    def __init__(self, todo: Exchange, cluster: Optional[nodes.Nodes] = None) -> None:
        self.todo = todo
        self.sent = False  # set by the transport when it starts to write the request
        self.is_probe = cluster is None
        self._cluster = cluster
        self._began = time.monotonic()
        self._probe: Optional[Future[bool]] = None
        self._next_probe = self._began + nodes.SLOW if todo.watched else math.inf
        self._interval = min(todo.outage_after / CHECKS, LONGEST_WAIT)
        self._observed = self._began
        # A slow request alone must not count as an outage, so all nodes are probed before it times out.
        self._surveys_from = self._began + todo.outage_after / 2

    def check(self) -> float:
        """Returns the seconds until the next check. Raises ConnectionFailed if the request must be abandoned."""
        now = self.observe()
        if now >= self.todo.deadline:
            raise self._abandoned("did not respond before the timeout")
        if self._cluster is None:
            return min(self.todo.deadline - now, LONGEST_WAIT)

        if now >= self._surveys_from:
            self._cluster.survey_if_silent(self.todo.outage_after / 2)
        if now >= self._next_probe:
            self._check_node(self._cluster, now)
        return min(self.todo.deadline, self._next_probe, now + self._interval) - now

    def observe(self) -> float:
        """Returns the monotonic time, and records any stall since the last call.

        While the event loop is blocked or the process is suspended, a response would go unnoticed.
        """
        now = time.monotonic()
        self.todo.unobserved += max(0.0, now - self._observed - 2 * self._interval)
        self._observed = now
        return now

    @property
    def queue_deadline(self) -> float:
        """The monotonic time until which a request without a deadline waits for a free connection."""
        return self._began + self.todo.write_timeout

    def check_queued(self) -> float:
        """Is like ``check``, for a request that waits for a free connection."""
        left = self.queue_deadline - time.monotonic()
        if left <= 0:
            raise self.overloaded()
        return min(self.check(), left)

    def overloaded(self) -> ConnectionFailed:
        """Returns the error of a request that got no connection."""
        return self._abandoned("had no free connection before the timeout")

    def _check_node(self, cluster: nodes.Nodes, now: float) -> None:
        node = self.todo.node
        if self._probe is None:
            cluster.still_pending(node, self._began)
            self._probe = cluster.probe_liveness(node)
        if not self._probe.done():
            self._next_probe = now + PROBE_POLL
            return

        if not self._probe.result() and cluster.has_alternative(node):
            raise self._abandoned("did not respond to a request, and failed a liveness probe")
        self._probe = None
        self._next_probe = now + nodes.SLOW

    def responded(self) -> None:
        """Notes that the response has started. A pause in the body of a stream starts no survey."""
        if self.todo.stream:
            self._surveys_from = math.inf

    def interrupted(self) -> None:
        """Notes that the caller gave up. Callers with short deadlines must also leave an unresponsive node."""
        if self._cluster and self.todo.watched:
            self._cluster.probe_liveness(self.todo.node)

    def _abandoned(self, reason: str) -> ConnectionFailed:
        node = self.todo.node
        hint = advice.for_timeout(node, self.sent)
        return ConnectionFailed(f"{advice.route(node)} {reason}", sent=self.sent, hint=hint, timed_out=True)
