"""Runs the examples in the manual."""

import os
import re
from pathlib import Path
from typing import Any, Dict

import pytest

from cryptoserve_appliance import Client, calls

from .conftest import ROOT


# The README's example runs as the development node's own application, so the quick start test covers it.
@pytest.mark.parametrize("page", ["appliance/docs/develop/python-sdk.md", "appliance/docs/develop/columns.md"])
def test_examples(page: str, signed_in: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The examples on a page run in order and share state."""
    monkeypatch.chdir(tmp_path)
    with Client() as owner:
        if not owner.send(calls.list_keys(prefix="invoices"))["keys"]:
            owner.send(calls.create_key({"name": "invoices", "context": "user-pii", "algorithm": "Ed25519"}))
            owner.send(calls.create_key({"name": "email-index", "context": "user-pii", "algorithm": "HMAC-SHA256"}))
    text = (ROOT / page).read_text()
    examples = re.findall(r"```python\n(.*?)```", text, re.DOTALL)
    assert examples
    names: Dict[str, Any] = {"__name__": "__main__"}
    for example in examples:
        line = text[: text.index(example)].count("\n")
        exec(compile("\n" * line + example, page, "exec"), names)
    assert os.listdir(signed_in / "apps")
