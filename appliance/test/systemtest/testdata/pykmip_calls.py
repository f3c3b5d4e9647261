"""Calls the KMIP server through PyKMIP, as configured by pykmip.conf: pykmip_calls.py STEP [ARGUMENT...]

The CLI must be in PATH and logged in as an owner. If the cluster is unavailable, the exit code is EX_TEMPFAIL. Each
step can then be repeated from its start.
"""

import hashlib
import os
import ssl
import subprocess
import sys
import uuid
from pathlib import Path
from typing import Any, Callable
from unittest import TestCase

from cryptography.hazmat.primitives import padding, serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from kmip.core import enums
from kmip.core.enums import AttributeType, KMIPVersion, ResultReason, State
from kmip.core.exceptions import OperationFailure
from kmip.core.factories.attributes import AttributeFactory
from kmip.pie import objects
from kmip.pie.client import ProxyKmipClient
from kmip.pie.exceptions import KmipOperationFailure

AES, RSA = enums.CryptographicAlgorithm.AES, enums.CryptographicAlgorithm.RSA
SIGN, VERIFY = [enums.CryptographicUsageMask.SIGN], [enums.CryptographicUsageMask.VERIFY]
CBC = {
    "cryptographic_algorithm": AES,
    "block_cipher_mode": enums.BlockCipherMode.CBC,
    "padding_method": enums.PaddingMethod.PKCS5,
}
CLI_NOT_READY = 4
FAILURES = (KmipOperationFailure, OperationFailure)
PLAINTEXT = b"a message of more than one block"

equal = TestCase().assertEqual
attribute = AttributeFactory().create_attribute


def connect(version: Any = KMIPVersion.KMIP_1_4) -> Any:
    return ProxyKmipClient(config_file="pykmip.conf", kmip_version=version)


def owner(*arguments: str) -> None:
    code = subprocess.run(["cryptoserve", *arguments], stdout=subprocess.DEVNULL).returncode
    if code != 0:
        sys.exit(os.EX_TEMPFAIL if code == CLI_NOT_READY else 1)


def fails(reason: Any, call: Callable[..., Any], *arguments: Any) -> str:
    """Requires the call to fail for the given reason, and returns the text that PyKMIP displays."""
    try:
        call(*arguments)
    except FAILURES as error:
        if error.reason != reason:
            raise
        return str(error)
    raise AssertionError(f"the call succeeded instead of failing with {reason}")


def value(client: Any, uid: str, name: str) -> Any:
    """Returns the value of an attribute that has one instance."""
    _, (found,) = client.get_attributes(uid, [name])
    return found.attribute_value.value


def named(client: Any, name: str) -> list[str]:
    return list(client.locate(attributes=[attribute(AttributeType.NAME, name)]) or [])


def unique() -> str:
    return str(uuid.uuid4())


def check_attributes(client: Any, uid: str, name: str, key: bytes) -> None:
    names = client.get_attribute_list(uid)
    expected = {"Name", "State", "Initial Date", "Cryptographic Usage Mask"}
    _, everything = client.get_attributes(uid)
    assert expected <= {found.attribute_name.value for found in everything} <= set(names), names
    equal(value(client, uid, "Cryptographic Length"), 256)
    if client.kmip_version != KMIPVersion.KMIP_1_0:  # PyKMIP cannot decode the Digest of KMIP 1.0
        _, (digest,) = client.get_attributes(uid, ["Digest"])
        assert digest.attribute_value.digest_value.value == hashlib.sha256(key).digest()

    renamed = unique()
    client.modify_attribute(uid, attribute=attribute(AttributeType.NAME, renamed))
    equal((named(client, name), named(client, renamed)), ([], [uid]))
    client.delete_attribute(uid, attribute_name="Name")
    equal(named(client, renamed), [])


def check_encryption(client: Any, uid: str, key: bytes) -> None:
    ciphertext, iv = client.encrypt(PLAINTEXT, uid, {**CBC, "random_iv": True})
    padder, cipher = padding.PKCS7(128).padder(), Cipher(algorithms.AES(key), modes.CBC(iv)).encryptor()
    equal(ciphertext, cipher.update(padder.update(PLAINTEXT) + padder.finalize()))
    equal(client.decrypt(ciphertext, uid, CBC, iv), PLAINTEXT)


def check_symmetric_key(client: Any) -> None:
    encrypts = client.kmip_version.value >= KMIPVersion.KMIP_1_2.value
    name = unique()
    uid = client.create(AES, 256, name=name, operation_policy_name="default")
    key = client.get(uid).value
    equal((len(key), named(client, name), value(client, uid, "State")), (32, [uid], State.PRE_ACTIVE))
    if encrypts:
        fails(ResultReason.PERMISSION_DENIED, client.encrypt, PLAINTEXT, uid, CBC, bytes(16))

    client.activate(uid)
    equal(value(client, uid, "State"), State.ACTIVE)
    if encrypts:
        check_encryption(client, uid, key)
    fails(ResultReason.PERMISSION_DENIED, client.destroy, uid)

    client.revoke(enums.RevocationReasonCode.CESSATION_OF_OPERATION, uid)
    equal(value(client, uid, "State"), State.DEACTIVATED)
    client.destroy(uid)
    equal((value(client, uid, "State"), named(client, name)), (State.DESTROYED, []))
    fails(ResultReason.ITEM_NOT_FOUND, client.get, uid)

    owner("kmip", "object", "recover", uid)
    equal((value(client, uid, "State"), named(client, name)), (State.DEACTIVATED, [uid]))
    assert client.get(uid).value == key
    check_attributes(client, uid, name, key)


def check_omitted_attributes(client: Any, uid: str) -> None:
    """Requires that GetAttributes without names omits only attributes that PyKMIP cannot decode."""
    returned = {found.attribute_name.value for found in client.get_attributes(uid)[1]}
    for name in set(client.get_attribute_list(uid)) - returned:
        try:
            client.get_attributes(uid, [name])
        except (*FAILURES, OSError, EOFError):
            raise
        except Exception:  # the decoder raises this base class, among others
            continue
        raise AssertionError(f"PyKMIP can decode {name}")


def check_rekey(client: Any) -> None:
    name, encrypt = unique(), [enums.CryptographicUsageMask.ENCRYPT]
    old = client.create(AES, 256, name=name)
    key = client.get(old).value
    new = client.rekey(old, offset=0)
    equal((named(client, name), value(client, new, "State")), ([new], State.ACTIVE))
    assert client.get(old).value == key != client.get(new).value
    fails(ResultReason.PERMISSION_DENIED, client.rekey, old)

    equal(client.check(new, 100, encrypt, 60), new)
    fails(ResultReason.PERMISSION_DENIED, client.check, new, None, SIGN)
    fails(ResultReason.ITEM_NOT_FOUND, client.check, unique(), None, encrypt)

    client.revoke(enums.RevocationReasonCode.KEY_COMPROMISE, new)
    fails(ResultReason.PERMISSION_DENIED, client.check, new, None, encrypt)
    check_omitted_attributes(client, new)


def check_key_pair(client: Any) -> tuple[Any, Any]:
    uids = client.create_key_pair(RSA, 2048, public_usage_mask=VERIFY, private_usage_mask=SIGN)
    public, private = (client.get(uid) for uid in uids)
    parsed = serialization.load_der_private_key(private.value, None)
    loaded = serialization.load_der_public_key(public.value)
    assert isinstance(parsed, rsa.RSAPrivateKey) and isinstance(loaded, rsa.RSAPublicKey)
    equal(parsed.public_key().public_numbers(), loaded.public_numbers())

    client.activate(uids[1])
    client.revoke(enums.RevocationReasonCode.KEY_COMPROMISE, uids[1], "lost", 1700000000)
    equal(value(client, uids[1], "State"), State.COMPROMISED)
    for uid in uids:
        client.destroy(uid)
    equal(value(client, uids[1], "State"), State.DESTROYED_COMPROMISED)
    return public, private


def check_register(client: Any, public: Any, private: Any) -> None:
    certificate = ssl.PEM_cert_to_DER_cert(Path(client.proxy.certfile).read_text())
    for original in (
        objects.SymmetricKey(AES, 128, os.urandom(16), [enums.CryptographicUsageMask.ENCRYPT], unique()),
        objects.PublicKey(RSA, 2048, public.value, public.key_format_type, VERIFY, unique()),
        objects.PrivateKey(RSA, 2048, private.value, private.key_format_type, SIGN, unique()),
        objects.X509Certificate(certificate, VERIFY, unique()),
        objects.SecretData(b"tr0ub4dor", enums.SecretDataType.PASSWORD, VERIFY, unique()),
        objects.OpaqueObject(b"\x00opaque", enums.OpaqueDataType.NONE, unique()),
    ):
        uid = client.register(original)
        assert client.get(uid) == original, original.object_type
        equal(named(client, original.names[0]), [uid])
        check_omitted_attributes(client, uid)
        client.destroy(uid)
        fails(ResultReason.ITEM_NOT_FOUND, client.get, uid)


def lifecycle() -> None:
    for minor in range(5):
        with connect(KMIPVersion[f"KMIP_1_{minor}"]) as client:
            print(f"KMIP 1.{minor}", file=sys.stderr)
            if minor > 0:
                offered = client.proxy.discover_versions().protocol_versions
                equal([str(version) for version in offered], ["1.4", "1.3", "1.2", "1.1", "1.0"])
            served = client.proxy.query(query_functions=[enums.QueryFunction.QUERY_OPERATIONS]).operations
            assert enums.Operation.LOCATE in served, served
            check_symmetric_key(client)
            check_rekey(client)
            check_register(client, *check_key_pair(client))

    with connect(KMIPVersion.KMIP_2_0) as client:
        text = fails(ResultReason.INVALID_MESSAGE, client.create, AES, 256)
        assert "2.0" in text and "1.4" in text, text
    with connect() as client:
        uid = client.create(AES, 256)
        text = fails(ResultReason.OPERATION_NOT_SUPPORTED, client.mac, PLAINTEXT, uid, AES)
        assert "not supported" in text, text
        wrap = {
            "wrapping_method": enums.WrappingMethod.ENCRYPT,
            "encryption_key_information": {"unique_identifier": uid},
        }
        text = fails(ResultReason.FEATURE_NOT_SUPPORTED, client.get, uid, wrap)
        assert "wrap" in text, text


def create() -> None:
    """Prints the identifier and the digest of a new key."""
    with connect() as client:
        uid = client.create(AES, 256)
        client.activate(uid)
        print(uid, hashlib.sha256(client.get(uid).value).hexdigest())


def get(uid: str, digest: str) -> None:
    with connect() as client:
        equal(hashlib.sha256(client.get(uid).value).hexdigest(), digest)


def hidden(uid: str) -> None:
    """Requires the object to look like one that does not exist."""
    with connect() as client:
        own = client.create(AES, 256)
        located = client.locate()
        assert own in located and uid not in located, located
        for call in (client.get, client.get_attributes, client.get_attribute_list, client.activate, client.destroy):
            missing = unique()
            text = fails(ResultReason.ITEM_NOT_FOUND, call, uid)
            equal(text.replace(uid, missing), fails(ResultReason.ITEM_NOT_FOUND, call, missing))
        fails(ResultReason.ITEM_NOT_FOUND, client.encrypt, PLAINTEXT, uid, CBC, bytes(16))
        fails(ResultReason.ITEM_NOT_FOUND, client.revoke, enums.RevocationReasonCode.SUPERSEDED, uid)


def disable(application: str, uid: str) -> None:
    """Requires that disabling the application also stops a connection that is already open."""
    owner("app", "enable", application)  # in case this step is being repeated
    with connect() as client:
        client.get(uid)
        owner("app", "disable", application, "--yes")
        fails(ResultReason.AUTHENTICATION_NOT_SUCCESSFUL, client.get, uid)
    with connect() as client:
        fails(ResultReason.AUTHENTICATION_NOT_SUCCESSFUL, client.get, uid)


try:
    globals()[sys.argv[1]](*sys.argv[2:])
except (*FAILURES, OSError, EOFError) as failure:
    # A node without a leader reports a general failure or closes the connection.
    if isinstance(failure, FAILURES) and failure.reason != ResultReason.GENERAL_FAILURE:
        raise
    print(failure, file=sys.stderr)
    sys.exit(os.EX_TEMPFAIL)
