"""Tracks which nodes of a cluster are up, and probes them in the background."""

from __future__ import annotations

import contextvars
import functools
import os
import re
import threading
import time
from concurrent.futures import Future
from typing import Callable, Dict, List, Optional, Tuple, TypeVar

from .silence import Silence

A = TypeVar("A")

READY = "/health/ready"
LIVE = "live"  # the kind of a liveness probe, which requests READY with a short timeout
SLOW = 0.2  # seconds after which a pending call starts a liveness probe
OVERDUE = 0.8  # seconds after which a pending call makes new calls prefer another node
LIVE_TIMEOUT = 0.4  # minimum, in seconds; a distant node gets twice the duration of its last readiness probe
READY_TIMEOUT = 2.0
PROBE_INTERVAL = 1.0  # minimum seconds between readiness probes of a node that is down
DISCOVERY_INTERVAL = 1.0  # minimum seconds between requests for the cluster's addresses
LEARNED_WAIT = 1.0  # seconds that a failed call waits for the readiness probes of learned nodes
MAX_LEARNED = 64

_BASE_URL = re.compile(r"https://([a-z0-9._-]+|\[[0-9a-f:.]+\])(:[0-9]{1,5})?")

# Sends a GET request, given the node, path and timeout. Returns the status, or None if there was no response.
Get = Callable[[str, str, float], Optional[int]]


def background(work: Callable[[], A]) -> Future[A]:
    """Runs work in a daemon thread, which never delays process exit. Runs it directly if no thread can be started."""
    future: Future[A] = Future()
    future.set_running_or_notify_cancel()  # a waiter that gives up must not cancel the result for others

    def run() -> None:
        try:
            future.set_result(work())
        except BaseException as error:
            future.set_exception(error)

    try:
        threading.Thread(target=contextvars.copy_context().run, args=(run,), name="cryptoserve", daemon=True).start()
    except RuntimeError:  # the interpreter is exiting, or the process is at its thread limit
        run()
    return future


class Nodes:
    """The nodes of a cluster, in order of preference.

    ``addresses`` holds the configured nodes. A node that the cluster has reported is used only while all of them are
    down, and only after it has passed a readiness probe, because a client may be able to reach only a load balancer.

    Threads and tasks share it without a lock, so a fork cannot leave it locked. A race costs at most an extra probe.
    """

    def __init__(self, addresses: List[str], get: Get) -> None:
        self.addresses = addresses
        self.discovers = False  # whether to ask the cluster for its addresses
        self.learned: List[str] = []
        self._next_discovery = 0.0
        self._verified: Dict[str, bool] = {}  # whether a learned node passed its last probe and has not failed since
        self._get = get
        self.silence = Silence()
        self._last_survey = float("-inf")
        self.probed = len(addresses) < 2
        self._down: Dict[str, Tuple[bool, float]] = {}  # whether the node is unresponsive, and when it last failed
        self._next_probe: Dict[str, float] = {}
        self._avoided_until: Dict[str, float] = {}
        self._latency: Dict[str, float] = {}
        self._probes: Dict[Tuple[int, str, str], Future[bool]] = {}  # by process ID, node and kind

    def first_probes(self) -> Dict[Future[bool], str]:
        """On the first call, starts a readiness probe of every node and returns the probes with their nodes."""
        if self.probed:
            return {}
        self.probed = True
        return {self._probe(node, READY, self._check_ready): node for node in self.addresses}

    def prefer(self, first: str) -> None:
        """Moves a node to the front."""
        self.addresses = [first] + [node for node in self.addresses if node != first]

    def add(self, addresses: List[str]) -> None:
        """Appends the nodes that are not known yet."""
        self.addresses = list(dict.fromkeys(self.addresses + addresses))

    def discovery_due(self) -> bool:
        """Whether the next request should ask for the cluster's addresses."""
        return self.discovers and time.monotonic() >= self._next_discovery

    def learn(self, responder: str, header: Optional[str]) -> None:
        """Replaces the learned nodes with those in a Cluster-Servers header, unless that is absent or invalid."""
        found = (header or "").lower().replace(",", " ").split()
        if header is None or len(found) > MAX_LEARNED or not all(map(_BASE_URL.fullmatch, found)):
            return
        self._next_discovery = time.monotonic() + DISCOVERY_INTERVAL
        # A promoted standby is a single node, which does not list itself.
        self.learned = [node for node in dict.fromkeys([*found, responder]) if node not in self.addresses]

    def search(self) -> List[Future[bool]]:
        """If no node is up, probes the learned nodes. Returns the probes of those that did not time out before."""
        if self.has_alternative(""):
            return []
        probes, now = [], time.monotonic()
        for node in self.learned:
            unresponsive = self._down.get(node, (False, 0.0))[0]
            probe = self._probes.get((os.getpid(), node, READY))
            if now >= self._next_probe.get(node, 0.0):
                self._next_probe[node] = now + PROBE_INTERVAL
                probe = self._probe(node, READY, self._check_ready)
            if probe and not unresponsive:
                probes.append(probe)
        return probes

    def usable(self) -> List[str]:
        """Returns the configured nodes, then the learned nodes that are known to be ready."""
        return self.addresses + [node for node in self.learned if self._verified.get(node)]

    def pick(self, avoid: str = "") -> str:
        """Returns the first node that is up, and starts the readiness probes that are due.

        If all nodes are down, it prefers those that fail fast to unresponsive ones, and then the oldest failure.
        It returns ``avoid`` only if no other node is up, and prefers a configured node without overdue calls.
        """
        down = self._down.copy()
        now = time.monotonic()
        overdue = {node for node, until in self._avoided_until.copy().items() if now < until}
        if not (down or avoid or overdue) or len(self.addresses) + len(self.learned) < 2:
            return self.addresses[0]

        for node in down:
            if node in self.addresses and now >= self._next_probe.get(node, 0.0):
                self._next_probe[node] = now + PROBE_INTERVAL
                self._probe(node, READY, self._check_ready)

        def rank(node: str) -> Tuple[Tuple[bool, float], bool, bool, bool]:
            return down.get(node, (False, float("-inf"))), node == avoid, node not in self.addresses, node in overdue

        return min(self.usable(), key=rank)

    def still_pending(self, node: str, sent: float) -> None:
        """Notes that a call, which was sent at the given monotonic time, has no response yet.

        New calls avoid a node with overdue calls. Otherwise they would pile up until the node reports its stall, and
        all need a new connection at that moment.
        """
        now = time.monotonic()
        if now - sent >= OVERDUE:
            self._avoided_until[node] = now + OVERDUE

    def failed(self, node: str, unresponsive: bool = False) -> bool:
        """Marks a node as down until a readiness probe succeeds. Returns whether another node is up."""
        now = time.monotonic()
        self._down[node], self._verified[node] = (unresponsive, now), False
        self._next_probe[node] = now + PROBE_INTERVAL
        return self.has_alternative(node)

    def has_alternative(self, node: str) -> bool:
        """Whether a node other than the given one is up."""
        return any(other != node and other not in self._down for other in self.usable())

    def probe_liveness(self, node: str) -> Future[bool]:
        """Probes whether a node still responds and serves, and marks it as down if it does not."""
        return self._probe(node, LIVE, self._check_live)

    def survey(self) -> List[Future[bool]]:
        """Asks every node for any response. It shares no earlier probe, whose packets may have been dropped."""
        return [background(functools.partial(self._responds, node)) for node in self.addresses + self.learned]

    def survey_if_silent(self, seconds: float) -> None:
        """Starts a survey if there has been neither a response nor a survey for that long."""
        now = time.monotonic()
        if now - max(self._last_survey, self.silence.last_response) >= seconds:
            self._last_survey = now
            self.survey()

    def _responds(self, node: str) -> bool:
        status = self._status(node, READY_TIMEOUT)
        if status == 200:
            self._down.pop(node, None)
            self._verified[node] = True
        return status is not None

    def _status(self, node: str, timeout: float) -> Optional[int]:
        self.silence.asked(node)
        status = self._get(node, READY, timeout)
        if status is not None:
            self.silence.heard()
        return status

    def _probe(self, node: str, kind: str, check: Callable[[str], bool]) -> Future[bool]:
        """Starts a probe, or returns the identical one that is still running in this process."""
        key = (os.getpid(), node, kind)
        probe = self._probes.get(key)
        if probe is None or probe.done():
            probe = self._probes[key] = background(lambda: check(node))
        return probe

    def _check_live(self, node: str) -> bool:
        status = self._status(node, max(LIVE_TIMEOUT, 2 * self._latency.get(node, 0.0)))
        alive = status not in (None, 503)
        if not alive:
            self.failed(node, unresponsive=status is None)
            self.search()
        return alive

    def _check_ready(self, node: str) -> bool:
        began, recovering = time.monotonic(), node in self._down
        status = self._status(node, READY_TIMEOUT)
        elapsed = time.monotonic() - began
        if status != 200:
            self.failed(node, unresponsive=elapsed >= READY_TIMEOUT)
            return False
        if recovering:  # the probe may have waited for the node to resume, so its duration is not the latency
            self._down.pop(node, None)
        else:
            self._latency[node] = elapsed
        self._verified[node] = True
        return True
