"""A cluster of development nodes on loopback."""

import socket
import subprocess
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Dict

from cryptoserve_appliance import Client, calls


class Cluster:
    """Development nodes that also serve the Vault-compatible API. They stop when the stack closes."""

    def __init__(self, stack: ExitStack, program: str) -> None:
        self._stack = stack
        self._program = program
        self._root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.dir = self._root / "node-0"
        self.nodes: Dict[str, Any] = {}  # processes, by URL

        first = self._start()
        self.nodes[_read(first, "ready")] = first

    def _start(self, *flags: str) -> Any:
        name = f"node-{len(self.nodes)}"
        command = [self._program, "dev", "--dir", str(self._root / name), "--name", name, "--log-level", "error"]
        command += ["--listen", self._reserve_address(), "--cluster", self._reserve_address(), "--vault", *flags]
        process = self._stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
        self._stack.callback(process.kill)
        return process

    def _reserve_address(self) -> str:
        """Linux assigns a bound port to no other socket, but lets a node listen on it while this one does not."""
        holder = self._stack.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{holder.getsockname()[1]}"

    def owner(self) -> Client:
        """Returns a new client that authenticates as the owner."""
        token = (self.dir / "owner.token").read_text().strip()
        return Client(list(self.nodes), token, ca=str(self.dir / "ca.pem"), timeout=300)

    def grow(self) -> None:
        """Adds a node."""
        with self.owner() as owner:
            process = self._start("--join", owner.send(calls.invite_member({}))["code"])
            join = _read(process, "join")
            owner.send(calls.approve_join(join, {"fingerprint": _read(process, "fingerprint")}))
        self.nodes[_read(process, "ready")] = process


def _read(process: Any, word: str) -> str:
    return next(str(line).partition(" ")[2].strip() for line in process.stdout if line.startswith(word + " "))
