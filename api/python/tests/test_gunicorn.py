"""The blocking client works in each kind of gunicorn worker."""

import contextlib
import http.client
import os
import signal
import socket
import subprocess
import sys
from pathlib import Path
from typing import Iterator, List

import pytest

from .conftest import Node

REQUESTS = 4


@contextlib.contextmanager
def gunicorn(options: List[str]) -> Iterator[int]:
    """Serves wsgi_app, and yields its port. Connections wait in the backlog until a worker is ready."""
    command = [sys.executable, "-m", "gunicorn", "--timeout=0", f"--chdir={Path(__file__).parent}", *options]
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        command += [f"--bind=fd://{listener.fileno()}", "wsgi_app"]
        process = subprocess.Popen(command, pass_fds=[listener.fileno()], start_new_session=True)
    try:
        yield port
    finally:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


@pytest.mark.usefixtures("crypto")
@pytest.mark.parametrize("loading", [[], ["--preload"]], ids=["after fork", "preload"])
@pytest.mark.parametrize(
    "worker, concurrent",
    [("--workers=2", 1), (f"--threads={REQUESTS}", REQUESTS), ("--worker-class=gevent", REQUESTS)],
    ids=["sync", "gthread", "gevent"],
)
def test_concurrent_requests(
    node: Node, home: Path, monkeypatch: pytest.MonkeyPatch, worker: str, concurrent: int, loading: List[str]
) -> None:
    # A second address enables the probes.
    monkeypatch.setenv("CRYPTOSERVE_SERVER", f"{node.url},{node.url.replace('127.0.0.1', 'localhost')}")
    monkeypatch.setenv("HOME", str(home))  # newer versions of gunicorn create a control socket there
    with gunicorn([worker, *loading]) as port, contextlib.ExitStack() as stack:
        connections = {f"/path{n}": http.client.HTTPConnection("127.0.0.1", port, timeout=120) for n in range(REQUESTS)}
        for path, connection in connections.items():
            stack.callback(connection.close)
            connection.request("GET", f"{path}?{concurrent}")
        for path, connection in connections.items():
            assert connection.getresponse().read().decode() == path
