"""Atomic, durable replacement of regular files, like the Go package atomicfile.

New content stays in a file without a name until it is complete, so a process that is killed leaves nothing behind.
"""

from __future__ import annotations

import errno
import os
import secrets
import shutil
import signal
import stat
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import IO, Iterator, Optional

_ACL = "system.posix_acl_access"
_DESCRIPTORS = "/proc/self/fd"
_UNSUPPORTED = (errno.EINVAL, errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOSYS, errno.EBADF)
# A shell script that removes a file unless it receives a line before its standard input closes.
_REMOVE_IF_ORPHANED = 'trap "" HUP INT TERM; read -r _ || rm -f -- "$1"'


class StagedFile:
    """The new content of a file. Nothing is visible before ``publish``.

    A new file has mode 0600. A replacement keeps the owner and group and, unless it is ``private``, the mode and ACL.
    """

    def __init__(self, path: str, private: bool) -> None:
        self._path = path
        self._directory = os.path.dirname(path)
        self._private = private

        linkable = _create_linkable(self._directory)
        self._is_linkable = linkable is not None
        try:
            self._file: IO[bytes] = linkable or tempfile.TemporaryFile(dir=self._directory)
        except OSError as error:
            raise OSError(error.errno, error.strerror, path) from None  # the temporary name means nothing to the caller

    def write(self, data: bytes) -> None:
        """Appends to the new content."""
        self._file.write(data)

    def sync(self) -> None:
        """Writes the content to disk. Call it before publish."""
        self._file.flush()
        if self._is_linkable:
            os.fsync(self._file.fileno())

    def publish(self) -> None:
        """Creates or replaces the file.

        If the process may not give the new file the old one's owner, it overwrites the old file, which is not atomic.
        """
        with _signals_blocked():
            replaced = self._link() if self._is_linkable else self._copy()
            if not replaced:
                self._overwrite()

        _sync_directory(self._directory)

    def close(self) -> None:
        """Drops the content, unless it was published."""
        with suppress(OSError):  # sync reports the errors that matter
            self._file.close()

    def _link(self) -> bool:
        """Gives the staged file its name. Returns False if it cannot take the old file's owner."""
        if not self._adopt_access(self._file.fileno()):
            return False

        with suppress(FileExistsError):
            _link_descriptor(self._file.fileno(), self._path)
            return True

        with self._sibling() as sibling:  # link(2) cannot replace a file
            _link_descriptor(self._file.fileno(), sibling)
            os.replace(sibling, self._path)
        return True

    def _copy(self) -> bool:
        """Is like _link, for a staged file that cannot be given a name."""
        with self._sibling() as sibling, _removed_if_killed(sibling):
            with open(sibling, "xb", opener=lambda name, flags: os.open(name, flags, 0o600)) as copy:
                if not self._adopt_access(copy.fileno()):
                    return False
                self._copy_to(copy)

            os.replace(sibling, self._path)
        return True

    def _overwrite(self) -> None:
        with open(os.open(self._path, os.O_WRONLY), "wb") as old:
            _reserve(old.fileno(), self._file.seek(0, os.SEEK_END))
            self._copy_to(old)

    def _copy_to(self, file: IO[bytes]) -> None:
        self._file.seek(0)
        shutil.copyfileobj(self._file, file)
        file.truncate()
        os.fsync(file.fileno())

    @contextmanager
    def _sibling(self) -> Iterator[str]:
        """Yields an unused path in the same directory, and removes any file that is left there."""
        path = os.path.join(self._directory, ".new-" + secrets.token_hex(8))
        try:
            yield path
        finally:
            with suppress(OSError):
                os.unlink(path)

    def _adopt_access(self, handle: int) -> bool:
        """Copies the owner and permissions of the file to be replaced, and returns False if that is not permitted."""
        if os.name != "posix":
            return True

        try:
            old = os.stat(self._path)
        except FileNotFoundError:
            return True

        if self._private:
            with suppress(OSError):  # the file then stays private to this process's user
                _adopt_private_access(self._path, old, handle)
            return True

        try:
            os.fchown(handle, old.st_uid, old.st_gid)
            _set_acl(handle, _read_acl(self._path))
            os.fchmod(handle, old.st_mode & 0o777)
        except OSError:
            return False
        return True


def _create_linkable(directory: str) -> Optional[IO[bytes]]:
    """Creates a file that has no name yet, if the platform and the file system support that."""
    if not hasattr(os, "O_TMPFILE") or not os.path.isdir(_DESCRIPTORS):
        return None

    try:
        return open(os.open(directory, os.O_RDWR | os.O_TMPFILE, 0o600), "w+b")
    except OSError:
        return None


def _link_descriptor(handle: int, path: str) -> None:
    # The kernel ignores src_dir_fd for an absolute path, but only with it does Python call linkat(2), which can follow
    # the link in /proc.
    os.link(f"{_DESCRIPTORS}/{handle}", path, src_dir_fd=handle, follow_symlinks=True)


def _adopt_private_access(path: str, old: os.stat_result, handle: int) -> None:
    """Keeps the owner of a credential, so that a service can still read a token that root has refreshed.

    The group keeps read access only if that was a deliberate choice. A umask alone cannot assign another group.
    """
    group_was_assigned = old.st_gid != os.fstat(handle).st_gid
    was_public = old.st_mode & stat.S_IRWXO
    keeps_group = group_was_assigned and not was_public and not _read_acl(path)
    allowed = stat.S_IRWXU | (stat.S_IRGRP if keeps_group else 0)

    os.fchown(handle, old.st_uid, old.st_gid)
    _set_acl(handle, b"")
    os.fchmod(handle, old.st_mode & allowed)


def _read_acl(path: str) -> bytes:
    """Returns a file's Linux ACL, if any. With an ACL, the group bits of a mode are a mask, not the group's access."""
    if hasattr(os, "getxattr"):
        with _ignoring(errno.ENODATA, *_UNSUPPORTED):
            return os.getxattr(path, _ACL)
    return b""


def _set_acl(handle: int, acl: bytes) -> None:
    """Sets an ACL or, if it is empty, removes the one that the file got from its directory."""
    if acl:
        os.setxattr(handle, _ACL, acl)
    elif hasattr(os, "removexattr"):
        with _ignoring(errno.ENODATA, *_UNSUPPORTED):
            os.removexattr(handle, _ACL)


def _reserve(handle: int, size: int) -> None:
    """Allocates disk space, so that a full disk is noticed before a file is overwritten."""
    if not hasattr(os, "posix_fallocate"):
        return

    before = os.fstat(handle).st_size
    try:
        with _ignoring(*_UNSUPPORTED):
            os.posix_fallocate(handle, 0, size)
    except OSError:
        os.ftruncate(handle, before)
        raise


@contextmanager
def _signals_blocked() -> Iterator[None]:
    """Delays termination signals to this thread, without touching the application's handlers."""
    if not hasattr(signal, "pthread_sigmask"):
        yield
        return

    signals = {signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM}
    signals -= signal.pthread_sigmask(signal.SIG_BLOCK, ())
    try:
        signal.pthread_sigmask(signal.SIG_BLOCK, signals)
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_UNBLOCK, signals)


@contextmanager
def _removed_if_killed(path: str) -> Iterator[None]:
    """Has a shell remove a file if this process dies, which also covers SIGKILL and signals to other threads."""
    command = ["/bin/sh", "-c", _REMOVE_IF_ORPHANED, "sh", path]
    with ExitStack() as stack:
        with suppress(OSError):  # there is no shell
            shell = subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True)
            stack.callback(shell.communicate, b"\n")
        yield


@contextmanager
def _ignoring(*codes: int) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if error.errno not in codes:
            raise


def make_directory(path: Path) -> None:
    """Durably creates a directory with mode 0700, and its parents."""
    missing = [directory for directory in (path, *path.parents) if not directory.exists()]
    path.mkdir(mode=0o700, parents=True, exist_ok=True)

    for directory in missing:
        _sync_directory(str(directory.parent))


def _sync_directory(path: str) -> None:
    """Makes the entries of a directory durable, where the platform and the file system can."""
    try:
        handle = os.open(path, os.O_RDONLY)
    except PermissionError:  # Windows, or a directory that is not readable
        return

    try:
        with _ignoring(*_UNSUPPORTED):
            os.fsync(handle)
    finally:
        os.close(handle)
