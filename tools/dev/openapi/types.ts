// Compile-time checks on the output of the generators that client.test.ts does not use.

import type { operations } from "./generated/schema";
import type { Api, ItemError } from "./generated/swagger/Api";

type IsString<T> = 0 extends 1 & T ? false : [T, string] extends [string, T] ? true : false; // false for any
type Assert<T extends true> = T;

type Encrypt = operations["encrypt"];
type SwaggerEncrypt = Api<unknown>["api"]["encrypt"];

export type Checks = [
  Assert<IsString<Encrypt["requestBody"]["content"]["application/json"]["plaintext"]>>,
  Assert<IsString<Encrypt["requestBody"]["content"]["application/octet-stream"]>>,
  Assert<IsString<Encrypt["responses"][200]["content"]["application/json"]["ciphertext"]>>,
  Assert<IsString<Encrypt["responses"][200]["content"]["application/octet-stream"]>>,
  Assert<IsString<Parameters<SwaggerEncrypt>[0]["plaintext"]>>,
  Assert<IsString<Awaited<ReturnType<SwaggerEncrypt>>["data"]["ciphertext"]>>,
  // An extensible enum accepts any string.
  Assert<IsString<Encrypt["responses"][400]["content"]["application/problem+json"]["code"]>>,
  Assert<IsString<ItemError["code"]>>,
];
