"""The folder ~/.cryptoserve, which the command line and all SDKs share."""

from __future__ import annotations

import json
import logging
import os
import stat
from contextlib import closing, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Callable, Dict, List, Mapping, Optional, Set, Union
from urllib.parse import urlsplit

from .authority import certificates, disclosure
from .errors import CryptoServeError
from .protocol import Pause, Steps
from .streams import replacing

try:
    import fcntl
except ImportError:  # not on Windows: there two programs may renew at once, which the node copes with
    fcntl = None  # type: ignore[assignment]

LOCK_STEP = 0.02
# Replaces a CA that holds no certificate. An empty one would silently select the system's CAs.
NO_CERTIFICATE = "no certificate"

log = logging.getLogger("cryptoserve_appliance")
_reported: Set[Path] = set()  # files whose secrets this process has warned about


def home() -> Path:
    """The folder."""
    return Path(os.environ.get("CRYPTOSERVE_HOME") or Path.home() / ".cryptoserve")


def read(path: Path) -> Dict[str, Any]:
    """The members of a JSON file, or an access token that stands alone; none if there is no such file.

    The member ``ca`` is reduced to its certificates. If it held secrets, the file is scrubbed too.
    """
    members = _parse(path)
    secrets = _reduce_ca(members)
    if secrets:
        outcome = "They were removed from it, but not from copies" if _scrub(path) else "It could not be rewritten"
        if path not in _reported:
            _reported.add(path)
            log.warning("%s contained secrets: %s. %s.", path, secrets, outcome)
    return members


def _reduce_ca(members: Dict[str, Any]) -> str:
    """Keeps only the certificates of the member ``ca``, and describes the secrets that it held, if any."""
    text = str(members.get("ca") or "")
    if text:
        members["ca"] = certificates(text) or NO_CERTIFICATE
    return disclosure(text)


def _scrub(path: Path) -> bool:
    """Rewrites a file without the secrets in its CA, keeping its owner and mode. Reports whether that worked."""
    with closing(lock(lock_of(path))) as locking:
        try:
            next(locking)
            return False  # its tokens are being renewed, which this write must not undo
        except StopIteration as locked:
            unlock = locked.value
    try:
        members, before = _parse(path), path.stat()
        if _reduce_ca(members):
            with replacing(path) as file:
                if os.name == "posix":
                    os.fchown(file.fileno(), before.st_uid, before.st_gid)
                    os.fchmod(file.fileno(), stat.S_IMODE(before.st_mode))
                file.write(_encode(members))
    except OSError:
        return False
    finally:
        unlock()
    return True


def _encode(members: Mapping[str, Any]) -> bytes:
    return json.dumps(members, indent=2).encode() + b"\n"


def _parse(path: Path) -> Dict[str, Any]:
    try:
        text = path.read_text("utf-8-sig").strip()
    except (OSError, ValueError):
        return {}
    if text.count(".") == 2 and text.replace(".", "").replace("-", "").replace("_", "").isalnum():
        return {"access_token": text}
    try:
        members = json.loads(text)
    except ValueError:
        return {}
    return members if isinstance(members, dict) else {}


def write(path: Path, members: Mapping[str, Any]) -> None:
    """Replaces a file in one step. Nobody else can read it."""
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    with replacing(path) as file:
        file.write(_encode(members))


def lock_of(path: Path) -> Path:
    """The lock file of a credential file. All links to a file have the same one."""
    return Path(f"{os.path.realpath(path)}.lock")


def lock(path: Path) -> Steps[Callable[[], None]]:
    """Waits for the lock of a file, which it makes, and returns what ends it. Where none can be made there is none."""
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        handle = os.open(path, os.O_CREAT | os.O_RDWR, 0o600)
    except OSError:
        return lambda: None
    try:
        while fcntl is not None:
            try:
                fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                yield Pause(LOCK_STEP)
            except OSError:  # a file system without locks
                break
    except BaseException:
        os.close(handle)
        raise

    def unlock() -> None:
        if fcntl is not None:
            with suppress(OSError):
                fcntl.flock(handle, fcntl.LOCK_UN)  # also for a process that was forked meanwhile
        os.close(handle)

    return unlock


def servers(names: Union[str, List[str], None]) -> List[str]:
    """The addresses of nodes, from a list or a text with commas."""
    found = []
    for name in names.split(",") if isinstance(names, str) else names or []:
        parts = urlsplit(name.strip())
        if not parts.scheme and not parts.netloc and not parts.path:
            continue
        if parts.scheme != "https" or not parts.hostname or parts.username or parts.query:
            raise CryptoServeError(f"{name.strip()!r} is no address of a node", hint="write it as https://node-1:8443")
        found.append(f"https://{parts.netloc}".lower())
    return found


@dataclass
class Place:
    """Which nodes are asked, and whom their certificates are checked against."""

    nodes: List[str]
    ca: Optional[str] = None  # PEM; the system's CAs without it

    def knows(self, nodes: List[str]) -> bool:
        """Whether one of the nodes is of this place."""
        return any(node in self.nodes for node in nodes)


@dataclass
class Session(Place):
    """What ``cryptoserve login`` left."""

    token: str = field(default="", repr=False)


def session() -> Optional[Session]:
    """The session of the developer who signed in on this machine."""
    path = home() / "credentials.json"
    members = read(path)
    own, original = servers(members.get("server")), servers(members.get("server_url"))
    token = members.get("session_cookie") or members.get("token")
    if not token or not (own or original):
        return None
    if os.name == "posix" and path.stat().st_mode & 0o077:
        raise CryptoServeError(f"others may read {path}", hint=f"run 'chmod 600 {path}', or sign in again")
    if original and not set(original) & set(own):  # the public original's login changes its own members alone
        return Session(original, None, token)
    return Session(own, members.get("ca"), token)


def named(server_url: Union[str, List[str], None]) -> List[str]:
    """The nodes that a program or its environment names."""
    return servers(server_url) or servers(os.environ.get("CRYPTOSERVE_SERVER"))


def place(server_url: Union[str, List[str], None], ca: Optional[str], known: List[Place]) -> Place:
    """The place that a program means: what it names, then its environment, then the files that are known."""
    nodes = named(server_url)
    if not nodes:
        nodes = next((other.nodes for other in known if other.nodes), [])
    if not nodes:
        raise CryptoServeError(
            "no server is named", hint="run 'cryptoserve login --server https://HOST:8443', or set CRYPTOSERVE_SERVER"
        )
    file = ca or os.environ.get("CRYPTOSERVE_CA")
    if file:
        try:
            return Place(nodes, file if "-----BEGIN" in file else Path(file).read_text("utf-8-sig"))
        except (OSError, ValueError) as error:
            raise CryptoServeError(f"cannot read the CA file {file}: {error}") from None
    # All of them, since an appliance may have been set up anew after one of the files was written.
    cas = dict.fromkeys(other.ca for other in known if other.ca and other.knows(nodes))
    return Place(nodes, "\n".join(cas) or None)
