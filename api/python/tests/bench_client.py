"""Measures the clients against real nodes: python -m tests.bench_client CRYPTOSERVED, or make bench-python.

It compares the CPU time of a blocking call with hvac's, and counts connections after cancellations and node pauses.
"""

import asyncio
import base64
import os
import random
import signal
import statistics
import sys
import threading
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, Callable, List

import hvac

from cryptoserve_appliance import AsyncCryptoServe, CryptoServe, CryptoServeError

from .cluster import Cluster

ROUNDS = 15
CALLS = 200  # per round
CANCELLATIONS = 10_000
PAUSES = 10
PAUSE = 2.0  # seconds
TASKS = 16
MESSAGE = bytes(32)
CONTEXT = "user-pii"


class PausingCluster(Cluster):
    """A cluster that can suspend the node that a client uses."""

    def client(self, kind: Any) -> Any:
        """Returns a client that sends every call to a node."""
        options = {"ca": str(self.dir / "ca.pem"), "token_file": self.dir / "app.json", "enable_cache": False}
        return kind("benchmark", server_url=list(self.nodes), auto_register=False, **options)

    def pause_repeatedly(self, client: Any) -> threading.Thread:
        """Starts a thread that suspends the node that a client uses, PAUSES times."""

        def run() -> None:
            for _ in range(PAUSES):
                time.sleep(PAUSE)
                process = self.nodes[client._runner.nodes.pick()]
                process.send_signal(signal.SIGSTOP)
                time.sleep(PAUSE)
                process.send_signal(signal.SIGCONT)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread


def sockets() -> int:
    """Counts this process's sockets."""
    count = 0
    for descriptor in Path("/proc/self/fd").iterdir():
        with suppress(FileNotFoundError):
            count += os.readlink(descriptor).startswith("socket:")
    return count


def cpu_time(call: Callable[[], object]) -> float:
    """Returns the process's CPU time per call, in microseconds."""
    call()
    began = time.process_time()
    for _ in range(CALLS):
        call()
    return (time.process_time() - began) / CALLS * 1e6


def compare_with_hvac(cluster: PausingCluster) -> None:
    """Prints the medians of interleaved rounds."""
    token = (cluster.dir / "vault.token").read_text().strip()
    vault = hvac.Client(next(iter(cluster.nodes)), token, verify=str(cluster.dir / "ca.pem"))
    transit = vault.secrets.transit
    transit.create_key("benchmark")

    ours: List[float] = []
    theirs: List[float] = []
    with cluster.client(CryptoServe) as crypto:
        for _ in range(ROUNDS):
            ours.append(cpu_time(lambda: crypto.encrypt(MESSAGE, CONTEXT)))
            theirs.append(cpu_time(lambda: transit.encrypt_data("benchmark", base64.b64encode(MESSAGE).decode())))
    vault.adapter.close()

    ratio = statistics.median(a / b for a, b in zip(ours, theirs))
    print(
        f"  CPU time: SDK {statistics.median(ours):.0f} µs, hvac {statistics.median(theirs):.0f} µs, ratio {ratio:.2f}"
    )


class Interrupt(BaseException):
    """Stands for KeyboardInterrupt or a gevent timeout."""


def interrupt_calls(cluster: PausingCluster) -> None:
    """Interrupts blocking calls at random moments."""
    armed = False

    def interrupt(*_: object) -> None:
        if armed:
            raise Interrupt

    signal.signal(signal.SIGALRM, interrupt)
    others = sockets()
    with cluster.client(CryptoServe) as crypto:
        crypto.encrypt(MESSAGE, CONTEXT)
        time.sleep(PAUSE)  # the first probes end
        before = sockets() - others

        interrupted, pausing = 0, cluster.pause_repeatedly(crypto)
        while interrupted < CANCELLATIONS or pausing.is_alive():
            try:
                armed = True
                signal.setitimer(signal.ITIMER_REAL, random.uniform(0.00001, 0.006))
                with suppress(CryptoServeError):
                    crypto.encrypt(MESSAGE, CONTEXT)
                armed = False
            except Interrupt:
                armed = False
                interrupted += 1

        time.sleep(2 * PAUSE)  # an election ends
        crypto.encrypt(MESSAGE, CONTEXT)
        print(f"  blocking: {interrupted} calls interrupted, connections {before} before, {sockets() - others} after")


async def cancel_calls(cluster: PausingCluster) -> None:
    """Cancels concurrent calls at random moments."""
    others = sockets()
    async with cluster.client(AsyncCryptoServe) as crypto:
        await asyncio.gather(*(crypto.encrypt(MESSAGE, CONTEXT) for _ in range(TASKS)))
        await asyncio.sleep(PAUSE)
        before = sockets() - others

        canceled, pausing = 0, cluster.pause_repeatedly(crypto)
        while canceled < CANCELLATIONS or pausing.is_alive():
            batch = [asyncio.wait_for(crypto.encrypt(MESSAGE, CONTEXT), random.uniform(0, 0.05)) for _ in range(TASKS)]
            results = await asyncio.gather(*batch, return_exceptions=True)
            canceled += sum(isinstance(result, asyncio.TimeoutError) for result in results)

        await asyncio.sleep(2 * PAUSE)
        await asyncio.gather(*(crypto.encrypt(MESSAGE, CONTEXT) for _ in range(TASKS)))
        print(f"  asyncio: {canceled} calls canceled, connections {before} before, {sockets() - others} after")


def main() -> None:
    with ExitStack() as stack:
        cluster = PausingCluster(stack, sys.argv[1])
        for size in (1, 3):
            while len(cluster.nodes) < size:
                cluster.grow()

            print(f"nodes: {size}")
            compare_with_hvac(cluster)
            interrupt_calls(cluster)
            asyncio.run(cancel_calls(cluster))


if __name__ == "__main__":
    main()
