"""Calls the Vault-compatible API through hvac, after an AppRole login with the files role-id and secret-id."""

import base64
import os
from pathlib import Path
from unittest import TestCase

import hvac
from hvac.exceptions import Forbidden, InvalidPath, InvalidRequest

raises = TestCase().assertRaises
ROWS = [base64.b64encode(b"row %d" % n).decode() for n in range(3)]

client = hvac.Client(url=os.environ["VAULT_ADDR"], token="", verify=os.environ["VAULT_CACERT"])
client.auth.approle.login(Path("role-id").read_text().strip(), Path("secret-id").read_text().strip())
transit, kv = client.secrets.transit, client.secrets.kv.v2

# Convergent encryption repeats a ciphertext only for the same plaintext and context.
transit.create_key("shop-index", derived=True, convergent_encryption=True)
items = [{"plaintext": ROWS[0], "context": context} for context in (ROWS[1], ROWS[1], ROWS[2])]
first, same, other = transit.encrypt_data("shop-index", "", batch_input=items)["data"]["batch_results"]
assert first["ciphertext"] == same["ciphertext"] != other["ciphertext"]

# Raising the minimum version retires old ciphertexts, but not rewrapped ones.
transit.rotate_key("shop-index")
rewrapped = transit.rewrap_data("shop-index", first["ciphertext"], context=ROWS[1])["data"]["ciphertext"]
transit.update_key_configuration("shop-index", min_decryption_version=2)
assert transit.decrypt_data("shop-index", rewrapped, context=ROWS[1])["data"]["plaintext"] == ROWS[0]
raises(InvalidRequest, transit.decrypt_data, "shop-index", first["ciphertext"], context=ROWS[1])

for key_type in ("ecdsa-p521", "ed25519", "rsa-2048"):
    name = "shop-" + key_type
    transit.create_key(name, key_type=key_type)
    signature = transit.sign_data(name, ROWS[0])["data"]["signature"]
    mac = transit.generate_hmac(name, ROWS[0])["data"]["hmac"]
    for proof in ({"signature": signature}, {"hmac": mac}):
        assert [transit.verify_signed_data(name, row, **proof)["data"]["valid"] for row in ROWS[:2]] == [True, False]

kv.create_or_update_secret("shop-queue/login", {"user": "a"}, cas=0)
kv.create_or_update_secret("shop-queue/login", {"user": "b"}, cas=1)
raises(InvalidRequest, kv.create_or_update_secret, "shop-queue/login", {"user": "c"}, cas=1)
kv.delete_latest_version_of_secret("shop-queue/login")
raises(InvalidPath, kv.read_secret_version, "shop-queue/login")
assert kv.read_secret_version("shop-queue/login", version=1)["data"]["data"] == {"user": "a"}
assert kv.list_secrets("shop-queue")["data"]["keys"] == ["login"]

# The grants cover only names that begin with "shop-".
raises(Forbidden, transit.create_key, "payroll")
raises(Forbidden, kv.read_secret_version, "payroll")

client.logout(revoke_token=True)
