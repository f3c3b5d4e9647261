"""The Python client of bench_messages.py. It has the same input and output as tools/dev/messageclient."""

import os
import sys
import time

from cryptoserve_appliance import CryptoServe

CONTEXT = "user-pii"


def measure(crypto: CryptoServe, operation: str, size: int, calls: int) -> float:
    """Returns the CPU time per call, in seconds."""
    data = os.urandom(size)
    if operation == "decrypt":
        data = crypto.encrypt(data, CONTEXT)
    call = getattr(crypto, operation)

    began = time.process_time()
    for _ in range(calls):
        call(data, CONTEXT)
    return (time.process_time() - began) / calls


def main() -> None:
    with CryptoServe("benchmark", auto_register=False, enable_cache=False) as crypto:
        for line in sys.stdin:
            operation, size, calls = line.split()
            print(measure(crypto, operation, int(size), int(calls)), flush=True)


if __name__ == "__main__":
    main()
