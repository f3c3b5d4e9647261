"""Stream inputs."""

from __future__ import annotations

import io
import mmap
import os
import sys
from contextlib import contextmanager, suppress
from typing import IO, Any, AsyncIterable, AsyncIterator, Iterable, Iterator, Optional, Union

PIECE = 256 << 10
MAX_HEAD = 2 + 4096  # a ciphertext's header, with its length

Pieces = Union[IO[bytes], bytes, Iterable[bytes]]


def octets(data: Any, name: str, instead: str = "") -> bytes:
    """Converts a bytes-like object to bytes. Raises TypeError for anything else."""
    if isinstance(data, bytes):
        return data
    if isinstance(data, (bytearray, memoryview)):
        return bytes(data)
    other = f", or use {instead}" if instead else ""
    raise TypeError(f"{name} must be bytes, not {type(data).__name__}; call .encode() on a string{other}")


def _has_size(status: os.stat_result) -> bool:
    """Whether a file's size is reliable. Files in /proc report 0, and those in /sys one page without any blocks."""
    return status.st_size > 0 and (status.st_size != mmap.PAGESIZE or getattr(status, "st_blocks", 1) > 0)


class Source:
    """A stream input: an open file, bytes, or an iterable of chunks. Seekable inputs can be rewound for a retry."""

    def __init__(self, data: Pieces) -> None:
        if isinstance(data, (bytes, bytearray, memoryview)):
            data = io.BytesIO(data)
        self._file: Any = data if hasattr(data, "read") else None
        self._pieces = data
        self._began = False
        self._start: Optional[int] = None
        self._size: Optional[int] = None  # set by fix_length
        with suppress(AttributeError, OSError):  # not a file, or not seekable
            self._start = self._file.tell()

    def __iter__(self) -> Iterator[bytes]:
        self._began = True
        if self._file:
            left = sys.maxsize if self._size is None else self._size
            while piece := octets(self._file.read(min(PIECE, left)), "file content", "a file opened with mode 'rb'"):
                left -= len(piece)
                yield piece
            if self._size is not None and left:
                raise OSError("the file was truncated while it was being read; retry when it is no longer written")
            return
        for piece in self._pieces:
            if octets(piece, "a stream chunk"):
                yield piece

    def rewind(self) -> bool:
        """Rewinds to the initial position and returns whether that succeeded."""
        if self._start is None:
            return not self._began
        self._file.seek(self._start)
        return True

    def length(self) -> Optional[int]:
        """Returns the length in bytes, or None if it is unknown."""
        if self._start is None or self._size is not None:
            return self._size
        end: int = self._file.seek(0, os.SEEK_END)
        self._file.seek(self._start)
        return end - self._start

    def fix_length(self) -> Optional[int]:
        """Returns the length of bytes or a regular file, and ignores data that is appended later.

        Returns None for other inputs, such as decompressors, where seeking may be slow or impossible.
        """
        raw = getattr(self._file, "raw", self._file)
        regular = type(raw) is io.FileIO and _has_size(os.fstat(raw.fileno()))
        size = Source.length(self) if regular or type(raw) is io.BytesIO else None
        if size is None or size < 0:
            return None
        self._size = size
        return self.length()


class AsyncSource:
    """A Source for asyncio, which also accepts asynchronous iterables."""

    def __init__(self, data: Union[Pieces, AsyncIterable[bytes]]) -> None:
        self._awaited = data if isinstance(data, AsyncIterable) else None
        self._source = Source(() if isinstance(data, AsyncIterable) else data)
        self._began = False
        self.length = self._source.length

    def fix_length(self) -> Optional[int]:
        """See Source.fix_length."""
        return None if self._source.fix_length() is None else self.length()

    async def __aiter__(self) -> AsyncIterator[bytes]:
        self._began = True
        if self._awaited is None:
            for piece in self._source:
                yield piece
            return
        async for piece in self._awaited:
            if octets(piece, "a stream chunk"):
                yield piece

    def rewind(self) -> bool:
        """Rewinds to the initial position and returns whether that succeeded."""
        return self._source.rewind() if self._awaited is None else not self._began


class Tally:
    """The length and the first bytes of the data that has passed."""

    def __init__(self) -> None:
        self.length = 0
        self.head = b""

    def add(self, piece: bytes) -> bytes:
        """Counts a chunk and returns it."""
        self.length += memoryview(piece).nbytes
        self.head += piece[: max(0, MAX_HEAD - len(self.head))]
        return piece


class SourceError(Exception):
    """Carries the error of a stream's input past the handlers of connection failures."""


@contextmanager
def unwrapping() -> Iterator[None]:
    """Replaces a SourceError with the error that it carries."""
    try:
        yield
    except SourceError as error:
        raise error.args[0] from error.args[0].__cause__


class Upload:
    """The body of a streaming request. It records what the latest attempt has sent."""

    def __init__(self, source: Union[Source, AsyncSource]) -> None:
        self._source: Any = source
        self.sent: Optional[Tally] = None  # None until the whole input has been sent

    def __iter__(self) -> Iterator[bytes]:
        with self._attempt() as tally:
            for piece in self._source:
                yield tally.add(piece)

    async def awaited(self) -> AsyncIterator[bytes]:
        """Iterates over an AsyncSource."""
        with self._attempt() as tally:
            async for piece in self._source:
                yield tally.add(piece)

    def rewind(self) -> bool:
        """Prepares another attempt, and returns whether that succeeded."""
        self.sent = None
        return bool(self._source.rewind())

    @contextmanager
    def _attempt(self) -> Iterator[Tally]:
        tally = Tally()
        try:
            yield tally
        except Exception as error:
            raise SourceError(error) from None
        self.sent = tally
