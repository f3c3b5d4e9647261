"""Token storage, refresh, revocation and sharing against a real node."""

import asyncio
import base64
import fcntl
import json
import logging
import multiprocessing
import os
import resource
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable, Dict, cast

import pytest

from cryptoserve_appliance import (
    AsyncCryptoServe,
    AuthorizationError,
    Client,
    CryptoServe,
    CryptoServeError,
    CryptoServeNotLoggedInError,
    TokenRefreshError,
    calls,
    files,
    tokens,
)
from cryptoserve_appliance.protocol import Answer, Exchange

from .conftest import Node, tokens_of
from .test_failures import OTHER_CA


def file_of(crypto: CryptoServe) -> Path:
    """Returns the path of an application's token file."""
    assert crypto.app_id
    return Path(tokens_of(crypto).file or "")


def members(file: Path) -> Dict[str, Any]:
    """Returns the parsed token file."""
    found: Dict[str, Any] = json.loads(file.read_text())
    return found


def age(file: Path, seconds: float = -1) -> str:
    """Makes a file's access token expire in the given number of seconds, and returns the modified token."""
    known = members(file)
    head, claims, signature = known["access_token"].split(".")
    changed = json.loads(base64.urlsafe_b64decode(claims + "==")) | {"exp": int(time.time() + seconds)}
    claims = base64.urlsafe_b64encode(json.dumps(changed).encode()).decode().rstrip("=")
    known["access_token"] = f"{head}.{claims}.{signature}"
    file.write_text(json.dumps(known))
    return str(known["access_token"])


def works(crypto: CryptoServe) -> None:
    """Asserts that an encrypt and decrypt round trip succeeds."""
    assert crypto.decrypt(crypto.encrypt(b"hello", "user-pii"), "user-pii") == b"hello"


def again() -> CryptoServe:
    """A new instance of the same application."""
    return CryptoServe("shop", "web", "test")


def test_saved(signed_in: Path) -> None:
    """The token file is readable only by its owner, and later runs use it without a session."""
    crypto = CryptoServe("saved", contexts=["user-pii"])
    file = file_of(crypto)
    assert file.parent == signed_in / "apps" and file.name == f"{crypto.app_id}.json"
    assert (file.stat().st_mode & 0o777, file.parent.stat().st_mode & 0o777) == (0o600, 0o700)
    (signed_in / "credentials.json").unlink()
    other = CryptoServe("saved")
    assert other.app_id == crypto.app_id
    works(other)


def test_renewal(crypto: CryptoServe, monkeypatch: pytest.MonkeyPatch) -> None:
    """A token is refreshed five minutes before expiry, and the file's other members are preserved."""
    file = file_of(crypto)
    file.write_text(json.dumps(members(file) | {"note": "mine"}))
    old = members(file)["access_token"]
    works(again())
    assert members(file)["access_token"] == old and tokens.RENEW_BEFORE == 300
    monkeypatch.setattr(tokens, "RENEW_BEFORE", 3600)  # treat the token as about to expire
    works(again())
    assert members(file)["access_token"] != old and members(file)["note"] == "mine"


def _access_token(_: int) -> str:
    crypto = again()
    works(crypto)
    return str(tokens_of(crypto).members["access_token"])


def test_many_renew_at_once(crypto: CryptoServe) -> None:
    """Only one of many concurrent processes, threads or tasks refreshes an expired token."""
    old = age(file_of(crypto))
    with multiprocessing.get_context("fork").Pool(10) as pool:
        found = set(pool.map(_access_token, range(10), chunksize=1))
    assert len(found) == 1 and old not in found

    age(file_of(crypto))
    shared = again()
    with ThreadPoolExecutor(20) as pool_of_threads:
        list(pool_of_threads.map(lambda _: works(shared), range(20)))
    renewed = members(file_of(crypto))["access_token"]
    assert tokens_of(shared).members["access_token"] == renewed

    async def program() -> None:
        age(file_of(crypto))
        async with AsyncCryptoServe("shop", "web", "test") as other:
            await asyncio.gather(*(other.encrypt(b"hello", "user-pii") for _ in range(20)))
            assert tokens_of(other).members["access_token"] == members(file_of(crypto))["access_token"] != renewed

    asyncio.run(program())


def test_revoked(crypto: CryptoServe, node: Node) -> None:
    """An application whose refresh token was revoked does not register again, although a user is logged in."""
    with node.owner() as owner:
        owner.send(calls.revoke_tokens(str(crypto.app_id)))
    for instance in (crypto, again()):
        with pytest.raises(TokenRefreshError, match=f"client-key add {crypto.app_id} --save"):
            works(instance)


def unsigned(**claims: object) -> str:
    """Returns a token that every node rejects."""
    return "e30." + base64.urlsafe_b64encode(json.dumps(claims).encode()).decode().rstrip("=") + ".e30"


def test_expired_refresh_token(crypto: CryptoServe, node: Node) -> None:
    """An expired refresh token is replaced, unless the application was deleted or revoked."""
    file = file_of(crypto)
    expired = members(file) | {"access_token": unsigned(exp=1), "refresh_token": unsigned(exp=1)}
    files.write(file, expired)
    works(again())
    with node.owner() as owner:
        owner.send(calls.revoke_tokens(str(crypto.app_id)))
    for app_id in (crypto.app_id, "app_deleted_0123456789abcdef"):
        files.write(file, expired | {"app_id": app_id})
        with pytest.raises(TokenRefreshError):
            works(again())


def test_recreated_node(signed_in: Path) -> None:
    """A rejected client key is replaced only if both the CA and the tenant have changed."""
    file = file_of(CryptoServe("recreated", contexts=["user-pii"]))
    saved = members(file)
    saved["client_key"]["id"] = "ck_unknown"
    ca, tenant = {"ca": OTHER_CA}, {"access_token": unsigned(tid="earlier")}
    for change in (ca, tenant):
        files.write(file, saved | change)
        with pytest.raises(TokenRefreshError):
            works(CryptoServe("recreated"))
    files.write(file, saved | ca | tenant)
    works(CryptoServe("recreated"))


def test_foreign(crypto: CryptoServe) -> None:
    """A token from another appliance passes local checks but is rejected by the server."""
    age(file_of(crypto), 3000)
    works(again())


def test_nobody_signed_in(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    """An application cannot start without tokens or a session."""
    with pytest.raises(CryptoServeError, match="no server is configured.*cryptoserve login"):
        CryptoServe("shop")
    with pytest.raises(CryptoServeNotLoggedInError, match="run 'cryptoserve login' once"):
        CryptoServe("shop", server_url=node.url, ca=node.ca)
    monkeypatch.setenv("CRYPTOSERVE_TOKEN_FILE", "/mistyped.json")
    with pytest.raises(CryptoServeNotLoggedInError, match="/mistyped.json"):
        CryptoServe("shop", server_url=node.url, ca=node.ca)


def test_session_of_another_server(signed_in: Path) -> None:
    """A session token is sent only to the server that issued it."""
    with pytest.raises(CryptoServeNotLoggedInError, match="login --server https://other:8443"):
        CryptoServe("shop", server_url="https://other:8443")
    with Client("https://other:8443") as client:
        assert client._protocol.tokens._token == ""


def test_open_session(signed_in: Path) -> None:
    """A session file that other users can read is rejected."""
    (signed_in / "credentials.json").chmod(0o644)
    with pytest.raises(CryptoServeError, match="chmod 600"):
        CryptoServe("shop")


def test_unwritable(crypto: CryptoServe, caplog: pytest.LogCaptureFixture) -> None:
    """New tokens that cannot be saved are still used, and the stored tokens remain valid."""
    file = file_of(crypto)
    old = age(file)
    other = again()
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    with caplog.at_level(logging.WARNING):
        resource.setrlimit(resource.RLIMIT_FSIZE, (0, limits[1]))  # simulate a full disk
        try:
            sealed = other.encrypt(b"hello", "user-pii")
        finally:
            resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert "kept in memory only" in caplog.text and old not in caplog.text
    assert members(file)["access_token"] == old and not list(file.parent.glob(".*"))
    assert other.decrypt(sealed, "user-pii") == b"hello"
    works(again())


def test_folder_that_cannot_be(signed_in: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """An application works even if its tokens cannot be stored."""
    monkeypatch.setenv("CRYPTOSERVE_TOKEN_FILE", str(signed_in / "credentials.json" / "app.json"))
    works(CryptoServe("nowhere", contexts=["user-pii"]))


def test_token_alone(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    """The token file may contain only an access token, like the one from 'make run'."""
    monkeypatch.setenv("CRYPTOSERVE_TOKEN_FILE", str(node.dir / "app.token"))
    monkeypatch.setenv("CRYPTOSERVE_SERVER", node.url)
    monkeypatch.setenv("CRYPTOSERVE_CA", str(node.dir / "ca.pem"))
    works(CryptoServe("demo"))


def test_context_of_a_wrong_name(crypto: CryptoServe, signed_in: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A denied context does not affect other contexts, even if the token cannot be refreshed."""
    monkeypatch.setattr(tokens, "JUST_MADE", 0)
    (signed_in / "credentials.json").unlink()
    file = file_of(crypto)
    file.write_text(json.dumps(members(file) | {"refresh_token": "ended"}))
    with pytest.raises(AuthorizationError, match="check the context "):
        crypto.encrypt(b"hello", "user-pi")
    works(crypto)


def test_two_appliances(crypto: CryptoServe, node: Node, signed_in: Path) -> None:
    """Tokens for one appliance are never sent to another."""
    other = signed_in / "apps" / "app_other.json"
    other.write_text(json.dumps(members(file_of(crypto)) | {"server": "https://other:8443"}))
    os.utime(other, (time.time() + 60,) * 2)
    assert tokens_of(again()).file == other
    named = CryptoServe("shop", "web", "test", server_url=node.url)
    assert tokens_of(named).file == file_of(crypto)
    works(named)


def test_set_up_anew(crypto: CryptoServe, node: Node) -> None:
    """After a new login, a CA saved for a previous appliance does not interfere."""
    file = file_of(crypto)
    file.write_text(json.dumps(members(file) | {"server": node.url, "ca": OTHER_CA}))
    works(again())


def test_link(crypto: CryptoServe, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Processes that reach the same token file through links share one lock."""
    file, link = file_of(crypto), tmp_path / "link.json"
    link.symlink_to(file)
    monkeypatch.setenv("CRYPTOSERVE_TOKEN_FILE", str(link))
    age(file)
    works(again())
    assert link.is_symlink() and file.with_name(file.name + ".lock").exists()


def test_fork_while_renewing(crypto: CryptoServe) -> None:
    """A process forked while its parent is refreshing can refresh independently."""
    age(file_of(crypto))
    parent = again()
    renewal = tokens_of(parent).token(parent._protocol)
    next(renewal)
    child = multiprocessing.get_context("fork").Process(target=works, args=(parent,))
    child.start()
    renewal.close()
    child.join(60)
    child.kill()
    assert child.exitcode == 0


def test_lock_of_a_forked_process(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A forked child does not keep the file lock, and refresh works without lock support."""
    path = tmp_path / "lock"

    def lock() -> Callable[[], None]:
        with pytest.raises(StopIteration) as done:
            next(files.lock(path))
        return cast(Callable[[], None], done.value.value)

    unlock = lock()
    child = multiprocessing.get_context("fork").Process(target=signal.pause)
    child.start()
    try:
        unlock()
        lock()()
    finally:
        child.kill()
        child.join()
    monkeypatch.setattr(fcntl, "flock", lambda *_: os.close(-1))
    lock()()


def test_secrets_in_errors(crypto: CryptoServe, node: Node) -> None:
    """Text that may reach logs or error trackers contains no plaintext or tokens."""
    for opened, data in ((crypto.decrypt_string, b"\xff4111"), (crypto.decrypt_json, b"4111, 1111")):
        with pytest.raises(CryptoServeError, match="the plaintext is not valid") as caught:
            opened(base64.b64encode(crypto.encrypt(data, "user-pii")).decode(), "user-pii")
        assert caught.value.__context__ is None
    assert node.session not in repr(files.session())
    assert "4111" not in repr(Exchange("POST", "", {"Authorization": "4111"}, b"4111")) + repr(Answer(200, {}, b"4111"))
