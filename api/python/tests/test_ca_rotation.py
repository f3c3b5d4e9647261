"""Credential files that are issued during a CA rotation hold both CAs."""

import json
import subprocess
from pathlib import Path

from cryptoserve_appliance import CryptoServe

from .conftest import PROGRAMS, Node


def cli(*args: str, stdin: str = "") -> str:
    command = [str(PROGRAMS / "cryptoserve"), *args]
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, text=True, check=True).stdout


def test_new_files_hold_the_pending_ca(node: Node, signed_in: Path) -> None:
    cli("cluster", "rotate-ca", "--yes")
    pending = cli("cluster", "ca").replace(node.ca, "")
    assert pending

    assert CryptoServe("from-sdk", environment="test").app_id
    cli("app", "create", "from-cli", "--out-dir", str(signed_in / "apps"))
    cli("login", "--user", "owner", "--password-stdin", stdin=(node.dir / "owner.password").read_text())

    files = [*signed_in.glob("apps/app_*.json"), signed_in / "credentials.json"]
    assert [json.loads(file.read_text())["ca"] for file in files] == [pending + node.ca] * 3
