"""An empty argument, as from an unset variable, never selects a default or drops a check."""

from typing import Any, Dict

import pytest

from cryptoserve_appliance import AsyncClient, AsyncCryptoServe, Client, CryptoServe, calls
from cryptoserve_appliance.testing import Node


@pytest.fixture(autouse=True)
def defaults(home: object, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CRYPTOSERVE_SERVER", "https://127.0.0.1:1")
    monkeypatch.setenv("CRYPTOSERVE_TOKEN", "token")


@pytest.mark.parametrize("kind", [Client, AsyncClient])
@pytest.mark.parametrize("name, value", [("server_url", ""), ("server_url", []), ("server_url", " ,"), ("ca", "")])
def test_connection(kind: Any, name: str, value: object) -> None:
    with pytest.raises(ValueError, match=f"{name} is empty"):
        kind(**{name: value})


@pytest.mark.parametrize("kind", [CryptoServe, AsyncCryptoServe])
@pytest.mark.parametrize("name", ["server_url", "ca", "token_file", "environment"])
def test_application(kind: Any, name: str) -> None:
    with pytest.raises(ValueError, match=f"{name} is empty"):
        kind("shop", **{name: ""})


@pytest.mark.parametrize("name", ["public_key", "padding"])
def test_verification(name: str) -> None:
    options: Dict[str, Any] = {name: ""}
    with pytest.raises(ValueError, match=f"{name} is empty"):
        CryptoServe("shop").verify_signature(b"data", b"signature", "key", **options)


def test_plan() -> None:
    with pytest.raises(ValueError, match="digest is empty"):
        calls.delete_application("app").planned("")


def test_manifest() -> None:
    with pytest.raises(ValueError, match="manifest is empty"):
        Node("")
