// Calls the Vault-compatible API through a client that validates each response against its own schema.
const assert = require("node:assert/strict");
const { Client } = require("@litehex/node-vault");

const vault = new Client({ endpoint: process.env.VAULT_ADDR, token: process.env.VAULT_TOKEN });

async function call(request) {
  const { data, error } = await request;
  assert.ifError(error);
  return data.data ?? data;
}

async function main() {
  assert.equal((await call(vault.health())).sealed, false);
  assert.equal((await call(vault.sealStatus())).sealed, false);
  await call(vault.mounts());
  assert.equal((await call(vault.engineInfo({ mountPath: "secret" }))).type, "kv");

  const secret = { mountPath: "secret", path: "shop-typed" };
  assert.equal((await call(vault.kv2.write({ ...secret, data: { user: "shop" } }))).version, 1);
  assert.deepEqual((await call(vault.kv2.read(secret))).data, { user: "shop" });
  assert.deepEqual((await call(vault.kv2.subKeys(secret))).subkeys, { user: null });
  assert.equal((await call(vault.kv2.readMetadata(secret))).current_version, 1);
  await call(vault.kv2.deleteMetadata(secret));

  const key = { mountPath: "transit", name: "shop-typed" };
  const plaintext = btoa("4111111111111111");
  await call(vault.transit.createKey({ ...key, type: "aes256-gcm96" }));
  const { ciphertext } = await call(vault.transit.encrypt({ ...key, plaintext }));
  assert.equal((await call(vault.transit.decrypt({ ...key, ciphertext }))).plaintext, plaintext);
  assert.equal((await call(vault.transit.readKey(key))).name, key.name);
  assert.ok((await call(vault.transit.listKeys({ mountPath: "transit" }))).keys.includes(key.name));
  assert.match((await call(vault.transit.rewrap({ ...key, ciphertext }))).ciphertext, /^vault:v1:/);
  assert.match((await call(vault.transit.hmac({ ...key, input: plaintext }))).hmac, /^vault:v1:/);
}

main();
