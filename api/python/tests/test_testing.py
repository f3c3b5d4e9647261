"""The fixtures that applications use in their own tests."""

import os
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest

from cryptoserve_appliance import CryptoServeError
from cryptoserve_appliance.testing import Node

from .conftest import PROGRAMS, ROOT

OWN_CLIENT = """
def test_own_client(cryptoserve):
    from cryptoserve_appliance import CryptoServe

    ciphertext = CryptoServe("shop").encrypt(b"hello", context="orders")
    assert cryptoserve.decrypt(ciphertext, context="orders") == b"hello"
"""

START_AND_WAIT = """
import sys
from cryptoserve_appliance.testing import Node

node = Node(binary=sys.argv[1])
print(node.dir, flush=True)
sys.stdin.read()
"""


def test_example_of_the_manual(tmp_path: Path) -> None:
    page = (ROOT / "appliance/docs/develop/ci.md").read_text()
    blocks = dict(reversed(re.findall(r"```(\w+)\n(.*?)```", page, re.DOTALL)))
    (tmp_path / "tenant.yaml").write_text(blocks["yaml"])
    (tmp_path / "pytest.ini").write_text(blocks["ini"])
    (tmp_path / "test_shop.py").write_text(blocks["python"] + OWN_CLIENT)

    environment = {**os.environ, "PATH": f"{PROGRAMS}{os.pathsep}{os.environ['PATH']}"}
    run = subprocess.run([sys.executable, "-m", "pytest"], cwd=tmp_path, env=environment, capture_output=True)

    assert b" 2 passed" in run.stdout, run.stdout + run.stderr


def test_bad_manifest_is_explained() -> None:
    with pytest.raises(CryptoServeError, match="line 3.*nmae"):
        Node("version: 1\ncontexts:\n  - nmae: orders\n", binary=PROGRAMS / "cryptoserved")


def test_killed_tests_leave_no_node() -> None:
    command = [sys.executable, "-c", START_AND_WAIT, str(PROGRAMS / "cryptoserved")]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as tests:
        assert tests.stdout
        folder = Path(tests.stdout.readline().strip())
        assert (folder / "ca.pem").exists()
        tests.kill()

    deadline = time.monotonic() + 300  # only keeps the test from hanging
    while folder.exists() and time.monotonic() < deadline:
        time.sleep(0.05)
    assert not folder.exists()
