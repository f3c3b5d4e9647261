"""The timeout of calls that wait for the HSM to generate a key."""

from typing import Any, List

import httpx
import pytest

from cryptoserve_appliance import Client, ConnectionFailed, calls


@pytest.mark.parametrize(("options", "want"), [({}, [1800, 30]), ({"timeout": 30.0}, [30, 30])])
def test_key_generation_gets_one_long_attempt(monkeypatch: pytest.MonkeyPatch, options: Any, want: List[int]) -> None:
    timeouts = []

    def send(_: httpx.Client, request: httpx.Request, **__: Any) -> httpx.Response:
        if request.method == "POST":
            timeouts.append(request.extensions["timeout"]["read"])
        raise httpx.ReadTimeout("timed out")

    monkeypatch.setattr(httpx.Client, "send", send)
    with Client("https://node.invalid", "token", **options) as client:
        for request in (calls.rotate_key("slow"), calls.disable_key("slow")):
            with pytest.raises(ConnectionFailed):
                client.send(request)
    assert timeouts == want
