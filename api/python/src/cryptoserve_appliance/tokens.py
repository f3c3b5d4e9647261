"""Loads, registers and refreshes an application's tokens."""

from __future__ import annotations

import base64
import json
import logging
import os
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Dict, List, Optional

from . import calls, files, wire
from .errors import (
    AuthenticationError,
    CryptoServeError,
    CryptoServeNotLoggedInError,
    CryptoServeRegistrationError,
    TokenRefreshError,
)
from .protocol import Pause, Protocol, Steps, Tokens

RENEW_BEFORE = 300.0  # seconds before expiry at which an access token is refreshed
# A token that lacks a requested context is refreshed in case the context was granted later, but only if the token is
# at least this many seconds old.
JUST_MADE = 5.0
NOT_AGAIN = 10.0  # seconds between refresh attempts while the current token is valid

log = logging.getLogger("cryptoserve_appliance")


def claims_of(token: str) -> Dict[str, Any]:
    """Decodes JWT claims (RFC 7519) without verifying the signature. An unparsable token counts as expired."""
    try:
        text = token.split(".")[1]
        return {"exp": 0, **json.loads(base64.urlsafe_b64decode(text + "=" * (-len(text) % 4)))}
    except (IndexError, TypeError, ValueError):
        return {"exp": 0}


class ApplicationTokens(Tokens):
    """Tokens shared by threads, tasks and processes: one refreshes them, and the others read the file."""

    def __init__(self, wanted: wire.RegisterRequest, register: bool, nodes: List[str]) -> None:
        super().__init__()
        self.wanted = wanted
        self._nodes = nodes  # explicitly configured; empty to use the token file's
        self.registers = register
        named = os.environ.get("CRYPTOSERVE_TOKEN_FILE")
        self.file: Optional[Path] = Path(named) if named else self._find()
        self.members: Dict[str, Any] = {}  # contents of the token file, or newer unsaved tokens
        self._ends = 0.0
        self._due = 0.0  # when to refresh the access token
        self._refused = ""
        self._not_again = 0.0
        self._failure: Optional[CryptoServeError] = None
        # One lock per process, because a lock inherited by fork may never be released. Acquired without blocking.
        self._renewing: Dict[int, threading.Lock] = {}
        if self.file:
            self._load()

    @property
    def app_id(self) -> str:
        return str(self.members.get("app_id", ""))

    @property
    def place(self) -> files.Place:
        """The nodes and CA saved in the token file."""
        return files.Place(files.servers(self.members.get("server")), self.members.get("ca"))

    def token(self, protocol: Protocol) -> Steps[str]:
        began = time.time()
        renewing = self._renewing.setdefault(os.getpid(), threading.Lock())
        while True:
            now = time.time()
            if now < self._due or now < min(self._ends, self._not_again):
                return self._access
            if renewing.acquire(blocking=False):
                break
            if now < self._ends:
                return self._access
            yield Pause(files.LOCK_STEP)
        try:
            if self._failure and self._not_again - NOT_AGAIN >= began:
                raise self._failure  # the refresh that this call waited for failed
            self._failure = None
            yield from self._renew(protocol)
        except CryptoServeError as failure:
            self._failure = failure
            if time.time() >= self._ends:
                raise
            self._due = self._ends - RENEW_BEFORE  # the token is still valid for its listed contexts
            log.warning("failed to refresh the tokens of %s; will retry: %s", self.wanted["app_name"], failure)
        finally:
            self._not_again = time.time() + NOT_AGAIN
            renewing.release()
        return self._access

    def refused(self, token: str, context: Optional[str]) -> bool:
        if context is not None:
            # A token does not cover contexts that were granted after it was issued.
            claims = claims_of(token)
            if context in claims.get("contexts", [context]) or time.time() - claims.get("iat", 0) < JUST_MADE:
                return False
            if not self.members.get("refresh_token"):
                return False
        if token == self._access:
            self._refused, self._due, self._not_again = token, 0.0, 0.0
            if context is None:
                self._ends = 0.0
        return True

    def ready(self, protocol: Protocol) -> Steps[None]:
        """Registers the application if it has no tokens yet."""
        if not self.members:
            yield from self.token(protocol)

    @property
    def _access(self) -> str:
        return str(self.members.get("access_token", ""))

    def _find(self) -> Optional[Path]:
        """Returns the application's newest token file."""
        found = []
        for path in (files.home() / "apps").glob("app_*.json"):
            members = files.read(path)
            place = files.Place(files.servers(members.get("server")))
            if self._nodes and place.nodes and not place.knows(self._nodes):
                continue  # never send tokens to a different cluster
            if all(members.get(name) == self.wanted[name] for name in ("app_name", "environment")):  # type: ignore
                with suppress(FileNotFoundError):
                    found.append((path.stat().st_mtime_ns, path))
        return max(found)[1] if found else None

    def _load(self) -> bool:
        """Loads the tokens from the file and returns whether they need no refresh yet."""
        members = files.read(self.file) if self.file else {}
        access = members.get("access_token", "")
        if access and access != self._refused:
            ends = claims_of(access)["exp"]
            # Keep the tokens in memory if they are newer than the file's, as when the file is read-only.
            if ends >= self._ends or not self.members:
                self.members, self._ends, self._due = members, ends, ends - RENEW_BEFORE
        return time.time() < self._due

    def _renew(self, protocol: Protocol) -> Steps[None]:
        self.file = self.file or self._find()
        if self._load():
            return
        unlock = yield from files.lock(
            files.lock_of(self.file) if self.file else files.home() / "apps" / "register.lock"
        )
        try:
            self.file = self.file or self._find()
            if self._load():
                return
            saved = files.read(self.file) if self.file else {}
            refresh = saved.get("refresh_token") or self.members.get("refresh_token")
            if not refresh:
                if self.members:
                    raise TokenRefreshError(
                        f"the access token in {self.file} has expired, and the file contains no refresh token"
                    )
                yield from self._register(protocol)
                return
            try:
                answer = yield from protocol.call(calls.refresh({"refresh_token": refresh}))
            except AuthenticationError as ended:
                try:
                    yield from self._register(protocol)
                except CryptoServeNotLoggedInError:
                    raise TokenRefreshError("the application's tokens have expired or were revoked") from ended
                return
            renewed = {name: answer[name] for name in ("access_token", "refresh_token")}  # type: ignore
            self._keep({**self.members, **renewed})
        finally:
            unlock()

    def _register(self, protocol: Protocol) -> Steps[None]:
        """Finds or creates the application, using the logged-in user's session."""
        session = files.session() if self.registers else None
        name = f"{self.wanted['app_name']} ({self.wanted['environment']})"
        if session is None:
            where = f" in {self.file}" if self.file else ""
            raise CryptoServeNotLoggedInError(f"no saved tokens for {name}{where}")
        if not session.knows(protocol.nodes.addresses):
            raise CryptoServeNotLoggedInError(
                f"no saved tokens for {name}, and your session is for {session.nodes[0]}",
                hint=f"run 'cryptoserve login --server {protocol.nodes.addresses[0]}'",
            )
        try:
            answer = yield from protocol.call(calls.register_application(self.wanted), session.token)
        except AuthenticationError as ended:
            raise CryptoServeNotLoggedInError(
                f"no saved tokens for {name}, and your session has expired", hint="run 'cryptoserve login'"
            ) from ended
        except CryptoServeError as refused:
            raise CryptoServeRegistrationError(f"{name} could not be registered: {refused}") from refused
        nodes = protocol.nodes.addresses
        nodes += [node for node in files.servers(answer.get("servers", [])) if node not in nodes]
        kept = ("app_id", "app_name", "environment", "access_token", "refresh_token")
        members: Dict[str, Any] = {key: answer[key] for key in kept}  # type: ignore[literal-required]
        members["server"] = ",".join(nodes)
        if session.ca and session.ca != files.NO_CERTIFICATE:
            members["ca"] = session.ca
        self.file = self.file or files.home() / "apps" / f"{answer['app_id']}.json"
        self._keep(members)
        missing = set(self.wanted.get("contexts", [])) - set(answer["contexts"])
        if missing:
            log.warning(
                "%s has no grant for %s; ask an administrator to run 'cryptoserve app grant %s CONTEXT'",
                name,
                ", ".join(sorted(missing)),
                answer["app_id"],
            )

    def _keep(self, members: Dict[str, Any]) -> None:
        """Adopts new tokens and saves them for other processes."""
        self.members, self._ends = members, claims_of(members["access_token"])["exp"]
        self._due = self._ends - RENEW_BEFORE
        if self.file is None:
            return
        try:
            files.write(self.file, members)
        except OSError as error:
            # Not fatal: the refresh token in the file remains valid until its successor is used.
            log.warning(
                "the new tokens are kept in memory only because %s cannot be written: %s", self.file, error.strerror
            )
