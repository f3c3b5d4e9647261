// Calls a node through the client that @hey-api/openapi-ts generated from the node's /openapi.json.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { decrypt, decryptBatch, encrypt } from "./generated/hey";
import { client } from "./generated/hey/client.gen";

const baseUrl = process.env.CRYPTOSERVE_SERVER!;
const token = readFileSync(process.env.CRYPTOSERVE_TOKEN_FILE!, "utf8").trim();
client.setConfig({ baseUrl, auth: token });

const context = "user-pii";
const plaintext = btoa("hello");

test("encrypt and decrypt", async () => {
  const { ciphertext } = (await encrypt({ body: { context, plaintext }, throwOnError: true })).data;
  const { data } = await decrypt({ body: { context, ciphertext }, throwOnError: true });
  assert.ok(!(data instanceof Blob)); // a response to a range request is binary
  assert.equal(data.plaintext, plaintext);

  const items = [{ ciphertext }, { ciphertext: plaintext }];
  const { results } = (await decryptBatch({ body: { context, items }, throwOnError: true })).data;
  assert.equal(results[0].plaintext, plaintext);
  assert.equal(results[1].error?.code, "decrypt-failed");
});

test("an error is a typed problem document", async () => {
  const { error } = await encrypt({ body: { context: "unknown", plaintext } });
  assert.equal(error?.code, "forbidden");
});

// Like the HttpClient of Java 17, fetch does not expose trailers.
test("a truncated stream is a read error", async () => {
  const stream = (operation: string, body: ArrayBuffer) =>
    fetch(`${baseUrl}/api/v1/crypto/${operation}?context=${context}`, {
      method: "POST",
      headers: { Authorization: `Bearer ${token}`, "Content-Type": "application/octet-stream" },
      body,
    });
  const size = 300_000; // several segments, so that the response starts before the node finds the truncation
  const ciphertext = await (await stream("encrypt", new ArrayBuffer(size))).arrayBuffer();
  assert.equal((await (await stream("decrypt", ciphertext)).arrayBuffer()).byteLength, size);

  await assert.rejects(async () => (await stream("decrypt", ciphertext.slice(0, -1))).arrayBuffer(), TypeError);
});
