"""Combines concurrent encrypt and decrypt calls into batch requests.

Calls with the same operation, context, usage and label share a lane, with at most one request in flight. A call that
finds its lane idle is sent immediately, as a single request. Calls that arrive in the meantime are sent as one batch
when that request completes, so there is no timer, and batches grow with the load. A request that must
wait before a retry gives up its lane, so that it delays no other calls.
"""

from __future__ import annotations

import asyncio
import copy
import functools
import os
import threading
from dataclasses import dataclass, field
from typing import Any, Callable, Dict, List, NamedTuple, Optional, Set, Tuple, Union

from . import batches, bodies, calls, labels
from .batches import Builder, Item
from .errors import AuthenticationError, ConnectionFailed, CryptoServeError, UnavailableError
from .protocol import Pause, Protocol, Steps

# A larger call is sent on its own, because it gains little from a batch and would delay the other calls.
MAX_CALL_BYTES = 64 << 10

SINGLE: Dict[str, Builder] = {"encrypt": calls.encrypt, "decrypt": calls.decrypt}
BATCH: Dict[str, Builder] = {"encrypt": calls.encrypt_batch, "decrypt": calls.decrypt_batch}


class Lane(NamedTuple):
    """The request members and the label that all calls in a batch share."""

    operation: str
    context: str
    usage: Optional[str] = None
    label: str = ""

    def shared(self) -> Dict[str, Any]:
        """Returns the members for a request body."""
        return {"context": self.context, "usage": self.usage} if self.usage else {"context": self.context}


@dataclass(eq=False)
class _Call:
    """A queued call."""

    protocol: Protocol
    item: Item = field(repr=False)
    wake: Any  # a threading.Event or an asyncio.Future
    outcome: Any = field(default=None, repr=False)  # a result, an error, or None if the caller must send the item alone
    leads: Optional[List[_Call]] = None  # the batch that this call's thread must send


def alone(protocol: Protocol, lane: Lane, item: Item) -> Steps[Any]:
    """Sends one item as a single request."""
    return protocol.call(SINGLE[lane.operation]({**lane.shared(), **item}), decode=bodies.decode_message)


def _together(lane: Lane, batch: List[_Call]) -> Steps[None]:
    """Sends queued calls in one request, whose timeout starts now, and sets their outcomes."""
    protocol = batch[0].protocol
    items = [call.item for call in batch]
    outcomes: List[Any]
    try:
        if len(batch) == 1:
            outcomes = [(yield from alone(protocol, lane, items[0]))]
        else:
            outcomes = yield from batches.request(protocol, BATCH[lane.operation], lane.shared(), items, dict)
    except (ConnectionFailed, UnavailableError, AuthenticationError) as error:  # no item can cause these
        outcomes = [copy.copy(error) for _ in batch]  # callers must not share a traceback
    except CryptoServeError as error:
        # A limit or policy that rejects the batch may still allow some of its calls.
        outcomes = [error] if len(batch) == 1 else []
    for call, outcome in zip(batch, outcomes):
        call.outcome = outcome


def _holding_lane(steps: Steps[Any], release: Callable[[], None]) -> Steps[Any]:
    """Runs steps, and calls release before each pause."""
    try:
        todo = next(steps)
        while True:
            if isinstance(todo, Pause):
                release()
            try:
                done = yield todo
            except ConnectionFailed as failure:
                todo = steps.throw(failure)
            else:
                todo = steps.send(done)
    except StopIteration as end:
        return end.value
    finally:
        steps.close()


def _once(function: Callable[..., None], *args: Any) -> Callable[[], None]:
    """Returns a function that calls function(*args) the first time, and does nothing afterward."""
    pending = [functools.partial(function, *args)]
    return lambda: pending.pop()() if pending else None


def _take(queue: List[_Call]) -> List[_Call]:
    """Removes and returns the leading calls that fit in one request."""
    batch = queue[: batches.fitting(call.item for call in queue)]
    del queue[: len(batch)]
    return batch


class ThreadCoalescer:
    """Coalesces the calls of threads. The first caller in each batch sends it, so there is no background thread."""

    def __init__(self, run: Callable[[Steps[Any]], Any]) -> None:
        self._run = run
        self._lock = threading.Lock()  # guards _queues and _Call.leads
        self._queues: Dict[Tuple[int, Lane], List[_Call]] = {}  # busy lanes, by process ID
        self._process = os.getpid()

    def submit(self, protocol: Protocol, lane: Lane, item: Item) -> Any:
        """Sends an item and returns its result."""
        key = (os.getpid(), lane)
        if self._process != key[0]:  # a thread of the parent process may have held the lock during the fork
            self._lock, self._process = threading.Lock(), key[0]
        call = _Call(protocol, item, threading.Event())
        release = _once(self._advance, key)
        try:
            with self._lock:
                if key in self._queues:
                    self._queues[key].append(call)
                else:
                    call.leads, self._queues[key] = [call], []
            if not call.leads:
                call.wake.wait()
            if call.leads:
                self._run(_holding_lane(_together(lane, call.leads), release))
        finally:  # also after an interrupt, in which case the other calls in this thread's batch are sent alone
            with self._lock:
                batch, call.leads = call.leads, None
                if not call.wake.is_set() and call in self._queues.get(key, ()):
                    self._queues[key].remove(call)
            if batch:
                release()
                for member in batch:
                    member.wake.set()
        if isinstance(call.outcome, CryptoServeError):
            raise call.outcome
        return self._run(alone(protocol, lane, item)) if call.outcome is None else call.outcome

    def _advance(self, key: Tuple[int, Lane]) -> None:
        """Wakes the thread that sends the next batch of a lane, or marks the lane as idle."""
        with self._lock:
            batch = _take(self._queues[key])
            if batch:
                batch[0].leads = batch
                batch[0].wake.set()
            else:
                del self._queues[key]


class TaskCoalescer:
    """Coalesces the calls of asyncio tasks. A separate task sends each batch, so canceling a call cannot abort one."""

    def __init__(self, run: Callable[[Steps[Any]], Any]) -> None:
        self._run = run
        self._queues: Dict[Tuple[asyncio.AbstractEventLoop, Lane], List[_Call]] = {}  # busy lanes
        self._senders: Set[asyncio.Task[None]] = set()  # the event loop holds only weak references to tasks

    async def submit(self, protocol: Protocol, lane: Lane, item: Item) -> Any:
        """Sends an item and returns its result."""
        loop = asyncio.get_running_loop()
        queue = self._queues.get((loop, lane))
        if queue is None:
            self._queues[loop, lane] = []
            release = _once(self._advance, loop, lane)
            try:
                return await self._run(_holding_lane(alone(protocol, lane, item), release))
            finally:
                release()
        call = _Call(protocol, item, loop.create_future())
        queue.append(call)
        await call.wake
        if isinstance(call.outcome, CryptoServeError):
            raise call.outcome
        return await self._run(alone(protocol, lane, item)) if call.outcome is None else call.outcome

    def _advance(self, loop: asyncio.AbstractEventLoop, lane: Lane) -> None:
        """Starts sending the next batch of a lane, or marks the lane as idle."""
        queue = self._queues[loop, lane]
        queue[:] = [call for call in queue if not call.wake.cancelled()]
        batch = _take(queue)
        if not batch:
            del self._queues[loop, lane]
            return
        release = _once(self._advance, loop, lane)

        def finish(sender: asyncio.Task[None]) -> None:
            self._senders.discard(sender)
            if not sender.cancelled():
                sender.exception()  # each call now runs alone and raises its own exception, so asyncio need not log it
            for call in batch:
                if not call.wake.done():
                    call.wake.set_result(None)
            release()

        steps = labels.pinned(lane.label, _together(lane, batch))
        sender = loop.create_task(self._run(_holding_lane(steps, release)))
        self._senders.add(sender)
        sender.add_done_callback(finish)


Coalescer = Union[ThreadCoalescer, TaskCoalescer]
