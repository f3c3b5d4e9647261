"""File output follows the CLI's rules, in the blocking and the asyncio version."""

import asyncio
import errno
import os
import signal
import stat
import struct
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, AsyncIterator, Callable, Iterable, Iterator, Tuple

import pytest

from cryptoserve_appliance import files, output

Save = Callable[..., None]
ACL = "system.posix_acl_access"

KILLED = """
import os, sys
from cryptoserve_appliance import output

target, number, linkable, moment = sys.argv[1:]
def kill(*_):
    os.kill(os.getpid(), int(number))

def pieces():
    yield b"secret" * 100_000
    if moment == "writing":
        kill()

if linkable == "False":
    os.O_TMPFILE = os.O_DIRECTORY
if moment == "publishing":
    replace = os.replace
    os.replace = lambda *paths: kill() or replace(*paths)
output.save(target, pieces())
"""


async def awaited(pieces: Iterable[bytes]) -> AsyncIterator[bytes]:
    for piece in pieces:
        yield piece


def failing() -> Iterator[bytes]:
    yield b"partial"
    raise RuntimeError("the stream failed")


def access(path: Path) -> Tuple[int, int, int]:
    status = path.stat()
    return status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode)


@pytest.fixture(params=["blocking", "asyncio", "without O_TMPFILE"])
def save(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Save:
    if request.param == "asyncio":
        return lambda target, pieces, **options: asyncio.run(output.save_async(target, awaited(pieces), **options))
    if request.param == "without O_TMPFILE":
        monkeypatch.setattr(os, "O_TMPFILE", os.O_DIRECTORY)  # as an old kernel reads the flag
    return output.save


@pytest.fixture
def old(tmp_path: Path) -> Path:
    """An existing target, which belongs to another user if the tests run as root."""
    path = tmp_path / "old"
    path.write_bytes(b"old content")
    path.chmod(0o664)
    if os.geteuid() == 0:
        os.chown(path, 1234, 5678)
    return path


def test_new_file_is_private(save: Save, tmp_path: Path) -> None:
    path = tmp_path / ("n" * 255)
    save(path, [b"a", b"b"])
    assert path.read_bytes() == b"ab" and access(path)[2] == 0o600 and list(tmp_path.iterdir()) == [path]


@pytest.mark.parametrize("may_chown", [True, False])
def test_replacement_keeps_access(save: Save, old: Path, may_chown: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    def deny(*_: Any) -> None:
        raise PermissionError(errno.EPERM, "fchown")

    if not may_chown:
        monkeypatch.setattr(os, "fchown", deny)
    before = access(old)

    save(old, [b"new"])

    assert old.read_bytes() == b"new" and access(old) == before and list(old.parent.iterdir()) == [old]


def test_replacement_keeps_acl(save: Save, old: Path) -> None:
    """Without the ACL, its mask would become the access of the file's group."""
    entries = [(1, 6, -1), (2, 4, 4321), (4, 0, -1), (16, 4, -1), (32, 0, -1)]  # owner, a user, group, mask, others
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    os.setxattr(old, ACL, acl)

    save(old, [b"new"])

    assert os.getxattr(old, ACL) == acl


def test_failure_leaves_the_target(save: Save, old: Path) -> None:
    with pytest.raises(RuntimeError):
        save(old, failing())
    assert old.read_bytes() == b"old content" and list(old.parent.iterdir()) == [old]


@pytest.mark.parametrize(
    "number, linkable, moment",
    [
        (signal.SIGTERM, True, "writing"),
        (signal.SIGKILL, True, "writing"),
        (signal.SIGKILL, False, "writing"),
        (signal.SIGTERM, True, "publishing"),
        (signal.SIGKILL, False, "publishing"),
    ],
)
def test_signal_leaves_no_temporary_file(old: Path, number: int, linkable: bool, moment: str) -> None:
    command = [sys.executable, "-c", KILLED, str(old), str(int(number)), str(linkable), moment]
    run = subprocess.run(command, capture_output=True)  # the pipes stay open until the cleanup shell has ended too

    assert run.returncode == -number, run.stderr
    assert list(old.parent.iterdir()) == [old]
    assert old.read_bytes() in (b"old content", b"secret" * 100_000)


def test_links(save: Save, old: Path, tmp_path: Path) -> None:
    link = tmp_path / "link"
    link.symlink_to("old")
    save(link, [b"new"])
    assert link.is_symlink() and old.read_bytes() == b"new"

    old.unlink()
    with pytest.raises(FileNotFoundError, match="remove the link"):
        save(link, [b"new"])
    assert not old.exists()


def test_bad_target_fails_before_the_stream_starts(save: Save, tmp_path: Path) -> None:
    cases = [
        ("", ValueError),
        (str(tmp_path), IsADirectoryError),
        (f"{tmp_path}/missing/", IsADirectoryError),
        (f"{tmp_path}/missing/file", FileNotFoundError),
    ]
    for target, error in cases:
        with pytest.raises(error):
            save(target, failing())


def test_named_pipe(save: Save, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pipe, data = tmp_path / "pipe", os.urandom(1 << 20)
    os.mkfifo(pipe)
    monkeypatch.setattr(output, "MAX_BUFFERED", 1000)
    monkeypatch.setattr(output, "READER_TIMEOUT", 0)
    with pytest.raises(OSError, match="no reader"):
        save(pipe, [data])

    monkeypatch.setattr(output, "READER_TIMEOUT", 3600)
    with ThreadPoolExecutor() as threads:
        received = threads.submit(pipe.read_bytes)
        save(pipe, [data, b"end"])
        assert received.result() == data + b"end" and pipe.is_fifo()


def test_full_pipe_does_not_block_the_event_loop() -> None:
    reader, writer = os.pipe()
    data, received = os.urandom(1 << 20), bytearray()

    async def program() -> None:
        asyncio.get_running_loop().add_reader(reader, lambda: received.extend(os.read(reader, 1 << 16)))
        await output.save_async(f"/dev/fd/{writer}", awaited([data]))

    asyncio.run(program())
    os.close(writer)
    with open(reader, "rb") as rest:
        assert received + rest.read() == data


def test_standard_output(save: Save, capfdbinary: pytest.CaptureFixture[bytes]) -> None:
    os.write(1, b"before ")
    with pytest.raises(RuntimeError):
        save("/dev/stdout", failing())
    save("/dev/stdout", [b"result"])
    os.write(1, b" after")

    assert capfdbinary.readouterr().out == b"before result after"


def test_device(save: Save) -> None:
    terminal, device = os.openpty()
    with open(terminal, "rb", buffering=0) as screen, open(device, "wb"):
        save(os.ttyname(device), [b"x"])
        assert screen.read(1) == b"x"


def test_source_is_replaced_only_by_a_complete_result(save: Save, old: Path) -> None:
    with open(old, "rb") as source, open(old, "ab", buffering=0) as log:
        with pytest.raises(ValueError, match="same file"):
            save(f"/dev/fd/{log.fileno()}", [b"new"], source=source)

        def appending() -> Iterator[bytes]:
            yield source.read()
            log.write(b", appended")

        with pytest.raises(OSError, match="changed while"):
            save(old, appending(), source=source)
        assert old.read_bytes() == b"old content, appended"

    with open(old, "rb") as source:
        save(old, map(bytes.upper, source), source=source)
    assert old.read_bytes() == b"OLD CONTENT, APPENDED"


def test_credential_is_private(old: Path, tmp_path: Path) -> None:
    user, group, _ = access(old)
    files.write(old, {"access_token": "a"})
    assert access(old) == (user, group, 0o600)

    old.chmod(0o660)
    files.write(old, {"access_token": "b"})
    assert access(old) == (user, group, 0o600 if group == os.getegid() else 0o640)

    os.mkfifo(tmp_path / "pipe")
    with pytest.raises(OSError, match="not a regular file"):
        files.write(tmp_path / "pipe", {"access_token": "a"})
