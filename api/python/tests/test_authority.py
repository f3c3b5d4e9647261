"""Credential files hold and forward certificates only, never the setup record around them."""

import json
import os
from pathlib import Path
from typing import Any

import pytest

from cryptoserve_appliance import CertificateError, Client, CryptoServe, files
from cryptoserve_appliance.authority import certificates, disclosure

from .conftest import Node

SECRET = "correct-horse-battery"


def record(ca: str) -> str:
    return f"RECORD OF A FIRST RUN\n\nfirst password of Zoë: {SECRET}\n\n{ca}\nrecovery share 1\n{SECRET}\n"


def set_ca(file: Path, ca: str) -> None:
    file.write_text(json.dumps({**json.loads(file.read_text()), "ca": ca, "unknown": 1}))


def test_certificates(node: Node) -> None:
    fake = "-----BEGIN CERTIFICATE-----\nc2VjcmV0\n-----END CERTIFICATE-----\n"
    key = fake.replace("CERTIFICATE", "PRIVATE KEY")
    assert certificates(record(fake + node.ca.replace("\n", "\r\n  ") + key + node.ca)) == node.ca * 2
    assert disclosure(key) and disclosure("1234567 " * 4) and not disclosure("Company root\n" + node.ca)


@pytest.mark.parametrize("text", [record("{}"), SECRET + "\n{}"])
def test_registration_forwards_certificates_only(node: Node, signed_in: Path, text: str) -> None:
    set_ca(signed_in / "credentials.json", text.format(node.ca))
    assert CryptoServe("forwarding", environment="test").app_id
    (file,) = (signed_in / "apps").glob("app_*.json")
    assert json.loads(file.read_text())["ca"] == node.ca


@pytest.mark.parametrize("writable", [True, False])
def test_setup_record_is_scrubbed(
    node: Node, crypto: CryptoServe, signed_in: Path, writable: bool, caplog: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    def read_only(*_: object) -> None:
        raise OSError(30, "Read-only file system")

    (file,) = (signed_in / "apps").glob("app_*.json")
    set_ca(file, record(node.ca))
    file.chmod(0o440)
    before = json.loads(file.read_text())
    if not writable:
        monkeypatch.setattr(os, "replace", read_only)
    for _ in range(2):
        assert CryptoServe("shop", environment="test").encrypt(b"data", "user-pii")
    assert json.loads(file.read_text()) == ({**before, "ca": node.ca} if writable else before)
    assert file.stat().st_mode & 0o777 == 0o440
    assert caplog.text.count("custodian ceremony") == 1 and str(file) in caplog.text and SECRET not in caplog.text


def test_scrub_does_not_undo_a_renewal(node: Node, signed_in: Path) -> None:
    file = signed_in / "credentials.json"
    set_ca(file, record(node.ca))
    with pytest.raises(StopIteration) as locked:
        next(files.lock(files.lock_of(file)))
    assert files.read(file)["ca"] == node.ca and SECRET in file.read_text()
    locked.value.value()
    assert files.read(file)["ca"] == node.ca and SECRET not in file.read_text()


def test_ca_without_certificate_does_not_select_the_system_roots(signed_in: Path) -> None:
    set_ca(signed_in / "credentials.json", record(""))
    with pytest.raises(CertificateError, match="no certificate"):
        Client()
