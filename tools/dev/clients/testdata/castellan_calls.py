"""Stores keys through castellan, as configured in castellan.conf, and checks that it notices each refused write."""

import subprocess
from unittest import TestCase

import requests
from castellan import key_manager
from castellan.common.exception import Forbidden, KeyManagerError, ManagedObjectNotFoundError
from castellan.common.objects.opaque_data import OpaqueData
from oslo_config import cfg

raises = TestCase().assertRaises
REFUSED = (Forbidden, KeyManagerError)
SETTINGS = ["cryptoserve", "cluster", "settings"]

cfg.CONF(["--config-file", "castellan.conf"])
keys = key_manager.API(cfg.CONF)
volume = keys.create_key(None, "AES", 256)
blob = keys.store(None, OpaqueData(b"opaque"))
assert len(keys.get(None, volume).get_encoded()) == 32
assert keys.get(None, blob).get_encoded() == b"opaque"
assert len(keys.list(None)) == 2
keys.delete(None, blob)
with raises(ManagedObjectNotFoundError):
    keys.get(None, blob)

for size in (40_000, 600_000):  # in hexadecimal, above the limits for a value and for a request
    with raises(REFUSED):
        keys.store(None, OpaqueData(bytes(size)))

subprocess.run([*SETTINGS, "set", "quotas.secret_paths_per_writer=1", "--yes"], check=True)
try:
    with raises(REFUSED):
        keys.create_key(None, "AES", 256)
finally:
    subprocess.run([*SETTINGS, "unset", "quotas.secret_paths_per_writer", "--yes"], check=True)

vault = cfg.CONF.vault
refusing = [("misspelled", vault.kv_version), ("transit", vault.kv_version)]
if vault.kv_version == 2:
    requests.post(
        f"{vault.vault_url}/v1/{vault.kv_mountpoint}/config",
        json={"cas_required": True},
        headers={"X-Vault-Token": vault.root_token_id},
        verify=vault.ssl_ca_crt_file,
        timeout=60,
    ).raise_for_status()
    refusing += [(vault.kv_mountpoint, 1), (vault.kv_mountpoint, 2)]
for mount, version in refusing:
    cfg.CONF.set_override("kv_mountpoint", mount, group="vault")
    cfg.CONF.set_override("kv_version", version, group="vault")
    with raises(REFUSED):
        key_manager.API(cfg.CONF).create_key(None, "AES", 256)
