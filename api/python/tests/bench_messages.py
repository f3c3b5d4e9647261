"""Compares the CPU time of the Go and Python SDKs with that of another source tree, such as the previous release's.

Run python -m tests.bench_messages CRYPTOSERVED BASELINE, or make bench-messages. Each client is a process of its own
that knows all three nodes of a cluster. The clients take turns, so that the host's other load affects them equally.
"""

import os
import statistics
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Dict, List

from .cluster import Cluster

TREE = Path(__file__).resolve().parents[3]
NODES = 3
ROUNDS = 11
CALLS = {32: 100, 64 << 10: 50, 1 << 20: 20}  # per round, by message size


def start(stack: ExitStack, cluster: Cluster, language: str, tree: Path) -> Any:
    """Starts a client that uses the SDK of a source tree."""
    environment = {
        **os.environ,
        "CRYPTOSERVE_SERVER": ",".join(cluster.nodes),
        "CRYPTOSERVE_CA": str(cluster.dir / "ca.pem"),
        "CRYPTOSERVE_TOKEN_FILE": str(cluster.dir / "app.token"),
        "PYTHONPATH": str(tree / "api/python/src"),
    }
    commands = {
        "Go": ["go", "run", "-trimpath", str(TREE / "tools/dev/messageclient/main.go")],
        "Python": [sys.executable, "-B", str(TREE / "api/python/tests/message_client.py")],
    }
    pipes: Dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    return stack.enter_context(subprocess.Popen(commands[language], cwd=tree, env=environment, **pipes))


def cpu_time(client: Any, operation: str, size: int) -> float:
    """Runs one round, and returns the client's CPU time per call in microseconds."""
    print(operation, size, CALLS[size], file=client.stdin, flush=True)
    seconds = client.stdout.readline()
    if not seconds:
        sys.exit(f"{client.args[-1]} failed; see its error above")
    return float(seconds) * 1e6


def compare(client: Any, baseline: Any, operation: str, size: int) -> str:
    """Returns the medians of interleaved rounds, after one round of warm-up."""
    ours: List[float] = []
    theirs: List[float] = []
    for _ in range(1 + ROUNDS):
        ours.append(cpu_time(client, operation, size))
        theirs.append(cpu_time(baseline, operation, size))
    del ours[0], theirs[0]

    ratio = statistics.median(a / b for a, b in zip(ours, theirs))
    return f"{statistics.median(ours):6.0f} µs, baseline {statistics.median(theirs):6.0f} µs, ratio {ratio:.2f}"


def main() -> None:
    if len(sys.argv) != 3 or not Path(sys.argv[2], "api/sdk").is_dir():
        sys.exit("usage: python -m tests.bench_messages CRYPTOSERVED BASELINE, where BASELINE is a source tree")

    with ExitStack() as stack:
        cluster = Cluster(stack, sys.argv[1])
        while len(cluster.nodes) < NODES:
            cluster.grow()

        for language in ("Go", "Python"):
            client = start(stack, cluster, language, TREE)
            baseline = start(stack, cluster, language, Path(sys.argv[2]).resolve())
            for size in CALLS:
                for operation in ("encrypt", "decrypt"):
                    result = compare(client, baseline, operation, size)
                    print(f"{language:6} {operation} {size:7} B: {result}", flush=True)


if __name__ == "__main__":
    main()
