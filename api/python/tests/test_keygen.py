"""The timeout of calls that wait for the HSM to generate a key, and of other long operations."""

import math
import time
from typing import Any, List

import pytest

from cryptoserve_appliance import Client, ConnectionFailed, calls
from cryptoserve_appliance.protocol import Answer, Exchange


@pytest.mark.parametrize(("options", "want"), [({}, [1800, math.inf, 30]), ({"timeout": 30.0}, [30, 30, 30])])
def test_long_operations_get_one_long_attempt(monkeypatch: pytest.MonkeyPatch, options: Any, want: List[int]) -> None:
    limits = []

    def send(todo: Exchange) -> Answer:
        limits.append(min(todo.read_timeout, todo.deadline - 100))
        raise ConnectionFailed("timed out", sent=True, timed_out=True)

    monkeypatch.setattr(time, "monotonic", lambda: 100.0)
    with Client("https://node.invalid", "token", **options) as client:
        monkeypatch.setattr(client._runner, "_send", send)
        requests: List[Any] = [calls.rotate_key("slow"), calls.create_backup({}), calls.disable_key("slow")]
        for request in requests:
            with pytest.raises(ConnectionFailed):
                client.send(request)
    assert limits == want
