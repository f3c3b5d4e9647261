"""Splits any number of items into batch requests, and maps the per-item errors in their responses."""

from __future__ import annotations

import itertools
from typing import Any, Callable, Dict, Iterable, List, Mapping, Optional, Sequence, Tuple, TypeVar, Union

from .bodies import Base64, base64_of
from .errors import AnswerError, CryptoServeError, RateLimitError, TooLargeError, item_problem
from .protocol import Protocol, Steps
from .request import Request
from .streams import octets

A = TypeVar("A")

# The node's limit.
MAX_ITEMS = 1000
# Well below the node's limit of 16 MiB, so that concurrent batches fit in a caller's share of the request memory.
MAX_BYTES = 1 << 20
# The node's limit, less room for the members outside the item. The node closes the connection on a larger body.
MAX_ITEM_BYTES = (16 << 20) - 1024
# An upper bound on the member names and punctuation of one item.
ITEM_OVERHEAD = 48
# The Retry-After, in seconds, of a request that is too large ever to pass a rate limit.
NEVER = (1 << 31) - 1

AssociatedData = Union[bytes, Sequence[Optional[bytes]], None]  # one value for all items, or one per item
Item = Mapping[str, Base64]  # an item of a request
Builder = Callable[[Any], Request[Any]]  # a function of the calls module


def item_of(member: str, data: bytes, associated_data: Optional[bytes]) -> Item:
    """Encodes one item. ``member`` is the JSON name of its data."""
    item = {member: base64_of(octets(data, member))}
    if associated_data:
        item["associated_data"] = base64_of(octets(associated_data, "associated_data"))
    return item


def items_of(member: str, values: Iterable[bytes], associated_data: AssociatedData = None) -> List[Item]:
    """Encodes all items, so that a TypeError is raised before anything is sent."""
    return [item_of(member, data, extra) for data, extra in pairs_of(values, associated_data)]


def pairs_of(values: Iterable[A], associated_data: AssociatedData) -> Iterable[Tuple[A, Optional[bytes]]]:
    """Pairs each value with its associated data."""
    if isinstance(values, (str, bytes, bytearray, memoryview)):
        raise TypeError(f"a batch must be an iterable of bytes, not {type(values).__name__}")
    values = list(values)
    each: Iterable[Optional[bytes]]
    if associated_data is None or isinstance(associated_data, (str, bytes, bytearray, memoryview)):
        each = itertools.repeat(octets(associated_data or b"", "associated_data"))
    elif len(associated_data) == len(values):
        each = associated_data
    else:
        raise ValueError(f"the batch has {len(values)} items, but associated_data has {len(associated_data)} values")
    return zip(values, each)


def size_of(item: Item) -> int:
    """Returns an upper bound on the length of an item in a request body."""
    return ITEM_OVERHEAD + sum(map(len, item.values()))


def fitting(items: Iterable[Item]) -> int:
    """Returns how many of the leading items fit in one request. The first item always counts, whatever its size."""
    count = total = 0
    for size in map(size_of, items):
        total += size
        if count == MAX_ITEMS or (count and total > MAX_BYTES):
            break
        count += 1
    return count


def send(
    protocol: Protocol, build: Builder, shared: Dict[str, Any], items: Sequence[Item], decode: Callable[[Any], A]
) -> Steps[List[Union[A, CryptoServeError]]]:
    """Sends items in as many requests as necessary, and returns one decoded result or error per item.

    ``shared`` holds the request members other than the items.
    """
    results: List[Union[A, CryptoServeError]] = []
    limit = MAX_ITEMS
    while len(results) < len(items):
        part = list(items[len(results) : len(results) + limit])
        values = [value for item in part for value in item.values()]
        if ITEM_OVERHEAD * len(part) + sum(map(len, values)) > MAX_BYTES:  # faster than calling size_of on each item
            del part[fitting(part) :]
        if size_of(part[0]) > MAX_ITEM_BYTES:
            results.append(TooLargeError("the item exceeds the request size limit of 16 MiB in base64"))
            continue
        try:
            results += yield from request(protocol, build, shared, part, decode)
        except (TooLargeError, RateLimitError) as error:
            if isinstance(error, RateLimitError) and (error.retry_after or 0) < NEVER:
                raise
            # The request exceeds a lower size limit, a rate limit's burst or a whole decryption budget.
            if len(part) == 1:
                results.append(error)
            else:
                limit = len(part) // 2
    return results


def request(
    protocol: Protocol, build: Builder, shared: Dict[str, Any], items: List[Item], decode: Callable[[Any], A]
) -> Steps[List[Union[A, CryptoServeError]]]:
    """Sends items in one request, and returns one decoded result or error per item."""
    answer = yield from protocol.call(build({**shared, "items": items}))
    results = answer.get("results", [])
    if len(results) != len(items):
        raise AnswerError(f"the response has {len(results)} results for {len(items)} items")
    names = {"APPLICATION": protocol.tokens.app_id, "CONTEXT": shared.get("context", "")}
    return [item_problem(result["error"], names) if "error" in result else decode(result) for result in results]
