"""Credential files in ~/.cryptoserve, shared with the CLI and the other SDKs."""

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
except ImportError:  # Windows has no fcntl; the server tolerates concurrent refreshes
    fcntl = None  # type: ignore[assignment]

LOCK_STEP = 0.02
# Placeholder for a saved CA that contains no certificate. An empty value would silently select the system's CAs.
NO_CERTIFICATE = "no certificate"

log = logging.getLogger("cryptoserve_appliance")
_reported: Set[Path] = set()  # files whose secrets this process has warned about


def home() -> Path:
    """Returns the credential directory."""
    return Path(os.environ.get("CRYPTOSERVE_HOME") or Path.home() / ".cryptoserve")


def read(path: Path) -> Dict[str, Any]:
    """Reads a JSON credential file or a bare access token. Returns {} if the file is missing or invalid.

    The ``ca`` member is reduced to its certificates. If it contained secrets, the file is scrubbed too.
    """
    members = _parse(path)
    secrets = _reduce_ca(members)
    if secrets:
        outcome = "They were removed from this file, but not its copies" if _scrub(path) else "Rewriting it failed"
        if path not in _reported:
            _reported.add(path)
            log.warning("%s contained secrets: %s. %s.", path, secrets, outcome)
    return members


def _reduce_ca(members: Dict[str, Any]) -> str:
    """Removes everything except certificates from the ``ca`` field, and describes any secrets that it held."""
    text = str(members.get("ca") or "")
    if text:
        members["ca"] = certificates(text) or NO_CERTIFICATE
    return disclosure(text)


def _scrub(path: Path) -> bool:
    """Removes secrets from a file's CA, preserving the owner and mode. Returns whether it succeeded."""
    with closing(lock(lock_of(path))) as locking:
        try:
            next(locking)
            return False  # a refresh is in progress; do not overwrite its tokens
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
    """Atomically replaces a file, with mode 0600."""
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    with replacing(path) as file:
        file.write(_encode(members))


def lock_of(path: Path) -> Path:
    """Returns the lock path of a credential file. Symbolic links share the lock of their target."""
    return Path(f"{os.path.realpath(path)}.lock")


def lock(path: Path) -> Steps[Callable[[], None]]:
    """Acquires a lock file and returns the unlock function. Proceeds without locking if that is not possible."""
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
                fcntl.flock(handle, fcntl.LOCK_UN)  # close alone would not unlock after a fork
        os.close(handle)

    return unlock


def servers(names: Union[str, List[str], None]) -> List[str]:
    """Parses node URLs from a list or a comma-separated string."""
    found = []
    for name in names.split(",") if isinstance(names, str) else names or []:
        parts = urlsplit(name.strip())
        if not parts.scheme and not parts.netloc and not parts.path:
            continue
        if parts.scheme != "https" or not parts.hostname or parts.username or parts.query:
            raise CryptoServeError(f"invalid node URL {name.strip()!r}", hint="use the form https://node-1:8443")
        found.append(f"https://{parts.netloc}".lower())
    return found


@dataclass
class Place:
    """The node URLs of a cluster, and the CA that verifies them."""

    nodes: List[str]
    ca: Optional[str] = None  # PEM; None selects the system CAs

    def knows(self, nodes: List[str]) -> bool:
        """Whether any of the nodes belongs to this cluster."""
        return any(node in self.nodes for node in nodes)


@dataclass
class Session(Place):
    """The session saved by ``cryptoserve login``."""

    token: str = field(default="", repr=False)


def session() -> Optional[Session]:
    """Returns the session of the user who is logged in on this host, if any."""
    path = home() / "credentials.json"
    members = read(path)
    own, original = servers(members.get("server")), servers(members.get("server_url"))
    token = members.get("session_cookie") or members.get("token")
    if not token or not (own or original):
        return None
    if os.name == "posix" and path.stat().st_mode & 0o077:
        raise CryptoServeError(f"{path} is accessible by other users", hint=f"run 'chmod 600 {path}', or log in again")
    # Upstream CryptoServe's CLI updates only its own fields, so a different server there means a newer login.
    if original and not set(original) & set(own):
        return Session(original, None, token)
    return Session(own, members.get("ca"), token)


def named(server_url: Union[str, List[str], None]) -> List[str]:
    """Returns the nodes in server_url, or else in CRYPTOSERVE_SERVER."""
    return servers(server_url) or servers(os.environ.get("CRYPTOSERVE_SERVER"))


def place(server_url: Union[str, List[str], None], ca: Optional[str], known: List[Place]) -> Place:
    """Resolves the nodes and CA from the arguments, then the environment, then the saved credentials."""
    nodes = named(server_url)
    if not nodes:
        nodes = next((other.nodes for other in known if other.nodes), [])
    if not nodes:
        raise CryptoServeError(
            "no server is configured",
            hint="run 'cryptoserve login --server https://HOST:8443', or set CRYPTOSERVE_SERVER",
        )
    file = ca or os.environ.get("CRYPTOSERVE_CA")
    if file:
        try:
            return Place(nodes, file if "-----BEGIN" in file else Path(file).read_text("utf-8-sig"))
        except (OSError, ValueError) as error:
            raise CryptoServeError(f"cannot read the CA file {file}: {error}") from None
    # Trust all saved CAs, because the appliance may have been set up again since a file was written.
    cas = dict.fromkeys(other.ca for other in known if other.ca and other.knows(nodes))
    return Place(nodes, "\n".join(cas) or None)
