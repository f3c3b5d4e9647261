"""Registration with a developer's session, and the commands that an administrator must run where it is not enough."""

from __future__ import annotations

import shlex
from contextlib import suppress
from typing import List

from . import calls, files, wire
from .errors import (
    AuthorizationError,
    ConflictError,
    CryptoServeError,
    CryptoServeRegistrationError,
    MalformedRequestError,
    TokenRefreshError,
)
from .protocol import Protocol, Steps


def logged_in(protocol: Protocol) -> bool:
    """Whether this host has a saved session for the cluster."""
    try:
        session = files.session()
    except CryptoServeError:
        return False
    return session is not None and session.knows(protocol.nodes.addresses)


def register(
    protocol: Protocol, wanted: wire.RegisterRequest, key: wire.NewClientKey, session: str
) -> Steps[wire.RegisterResponse]:
    """Finds or creates an application. If the user may not grant its contexts, it is created without grants."""
    request = wanted.copy()
    request["client_key"] = key
    with suppress(AuthorizationError):
        try:
            return (yield from protocol.call(calls.register_application(request), session))
        except MalformedRequestError:  # nodes of earlier releases reject the client_key field
            request = wanted
            return (yield from protocol.call(calls.register_application(request), session))
    # An administrator can grant a context only to an application that exists.
    bare: wire.CreateApplicationRequest = {
        "name": wanted["app_name"],
        "team": wanted["team"],
        "environment": wanted["environment"] or "development",
        "description": wanted.get("description", ""),
    }
    with suppress(ConflictError):  # another host created it first
        yield from protocol.call(calls.create_application(bare), session)
    return (yield from protocol.call(calls.register_application(request), session))


def check_access(protocol: Protocol, contexts: List[str]) -> Steps[None]:
    """Raises an error with the command that adds all missing grants. An outage does not prevent a start."""
    if not contexts:
        return
    try:
        app = (yield from protocol.call(calls.read_current_application()))["application"]
    except TokenRefreshError:
        raise
    except CryptoServeError:
        return
    granted = {grant["context"] for grant in app["grants"]}
    prefixes = tuple(g["pattern"][:-1] for g in app.get("prefix_grants", []) if g.get("encrypt") or g.get("decrypt"))
    missing = [name for name in contexts if name not in granted and not name.startswith(prefixes)]
    if missing:
        raise CryptoServeRegistrationError(
            f"{app['name']} has no grant for {', '.join(missing)}",
            hint=f"ask an administrator to run 'cryptoserve app grant {app['id']} {shlex.join(missing)}'",
        )


def unsaved_hint(wanted: wire.RegisterRequest) -> str:
    """Explains how to get a credential that the SDK finds."""
    contexts = ",".join(wanted.get("contexts", ["default"]))
    name, environment, grants = map(shlex.quote, (wanted["app_name"], wanted["environment"], contexts))
    return (
        "run 'cryptoserve login' once, or have an administrator run "
        f"'cryptoserve app create {name} --environment {environment} --grant {grants} --save' here"
    )
