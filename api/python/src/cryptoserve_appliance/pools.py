"""Idle connections, and limits on the number of busy ones.

A connection leaves its pool for the duration of a request, and returns only after a complete response. In any other
case it is closed, so no cancellation or interrupt can leave a pool in a broken state.
"""

from __future__ import annotations

import asyncio
import math
import threading
import time
import weakref
from collections import OrderedDict, defaultdict, deque
from contextlib import suppress
from typing import Callable, DefaultDict, Deque, Dict, Generic, Iterator, Optional, Tuple, TypeVar

A = TypeVar("A")

MAX_BUSY = 100  # connections per node
MAX_IDLE = 64
KEEPALIVE = 60.0  # seconds; nodes close an idle connection after two minutes
RECHECK = 1.0  # seconds after which a queued thread checks for a place that an interrupt has freed


class Owned(Generic[A]):
    """Named objects that are created on first use, and again when the owner (the process or event loop) changes."""

    def __init__(self, create: Callable[[], A], owner: Callable[[], object]) -> None:
        self._create = create
        self._owner = owner
        self._state: Tuple[object, Dict[str, A]] = (None, {})

    def _objects(self) -> Dict[str, A]:
        owner, state = self._owner(), self._state
        if state[0] != owner:
            state = self._state = (owner, {})
        return state[1]

    def get(self, name: str = "") -> A:
        """Returns the object with the given name."""
        objects = self._objects()
        return objects.get(name) or objects.setdefault(name, self._create())

    def drain(self) -> Iterator[A]:
        """Removes and yields the current owner's objects."""
        objects = self._objects()
        while objects:
            yield objects.popitem()[1]


class Idle(Generic[A]):
    """The idle connections to all nodes. The caller closes those that it removes. It needs no lock."""

    def __init__(self) -> None:
        self._nodes: DefaultDict[str, Deque[Tuple[float, A]]] = defaultdict(deque)  # with their expiry, oldest first
        self._closed = False

    def take(self, node: str) -> Optional[A]:
        """Removes and returns a node's most recently used connection."""
        try:
            return self._nodes[node].pop()[1]
        except IndexError:
            return None

    def put(self, node: str, connection: A, most: int = MAX_IDLE) -> bool:
        """Keeps a connection, unless the node already has ``most`` idle ones. Returns whether it was kept."""
        idle = self._nodes[node]
        if self._closed or len(idle) >= most:
            return False
        idle.append((time.monotonic() + KEEPALIVE, connection))
        return True

    def expired(self) -> Iterator[A]:
        """Removes and yields the connections that have been idle for too long."""
        now = time.monotonic()
        for node in list(self._nodes):
            yield from self.remove(node, now)

    def displaced_by(self, node: str) -> Iterator[A]:
        """If a node needs a new connection, removes and yields one of another node, so that failovers add none."""
        if self._nodes[node]:
            return
        for other in list(self._nodes):
            if connection := self.take(other):
                yield connection
                return

    def remove(self, node: str, until: float = math.inf) -> Iterator[A]:
        """Removes and yields a node's connections, by default all of them."""
        idle = self._nodes[node]
        with suppress(IndexError):  # another thread took the last one
            while idle and idle[0][0] <= until:
                yield idle.popleft()[1]

    def close(self) -> Iterator[A]:
        """Removes and yields all connections, and accepts no more."""
        self._closed = True
        for node in list(self._nodes):
            yield from self.remove(node)


class Ticket:
    """A thread's place at a Gate."""

    called: threading.Event  # only while the thread is queued


class Gate:
    """Limits the threads that use a node, and admits the others in order.

    Unlike a semaphore, it survives an interrupt at any instruction, because a dropped ticket frees its place.
    """

    def __init__(self) -> None:
        self._admitted: weakref.WeakSet[Ticket] = weakref.WeakSet()
        self._queue: Deque[Ticket] = deque()

    def enter(self, ticket: Ticket, check: Callable[[], float]) -> None:
        """Waits for a place. ``check`` returns the longest wait, or raises. Call ``leave`` in either case."""
        if len(self._admitted) >= MAX_BUSY:
            ticket.called = threading.Event()
            self._queue.append(ticket)
            try:
                while len(self._admitted) >= MAX_BUSY and not ticket.called.is_set():
                    ticket.called.wait(min(check(), RECHECK))
            finally:
                with suppress(ValueError):
                    self._queue.remove(ticket)
        self._admitted.add(ticket)

    def leave(self, ticket: Ticket) -> None:
        """Passes a ticket's place, if it has one, to the first queued thread."""
        if self._queue and ticket in self._admitted:
            with suppress(IndexError):
                successor = self._queue.popleft()
                self._admitted.add(successor)
                successor.called.set()
        self._admitted.discard(ticket)


class Turns:
    """A semaphore for tasks, with a deadline. Older versions of asyncio's can lose a permit to a cancellation."""

    def __init__(self, count: int) -> None:
        self._free = count
        self._queue: OrderedDict[asyncio.Future[bool], None] = OrderedDict()

    async def acquire(self, deadline: float = math.inf) -> bool:
        """Waits for a turn until the given monotonic time, and returns whether it got one."""
        if self._free:
            self._free -= 1
            return True

        loop = asyncio.get_running_loop()
        waiter: asyncio.Future[bool] = loop.create_future()
        self._queue[waiter] = None
        timer = None
        if deadline < math.inf:
            timer = loop.call_later(deadline - time.monotonic(), _resolve, waiter, False)

        try:
            return await waiter
        except asyncio.CancelledError:
            if not waiter.cancelled() and waiter.result():
                self.release()
            raise
        finally:
            self._queue.pop(waiter, None)
            if timer:
                timer.cancel()

    def release(self) -> None:
        """Passes a turn to the first waiting task."""
        while self._queue:
            if _resolve(self._queue.popitem(last=False)[0], True):
                return
        self._free += 1

    async def __aenter__(self) -> None:
        await self.acquire()

    async def __aexit__(self, *_: object) -> None:
        self.release()


def _resolve(waiter: asyncio.Future[bool], result: bool) -> bool:
    if waiter.done():
        return False
    waiter.set_result(result)
    return True
