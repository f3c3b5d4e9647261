"""The application that test_gunicorn serves. It uses its clients on import, which --preload does before the fork."""

import os
import threading
from typing import Any, Callable, Dict, List

from cryptoserve_appliance import CryptoServe, batches, fields

CONTEXT = "user-pii"
batches.MAX_ITEMS = 2  # a few column values then take parallel requests
plain = CryptoServe("shop", environment="test")
coalescing = CryptoServe("shop", environment="test", coalesce=True)
fields.configure(plain)
barriers: Dict[int, threading.Barrier] = {}  # by process ID


def round_trips(text: str) -> bytes:
    """Passes a text through each kind of request."""
    stored = fields.encrypt_all(CONTEXT, None, list(text))
    letters = fields.decrypt_all(CONTEXT, None, list(map(str, stored)))
    data = "".join(map(str, letters)).encode()
    for client in (plain, coalescing):
        ciphertext = client.encrypt(data, CONTEXT)
        data = client.decrypt(ciphertext, CONTEXT)
    stream = b"".join(plain.encrypt_stream([data], CONTEXT))
    return b"".join(plain.decrypt_stream([stream], CONTEXT))


def application(environ: Dict[str, Any], start_response: Callable[..., object]) -> List[bytes]:
    """Echoes the path, once as many requests are in progress as the query string says."""
    barrier = barriers.setdefault(os.getpid(), threading.Barrier(int(environ["QUERY_STRING"])))
    barrier.wait()
    body = round_trips(environ["PATH_INFO"])
    start_response("200 OK", [("Content-Length", str(len(body)))])
    return [body]


round_trips("import")
