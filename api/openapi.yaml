openapi: 3.1.0
info:
  title: CryptoServe Appliance
  version: "1"
  summary: Encryption and decryption with keys that never leave the token in clear.
  license:
    name: Apache-2.0
    identifier: Apache-2.0
  description: |
    JSON in snake_case, byte strings in standard base64 with padding (RFC 4648 section 4), times in RFC 3339 and UTC.
    A request body must be one JSON object that holds the described members and no other; a repeated member and trailing data
    are refused. A null counts as an absent member, and is refused where the member is required. Query parameters are refused
    where none is described. HEAD is answered wherever GET is. Names of algorithms are taken in any case, with or without their
    hyphens.

    For clients of the public original each path under `/api/v1/` is served under `/v1/` and `/api/api/v1/` too, and
    `/health/live` as `/health` and `/api/health`, and `crypto/sign` and `crypto/verify` under `signatures/`.

    Streams: `encrypt` and `decrypt` also take a body of any size as `application/octet-stream`, with the context in the
    query, and answer while they still read. The answer to a whole stream ends with the trailer fields `Audit-Receipt` and
    `X-Stream-Status: complete`: without them it was cut, and a connection that ends early tells the same. It must not be
    taken for whole before. Streams need HTTP/1.1 or HTTP/2. One that does not move for a minute breaks off. A client may
    send all before it reads, as many standard libraries do; then the node keeps the rest on its disk, sealed, as far as there is room.
    Clients that read while they send need none.

    Every failure is an `application/problem+json` document (RFC 9457). Every answer carries `X-Request-ID`, and every
    answer of an audited operation whose record was written `Audit-Receipt`, the place of that record in the audit log of
    the node.

    A change that takes a right away (revoke, disable, suspend, compromise, destroy, delete, change of roles, grants, settings or
    policies) answers when no node of the cluster honours the right any more, and says in `Fence-Microseconds` how long that took
    where there is more than one. A node that has lost the others refuses with `stale-replica`. `planAct` tells before what it would do.

    Any node may be asked at any time: what one has answered, all others know. Lists and changes, and each refusal, wait for the
    newest state of the cluster, some milliseconds; an encryption or decryption that succeeds does not.

    `x-roles` lists who may call an operation: `application`, roles of users, or `anybody`. `x-states` lists the states of
    the node in which it is served.
servers:
  - url: /
security:
  - token: []
tags:
  - name: crypto
  - name: keys in use
  - name: compute
  - name: contexts
  - name: policies
  - name: keys
  - name: tenants
  - name: applications
  - name: approvals
  - name: settings
  - name: auth
  - name: users
  - name: cluster
  - name: incidents
  - name: backups
  - name: system
  - name: health
paths:
  /api/v1/crypto/encrypt:
    post:
      operationId: encrypt
      summary: Encrypts a plaintext in a context
      description: A stream is encrypted with AES-256-GCM in segments (format 4), which the context's policy must allow.
      tags: [crypto]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/StreamContext"
        - $ref: "#/components/parameters/StreamAssociatedData"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/EncryptRequest" }
          application/octet-stream: {}
      responses:
        "200":
          description: The ciphertext frame, which names its context and key version. Of a stream, the stream.
          headers:
            X-Request-ID: { $ref: "#/components/headers/RequestID" }
            Audit-Receipt: { $ref: "#/components/headers/AuditReceipt" }
            X-Key-Id: { $ref: "#/components/headers/StreamKeyID" }
            X-Algorithm: { $ref: "#/components/headers/StreamAlgorithm" }
            X-Format: { $ref: "#/components/headers/StreamFormat" }
            X-Warning: { $ref: "#/components/headers/StreamWarning" }
            X-Stream-Status: { $ref: "#/components/headers/StreamStatus" }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/EncryptResponse" }
            application/octet-stream: {}
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/decrypt:
    post:
      operationId: decrypt
      summary: Opens a ciphertext frame
      description: >-
        Every failure that depends on the ciphertext or its key has the one code decrypt-failed. Only a frame of another
        context is named, as context-mismatch, to a subject that may use both. What a stream releases before its end is
        authentic and at its place; that nothing follows is known at its end.
      tags: [crypto]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/StreamContext"
        - $ref: "#/components/parameters/StreamAssociatedData"
        - $ref: "#/components/parameters/StreamRange"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/DecryptRequest" }
          application/octet-stream: {}
      responses:
        "200":
          description: The plaintext.
          headers:
            X-Request-ID: { $ref: "#/components/headers/RequestID" }
            Audit-Receipt: { $ref: "#/components/headers/AuditReceipt" }
            X-Key-Id: { $ref: "#/components/headers/StreamKeyID" }
            X-Algorithm: { $ref: "#/components/headers/StreamAlgorithm" }
            X-Format: { $ref: "#/components/headers/StreamFormat" }
            X-Rewrap: { $ref: "#/components/headers/StreamRewrap" }
            X-Stream-Status: { $ref: "#/components/headers/StreamStatus" }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/DecryptResponse" }
            application/octet-stream: {}
        "206":
          description: >-
            The range of the plaintext of a stream. Its receipt is that of the record which stands before the answer; the
            record of its end has the same request id.
          headers:
            X-Request-ID: { $ref: "#/components/headers/RequestID" }
            Audit-Receipt: { $ref: "#/components/headers/AuditReceipt" }
            Content-Range: { $ref: "#/components/headers/ContentRange" }
            X-Key-Id: { $ref: "#/components/headers/StreamKeyID" }
            X-Algorithm: { $ref: "#/components/headers/StreamAlgorithm" }
            X-Format: { $ref: "#/components/headers/StreamFormat" }
            X-Rewrap: { $ref: "#/components/headers/StreamRewrap" }
          content:
            application/octet-stream: {}
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "411": { $ref: "#/components/responses/LengthRequired" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "416": { $ref: "#/components/responses/NoRange" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/rewrap:
    post:
      operationId: rewrap
      summary: Encrypts what a frame holds anew
      description: >-
        Under the context's active key version, in its format and with its algorithm. The plaintext does not leave the
        node.
      tags: [crypto]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/DecryptRequest" }
      responses:
        "200":
          description: The new frame.
          headers: &audited
            X-Request-ID: { $ref: "#/components/headers/RequestID" }
            Audit-Receipt: { $ref: "#/components/headers/AuditReceipt" }
            Fence-Microseconds: { $ref: "#/components/headers/FenceMicroseconds" }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/EncryptResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/batch/encrypt:
    post:
      operationId: encryptBatch
      summary: Encrypts up to 1000 plaintexts in one context
      description: >-
        All under one key version, with one audit record. An item that cannot be encrypted fails alone, and its error
        stands in its place.
      tags: [crypto]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/BatchEncryptRequest" }
      responses:
        "200":
          description: A result for each item, in their order.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/BatchEncryptResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/batch/decrypt:
    post:
      operationId: decryptBatch
      summary: Opens up to 1000 frames of one context
      description: >-
        With one audit record. An item that cannot be opened fails alone, and its error stands in its place.
      tags: [crypto]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/BatchDecryptRequest" }
      responses:
        "200":
          description: A result for each item, in their order.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/BatchDecryptResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/batch/rewrap:
    post:
      operationId: rewrapBatch
      summary: Encrypts anew what up to 1000 frames of one context hold
      description: >-
        As rewrap does one.
      tags: [crypto]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/BatchDecryptRequest" }
      responses:
        "200":
          description: A result for each item, in their order.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/BatchEncryptResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/datakey:
    post:
      operationId: dataKey
      summary: Makes a random key and encrypts it in a context
      description: >-
        For envelope encryption by the caller: use the key, forget it, keep the frame, and decrypt that to have it
        again.
      tags: [crypto]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/DataKeyRequest" }
      responses:
        "200":
          description: The key, in clear and as a frame.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/DataKeyResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/datakey/wrapped:
    post:
      operationId: dataKeyWrapped
      summary: Makes a random key for somebody else
      description: >-
        As datakey, without the key in clear.
      tags: [crypto]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/DataKeyRequest" }
      responses:
        "200":
          description: The key as a frame.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/WrappedDataKeyResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/message-key:
    post:
      operationId: messageKey
      summary: Gives out a key to seal messages with
      description: >-
        For callers that seal so many messages that they cannot send each to a node. A frame is the head, a random nonce
        of 12 bytes, and what AES-GCM makes of the plaintext with the length and header in the head, followed by the
        caller's associated data, as associated data. Decrypt opens it. The context must allow it with
        client_key_seconds; it is refused to applications with a decryption budget, and where a policy depends on the
        size or the time of a message.
      tags: [crypto]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/MessageKeyRequest" }
      responses:
        "200":
          description: The key, and how long and for how many messages it may be used.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MessageKeyResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/message-key/open:
    post:
      operationId: openMessageKey
      summary: Gives out the key that messages were sealed with
      description: >-
        All messages that were sealed with one message key have the same head, so one call opens them. It needs the
        right to encrypt and to decrypt, because messages can be sealed with the key too.
      tags: [crypto]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/OpenMessageKeyRequest" }
      responses:
        "200":
          description: The key, without a head.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MessageKeyResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/sign:
    post:
      operationId: sign
      summary: Signs a message with a key object
      tags: [keys in use]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SignRequest" }
      responses:
        "200":
          description: The signature, or a detached JWS (RFC 7515 appendix F).
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SignResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/verify:
    post:
      operationId: verify
      summary: Tells whether a signature is one of a message
      description: >-
        A signature that is not valid is an answer, not an error.
      tags: [keys in use]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/VerifyRequest" }
      responses:
        "200":
          description: Whether it is valid.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/VerifyResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/mac:
    post:
      operationId: mac
      summary: Computes the authentication code of a message
      tags: [keys in use]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/MACRequest" }
      responses:
        "200":
          description: The code.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MACResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/mac/verify:
    post:
      operationId: verifyMAC
      summary: Tells whether a code is that of a message
      description: >-
        A code that is not right is an answer, not an error.
      tags: [keys in use]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/MACVerifyRequest" }
      responses:
        "200":
          description: Whether it is right.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/VerifyResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/kem/encapsulate:
    post:
      operationId: encapsulate
      summary: Makes a shared secret for the owner of a key
      tags: [keys in use]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/EncapsulateRequest" }
      responses:
        "200":
          description: The secret, and what its owner gets it back from.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/EncapsulateResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/kem/decapsulate:
    post:
      operationId: decapsulate
      summary: Gets a shared secret back
      description: >-
        A ciphertext that was not made for the key gives a secret that nobody else has (FIPS 203 section 6.3).
      tags: [keys in use]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/DecapsulateRequest" }
      responses:
        "200":
          description: The secret.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/DecapsulateResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/agree:
    post:
      operationId: agree
      summary: Agrees on a key with a peer
      description: >-
        HKDF-SHA256 of the secret that the key shares with the public key of the peer (RFC 5869). The raw secret does
        not leave.
      tags: [keys in use]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/AgreeRequest" }
      responses:
        "200":
          description: The key.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/AgreeResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/key/encrypt:
    post:
      operationId: keyEncrypt
      summary: Encrypts to a key object
      description: >-
        With the public half, or with a symmetric key inside the token. The ciphertext has the form of the algorithm's
        standard and no frame.
      tags: [keys in use]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/KeyEncryptRequest" }
      responses:
        "200":
          description: The ciphertext.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/KeyEncryptResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/key/decrypt:
    post:
      operationId: keyDecrypt
      summary: Opens what was encrypted to a key object
      description: >-
        Every failure that depends on the ciphertext or the key has the one code decrypt-failed.
      tags: [keys in use]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/KeyDecryptRequest" }
      responses:
        "200":
          description: The plaintext.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/KeyDecryptResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/hash:
    post:
      operationId: hash
      summary: Computes a digest
      tags: [compute]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/HashRequest" }
      responses:
        "200":
          description: The digest.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/HashResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/kdf:
    post:
      operationId: deriveKey
      summary: Derives a key from a secret or a password of the request
      description: >-
        Which fields an algorithm takes: HKDF secret, salt, info; KBKDF secret, label, context; PBKDF2, Argon2id and
        scrypt secret, salt and cost.
      tags: [compute]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/KDFRequest" }
      responses:
        "200":
          description: The key.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/KDFResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/random:
    post:
      operationId: random
      summary: Gives random bytes of the token's generator
      tags: [compute]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RandomRequest" }
      responses:
        "200":
          description: The bytes.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RandomResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/password/hash:
    post:
      operationId: hashPassword
      summary: Makes the string to store for a password
      tags: [compute]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/PasswordHashRequest" }
      responses:
        "200":
          description: The string, in the PHC format.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/PasswordHashResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/crypto/password/verify:
    post:
      operationId: verifyPassword
      summary: Tells whether a password is the one of a stored string
      description: >-
        A wrong password is an answer, not an error.
      tags: [compute]
      x-roles: [application]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/PasswordVerifyRequest" }
      responses:
        "200":
          description: Whether it is.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/PasswordVerifyResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/auth/refresh:
    post:
      operationId: refresh
      summary: Trades a refresh token for a new access token and a new refresh token
      description: >-
        The refresh token is the credential; the Authorization header is not read. It stays good until the one that replaces it
        is first used, so a lost answer costs nothing. Use after that ends all refresh tokens that came from the same first
        one; access tokens last out their hour.
      tags: [auth]
      x-roles: [anybody]
      x-states: [operational, degraded]
      security: []
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RefreshRequest" }
      responses:
        "200":
          description: New tokens.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RefreshResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/contexts:
    get:
      operationId: listContexts
      summary: Lists the contexts that the subject may use
      tags: [contexts]
      x-roles: [application, viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
        - $ref: "#/components/parameters/Prefix"
      responses:
        "200":
          description: The contexts, in order of name.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ContextsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: createContext
      summary: Makes a context
      tags: [contexts]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/CreateContextRequest" }
      responses:
        "201":
          description: The context with its first key version.
          headers: &created
            X-Request-ID: { $ref: "#/components/headers/RequestID" }
            Audit-Receipt: { $ref: "#/components/headers/AuditReceipt" }
            Fence-Microseconds: { $ref: "#/components/headers/FenceMicroseconds" }
            Location: { $ref: "#/components/headers/Location" }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Context" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/contexts/{context}/rotate:
    post:
      operationId: rotateContext
      summary: Makes a new key version the one that protects in a context
      description: What older versions protected stays readable.
      tags: [contexts]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Context"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The new version.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RotateResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/algorithms:
    get:
      operationId: algorithms
      summary: Lists the algorithms of this node
      tags: [system]
      x-roles: [application, viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: The whole table.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/AlgorithmsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/system/fips:
    get:
      operationId: fips
      summary: Tells the FIPS mode and what is behind it
      description: >-
        That an algorithm is approved and that what computes it is inside a validated module are two claims, here and
        everywhere.
      tags: [system]
      x-roles: [application, viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: The mode.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/FIPSResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/overview:
    get:
      operationId: overview
      summary: Tells how things are and what waits for whoever asks
      description: >-
        One sentence, then what needs a person, the worst first, then what the subject can decide, by deadline.
      tags: [system]
      x-roles: [application, viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: How things are.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Overview" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/plan:
    post:
      operationId: planAct
      summary: Tells what an act that takes something away would do, and does nothing
      description: >-
        Counted from what is there now. Whoever then sends the act's own request with the digest in the header `Act-Plan` is refused with 409
        and the new plan if the facts have changed. Without the header the act asks for nothing. Only who may do the act is told.
      tags: [system]
      x-roles: [viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ActRequest" }
      responses:
        "200":
          description: The plan.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ActPlan" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/audit:
    get:
      operationId: searchAudit
      summary: Searches the audit logs of all nodes, the newest records first
      description: >-
        People see the records of their tenant; operators and auditors also those that are about the appliance. A search that has no time
        for the whole log, or finds more than about 2 MiB on a node, says how far it got, and `after` goes on there. Nodes that did not answer are named.
      tags: [system]
      x-roles: [admin, owner, operator, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: from, in: query, description: Records from this time on., schema: { type: string, format: date-time } }
        - { name: to, in: query, description: Records before this time., schema: { type: string, format: date-time } }
        - { name: request_id, in: query, schema: { type: string } }
        - { name: receipt, in: query, description: "The Audit-Receipt of an answer. It names one record, which must still have the same hash.", schema: { type: string } }
        - { name: subject, in: query, description: Id of an application or user., schema: { type: string } }
        - { name: action, in: query, schema: { type: string } }
        - { name: context, in: query, schema: { type: string } }
        - { name: key_id, in: query, schema: { type: string } }
        - { name: result, in: query, schema: { type: string } }
        - { name: code, in: query, schema: { type: string } }
        - { name: changes, in: query, description: "Acts that changed something; with a result, those that could have.", schema: { type: boolean } }
        - { name: missed, in: query, description: "Changes by others since the last session of whoever asks began, before the present one.", schema: { type: boolean } }
        - { name: limit, in: query, description: How many records at most; 50 when it is absent., schema: { type: integer, minimum: 1, maximum: 1000 } }
        - { name: after, in: query, description: The next of the answer before., schema: { type: string } }
      responses:
        "200":
          description: What was found.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/AuditResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/audit/holds:
    get:
      operationId: listAuditHolds
      summary: Lists the holds that keep audit records past their time
      description: Operators and auditors see those of all tenants, since each takes room on the disks of all nodes.
      tags: [system]
      x-roles: [owner, operator, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
      responses:
        "200":
          description: The holds, in order of name.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/AuditHoldsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: setAuditHold
      summary: Keeps audit records for a case
      description: When it has answered, no node removes a record of that time before the hold is released.
      tags: [system]
      x-roles: [owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SetAuditHoldRequest" }
      responses:
        "201":
          description: The hold.
          headers: *created
          content:
            application/json:
              schema: { $ref: "#/components/schemas/AuditHold" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/audit/holds/{hold}:
    delete:
      operationId: releaseAuditHold
      summary: Ends a hold on audit records
      description: Auditors release those of any tenant, by id.
      tags: [system]
      x-roles: [owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: hold, in: path, required: true, description: Its name or id., schema: { type: string, minLength: 1 } }
      responses:
        "200":
          description: Each node removes what no other hold keeps and is past its time.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/audit/usage:
    get:
      operationId: auditUsage
      summary: Adds up who had the appliance do how much, by month
      description: >-
        From the audit logs of all nodes: operations with data by month, subject and operation, in the tenant of whoever asks. Operators can
        have each tenant as a whole. Nodes that did not answer are named.
      tags: [system]
      x-roles: [admin, owner, operator, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: month, in: query, description: "One month, such as 2026-12; all when it is absent.", schema: { type: string } }
        - { name: tenants, in: query, description: "Each tenant as a whole, without subjects; for operators.", schema: { type: boolean } }
        - { name: limit, in: query, description: How many rows at most; 1000 when it is absent., schema: { type: integer, minimum: 1, maximum: 1000 } }
        - { name: after, in: query, description: The next of the answer before., schema: { type: string } }
      responses:
        "200":
          description: "The sums, in order of month, tenant, subject and operation."
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/AuditUsageResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/audit/proofs/{node}/{sequence}/{hash}:
    get:
      operationId: proveRecord
      summary: Proves that a record is in the audit log
      description: >-
        Node, sequence and hash are those of an `Audit-Receipt`. The answer is a file of c2sp.org/tlog-proof that leads from the record to a
        checkpoint, signed by the node and cosigned by the others, and can be checked off line. A record that was written just now is in the next
        checkpoint, which the call waits for.
      tags: [system]
      x-roles: [application, viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: node, in: path, required: true, description: Id of a node., schema: { type: string } }
        - { name: sequence, in: path, required: true, description: The record's number., schema: { type: string } }
        - { name: hash, in: path, required: true, description: "The record's hash, 64 hex digits.", schema: { type: string } }
      responses:
        "200":
          description: The proof.
          headers: *audited
          content:
            text/plain: {}
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/audit/policy:
    get:
      operationId: auditPolicy
      summary: Says whose signatures count for the audit logs
      description: >-
        A file of c2sp.org/tlog-policy with the keys of all nodes. With it proofs and exports are checked off line. Keep it with the first proof:
        a policy that comes from whoever one checks proves less.
      tags: [system]
      x-roles: [application, viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: The policy.
          headers: *audited
          content:
            text/plain: {}
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/audit/files:
    get:
      operationId: auditFile
      summary: Reads a checkpoint or a tile of one node's signed audit log
      description: >-
        The files of a log as c2sp.org/tlog-tiles has them: `checkpoint`, `tile/L/N`, `tile/L/N.p/W` and `tile/entries/N`. An entry is the hash
        of a record's line, 32 bytes.
      tags: [system]
      x-roles: [admin, owner, operator, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: node, in: query, required: true, description: Id of a node., schema: { type: string } }
        - { name: path, in: query, required: true, description: "Of the file, such as tile/0/000.", schema: { type: string } }
      responses:
        "200":
          description: The file.
          headers: *audited
          content:
            application/octet-stream: {}
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/audit/logs:
    get:
      operationId: auditLogs
      summary: Says which records of each node's audit log a time covers
      description: >-
        With the first and the last record of a node, `auditLines` reads what is between them. After a step of a node's clock some of those are
        of another time. Nodes that did not answer are named.
      tags: [system]
      x-roles: [admin, owner, operator, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: from, in: query, description: Records from this time on., schema: { type: string, format: date-time } }
        - { name: to, in: query, description: Records before this time., schema: { type: string, format: date-time } }
      responses:
        "200":
          description: "The logs, in order of node."
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/AuditLogsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/audit/lines:
    get:
      operationId: auditLines
      summary: Reads the lines of one node's audit log as they were written
      description: >-
        About 1 MiB of whole lines in their order, one JSON object each. The `seq` of the last one is `after` of the next call; an empty answer
        is the end. A record that the caller may not see has only `v`, `seq` and `hash`, so that the chain and the tree can be checked without it.
        The first call leaves an audit record that names all that is wanted, up to `last`; for an hour the calls that follow leave none, and
        answer with its `Audit-Receipt`.
      tags: [system]
      x-roles: [admin, owner, operator, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: node, in: query, required: true, description: Id of a node., schema: { type: string } }
        - { name: after, in: query, description: The sequence number before the first record; 0 when it is absent., schema: { type: integer, minimum: 0 } }
        - { name: last, in: query, description: The last sequence number that is wanted; the newest when it is absent., schema: { type: integer, minimum: 0 } }
      responses:
        "200":
          description: The lines.
          headers: *audited
          content:
            application/x-ndjson: {}
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/keys:
    get:
      operationId: listKeys
      summary: Lists the key objects that the subject may use
      tags: [keys]
      x-roles: [application, viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
        - $ref: "#/components/parameters/Prefix"
      responses:
        "200":
          description: The key objects, in order of name.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/KeysResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: createKey
      summary: Makes a key object
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/CreateKeyRequest" }
      responses:
        "201":
          description: The key object with its first version.
          headers: *created
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Key" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/keys/{key}:
    get:
      operationId: readKey
      summary: Describes a key object
      tags: [keys]
      x-roles: [application, viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Key"
      responses:
        "200":
          description: The key object.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Key" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/keys/{key}/public:
    get:
      operationId: publicKey
      summary: Gives the public half of a key
      tags: [keys]
      x-roles: [application, viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Key"
        - $ref: "#/components/parameters/Version"
      responses:
        "200":
          description: The public half, in every form that its algorithm has.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/PublicKeyResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/keys/{key}/rotate:
    post:
      operationId: rotateKey
      summary: Makes a new version the one that protects with a key
      description: >-
        What older versions protected stays readable.
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Key"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The key object with its new version.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Key" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/keys/{key}/disable:
    post:
      operationId: disableKey
      summary: Stops all use of a key
      description: >-
        A disabled key serves nothing, neither to protect nor to process.
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Key"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The key object.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Key" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/keys/{key}/enable:
    post:
      operationId: enableKey
      summary: Lets a key be used again
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Key"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The key object.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Key" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/key-imports:
    get:
      operationId: listImports
      summary: Lists the pairs that wait for a wrapped key
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
      responses:
        "200":
          description: The pairs in order of id.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ImportsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: createImport
      summary: Makes a pair that one key can be imported with
      description: >-
        Wrap the key with a new AES-256 key by AES-KWP (RFC 5649), that one with RSA-OAEP, and send the two one after
        the other, RSA first (PKCS#11 v3.0 CKM_RSA_AES_KEY_WRAP).
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/CreateImportRequest" }
      responses:
        "201":
          description: The public half of the pair.
          headers: *created
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ImportResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/key-imports/{import}:
    delete:
      operationId: dropImport
      summary: Drops a pair that waits for a wrapped key
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Import"
      responses:
        "200":
          description: No key can be imported with the pair any more.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: importKey
      summary: Imports a wrapped key
      description: >-
        A key object that exists, with the same algorithm and context, gets another version.
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Import"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ImportKeyRequest" }
      responses:
        "201":
          description: The key object.
          headers: *created
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Key" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/legacy-imports:
    post:
      operationId: importLegacy
      summary: Imports key versions of a deployment of the public original
      description: >-
        What it has encrypted can be decrypted here then. Its master key comes wrapped as for a key import of protection
        hsm, or was imported before.
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/LegacyImportRequest" }
      responses:
        "201":
          description: What was imported.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/LegacyImportResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    get:
      operationId: listLegacyImports
      summary: Lists the imported deployments, and whether their keys are still needed
      description: What an imported key opens was not rewrapped. Nodes tell of their use once a minute.
      tags: [keys]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: By number of the master key, with their contexts in order of name.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/LegacyImportsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/legacy-imports/{master}/cancel-destroy:
    post:
      operationId: cancelLegacyDestruction
      summary: Cancels the scheduled destruction of an imported master key
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - name: master
          in: path
          required: true
          description: The number of the master key.
          schema: { type: integer, minimum: 1 }
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The imported keys decrypt again.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/legacy-imports/{master}/destroy:
    post:
      operationId: destroyLegacyImport
      summary: Schedules the destruction of an imported master key with all of its key versions
      description: >-
        The keys stop working immediately and are destroyed after the tenant's waiting period. The request is rejected if one of
        them decrypted anything within the last waiting period, or until cluster protocol version 4 is finalized.
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - name: master
          in: path
          required: true
          description: The number of the master key.
          schema: { type: integer, minimum: 1 }
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/CompromiseRequest" }
      responses:
        "200":
          description: The destruction is scheduled.
          headers: *audited
          content:
            application/json:
              schema: { type: object, additionalProperties: false }
        "202":
          description: The act needs approval and waits for it. Nothing has changed.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Approval" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  # ---- paths: tenants and applications ----
  /api/v1/tenants:
    get:
      operationId: listTenants
      summary: Lists all tenants
      tags: [tenants]
      x-roles: [operator, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
        - $ref: "#/components/parameters/Prefix"
      responses:
        "200":
          description: The tenants in order of id.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/TenantsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: createTenant
      summary: Makes a tenant and invites its first owner
      tags: [tenants]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/CreateTenantRequest" }
      responses:
        "201":
          description: The tenant, and the code that lets its first owner in. The code is shown once.
          headers: *created
          content:
            application/json:
              schema: { $ref: "#/components/schemas/InvitedTenant" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/tenants/{tenant}:
    delete:
      operationId: deleteTenant
      summary: Disables a tenant and has it deleted after a waiting period
      description: >-
        All its keys end with it, and so does what they have encrypted. Where the settings of the tenant ask for approval,
        nothing changes until its users have given it. You cannot delete your own tenant.
      tags: [tenants]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Tenant"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/DeleteTenantRequest" }
      responses:
        "200":
          description: The tenant, with the time of its deletion.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Tenant" }
        "202":
          description: The request for approval, which the users of the tenant decide.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Approval" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/tenants/{tenant}/invite:
    post:
      operationId: inviteOwner
      summary: Invites the first owner of a tenant once more
      description: >-
        A tenant that has an owner invites by itself.
      tags: [tenants]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Tenant"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/InviteOwnerRequest" }
      responses:
        "200":
          description: The tenant, and a new code. The code is shown once.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/InvitedTenant" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/tenants/{tenant}/disable:
    post:
      operationId: disableTenant
      summary: Takes every right of the users and applications of a tenant
      description: >-
        You cannot disable your own tenant.
      tags: [tenants]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Tenant"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The tenant.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Tenant" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/tenants/{tenant}/enable:
    post:
      operationId: enableTenant
      summary: Gives a disabled tenant its rights back
      tags: [tenants]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Tenant"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The tenant.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Tenant" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/tenants/{tenant}/restore:
    post:
      operationId: restoreTenant
      summary: Takes the deletion of a tenant back
      tags: [tenants]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Tenant"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The tenant, which stays disabled.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Tenant" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/applications:
    get:
      operationId: listApplications
      summary: Lists the applications of the tenant
      tags: [applications]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
        - $ref: "#/components/parameters/Prefix"
      responses:
        "200":
          description: The applications in order of id.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ApplicationsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: createApplication
      summary: Makes an application
      description: >-
        Without public_key and client_certificate its key is made and kept here. Developers grant contexts that are open
        to them, and neither budgets nor use of compromised keys.
      tags: [applications]
      x-roles: [developer, admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/CreateApplicationRequest" }
      responses:
        "201":
          description: The application with its first tokens, which are shown once; none when it keeps its key itself.
          headers: *created
          content:
            application/json:
              schema: { $ref: "#/components/schemas/IssuedApplication" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/applications/sdk/register:
    post:
      operationId: registerApplication
      summary: Finds or makes the application that a program of the user is
      description: >-
        An application is known by its user, name and environment. One that exists gets new tokens beside those that it
        has, and no further contexts. A user may do this 10 times a minute.
      tags: [applications]
      x-roles: [developer, admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RegisterRequest" }
      responses:
        "200":
          description: The application with new tokens.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RegisterResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/applications/{application}:
    get:
      operationId: readApplication
      summary: Shows an application
      tags: [applications]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Application"
      responses:
        "200":
          description: The application.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Application" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    put:
      operationId: changeApplication
      summary: Replaces what an application may do and what is said about it
      description: >-
        Developers change applications that they made. With previous_grants the request is refused as a conflict when
        somebody changed the grants in between.
      tags: [applications]
      x-roles: [developer, admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Application"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ChangeApplicationRequest" }
      responses:
        "200":
          description: The application.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Application" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: deleteApplication
      summary: Deletes an application and its tokens
      tags: [applications]
      x-roles: [developer, admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Application"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The application is gone.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/applications/{application}/disable:
    post:
      operationId: disableApplication
      summary: Takes every right of an application
      tags: [applications]
      x-roles: [developer, admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Application"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The application.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Application" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/applications/{application}/enable:
    post:
      operationId: enableApplication
      summary: Gives a disabled application its rights back
      tags: [applications]
      x-roles: [developer, admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Application"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The application.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Application" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/applications/{application}/tokens:
    get:
      operationId: applicationTokens
      summary: Tells of the tokens of an application what is not secret
      tags: [applications]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Application"
      responses:
        "200":
          description: Of refresh tokens, those that can be used.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/TokensResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/applications/{application}/tokens/rotate:
    post:
      operationId: rotateTokens
      summary: Gives an application another key, so that all its tokens end
      description: >-
        An application that keeps its key itself needs its next public_key or client_certificate.
      tags: [applications]
      x-roles: [developer, admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Application"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ApplicationKey" }
      responses:
        "200":
          description: The application with new tokens, which are shown once; none when it keeps its key itself, or is disabled.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/IssuedApplication" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/applications/{application}/tokens/revoke:
    post:
      operationId: revokeTokens
      summary: Ends all tokens of an application
      tags: [applications]
      x-roles: [developer, admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Application"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The tokens have ended. Its key and its certificate stay.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/auth/verify:
    post:
      operationId: verifyToken
      summary: Tells whether an access token is good
      tags: [auth]
      x-roles: [application, viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/TokenVerifyRequest" }
      responses:
        "200":
          description: Whose the token is. Nothing is told of a token that is not good, or belongs to another tenant.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/TokenVerifyResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/auth/revoke:
    post:
      operationId: revokeToken
      summary: Ends a token
      description: >-
        The token is the credential; the Authorization header is not read. A refresh token ends with all tokens that came from the
        same first one, an access token or a session alone.
      tags: [auth]
      x-roles: [anybody]
      x-states: [operational, degraded]
      security: []
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/TokenRevokeRequest" }
      responses:
        "200":
          description: The token has ended, if it was one (RFC 7009 section 2.2).
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }

  # ---- paths: incidents ----
  /api/v1/incidents/application:
    post:
      operationId: containApplication
      summary: Ends the tokens of an application of which one was stolen
      description: >-
        Its key and its certificate stay. Its program needs new tokens afterwards.
      tags: [incidents]
      x-roles: [developer, admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ApplicationIncident" }
      responses:
        "200":
          description: The plan, or what was done. Without a plan in the request nothing is done.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/IncidentPlan" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/incidents/person:
    post:
      operationId: containPerson
      summary: Ends what a person who lost a device, or has left, can sign in with
      description: >-
        Ends their sessions, password and everything left open: invitations, approvals, codes for nodes.
      tags: [incidents]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/PersonIncident" }
      responses:
        "200":
          description: The plan, or what was done. Without a plan in the request nothing is done.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/IncidentPlan" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/incidents/node:
    post:
      operationId: containNode
      summary: Removes a node that somebody else may have controlled
      description: >-
        It is removed for good, if it was not before. All sessions but the one that asks end, and so do open invitations of users and
        everything with which a node could join. Ask another node: the one in question refuses.
      tags: [incidents]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/NodeIncident" }
      responses:
        "200":
          description: The plan, or what was done. Without a plan in the request nothing is done.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/IncidentPlan" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }

  # ---- paths: users, sessions and signing in ----
  /api/v1/incidents/recovery:
    post:
      operationId: containRecovered
      summary: Ends who came in by a recovery of access that nobody knows of
      description: >-
        In any tenant: the user is disabled, their sessions, what they left open and the tokens of their applications end. An
        invitation that is not used yet is withdrawn.
      tags: [incidents]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RecoveryIncident" }
      responses:
        "200":
          description: The plan, or what was done. Without a plan in the request nothing is done.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/IncidentPlan" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }

  # ---- paths: users, sessions and signing in ----
  /api/v1/auth/login:
    post:
      operationId: login
      summary: Signs a user in with a password
      description: >-
        An unknown name, a wrong password, a user without one and a disabled user get the same answer. Tries are limited
        by address, by user and by both.
      tags: [auth]
      x-roles: [anybody]
      x-states: [operational, degraded]
      security: []
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/LoginRequest" }
      responses:
        "200":
          description: A new session, also as the cookie __Host-session. A session that came with the request stays as it is.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SessionResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": &limited
          description: >-
            Too many tries (rate-limited), or a program that asks too often how its sign-in stands (slow-down). Of such
            refusals not each has a record of its own.
          headers:
            X-Request-ID: { $ref: "#/components/headers/RequestID" }
            Audit-Receipt: { $ref: "#/components/headers/RefusalReceipt" }
            Retry-After: { $ref: "#/components/headers/RetryAfter" }
          content:
            application/problem+json:
              schema: { $ref: "#/components/schemas/Problem" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/auth/passkey/begin:
    post:
      operationId: beginPasskeySignIn
      summary: Begins a sign-in with a passkey
      description: >-
        Passkeys work at passkey_address only, which auth/providers has. A page calls navigator.credentials.get with the options, and brings the
        answer back within five minutes, to any node.
      tags: [auth]
      x-roles: [anybody]
      x-states: [operational, degraded]
      security: []
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/BeginPasskeySignInRequest" }
      responses:
        "200":
          description: Options for the browser, and the state of the ceremony.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/PasskeyCeremony" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": *limited
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/auth/passkey:
    post:
      operationId: signInWithPasskey
      summary: Signs a user in with a passkey
      description: >-
        With confirm the new session replaces that of the request, and must be of the same user.
      tags: [auth]
      x-roles: [anybody]
      x-states: [operational, degraded]
      security: []
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/PasskeyAnswer" }
      responses:
        "200":
          description: A new session, also as the cookie __Host-session.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SessionResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": *limited
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/auth/logout:
    post:
      operationId: logout
      summary: Ends the session of the request
      tags: [auth]
      x-roles: [viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The session is over and its cookie removed.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/auth/invitations/accept:
    post:
      operationId: acceptInvitation
      summary: Makes a user of whoever has an invitation's code
      tags: [auth]
      x-roles: [anybody]
      x-states: [operational, degraded]
      security: []
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/AcceptInvitationRequest" }
      responses:
        "200":
          description: A session of the new user, also as the cookie __Host-session.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SessionResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": *limited
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/auth/providers:
    get:
      operationId: providers
      summary: Lists the identity providers
      tags: [auth]
      x-roles: [anybody]
      x-states: [operational, degraded]
      security: []
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: The providers, in the order of the configuration.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ProvidersResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "429": *limited
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /auth/login/{provider}:
    get:
      operationId: beginSignIn
      summary: Sends a browser to an identity provider
      tags: [auth]
      x-roles: [anybody]
      x-states: [operational, degraded]
      security: []
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: provider, in: path, required: true, schema: { type: string, minLength: 1 } }
        - { name: redirect, in: query, description: "Where to go afterwards: a path on this node. Anything else becomes /.", schema: { type: string } }
        - { name: invitation, in: query, description: The code of an invitation., schema: { type: string, pattern: ^cs_invite_ } }
      responses:
        "302":
          description: The provider's address, and a cookie that holds the sign-in's state for ten minutes.
          headers:
            X-Request-ID: { $ref: "#/components/headers/RequestID" }
            Audit-Receipt: { $ref: "#/components/headers/AuditReceipt" }
            Location: { required: true, schema: { type: string, minLength: 1 } }
            Set-Cookie: { required: true, schema: { type: array, items: { type: string } } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": *limited
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /auth/callback/{provider}:
    get:
      operationId: finishSignIn
      summary: Takes a browser back from an identity provider
      description: >-
        The query is the provider's answer, of which state, code, iss and error are read. A user is known by issuer and
        subject, never by an address.
      tags: [auth]
      x-roles: [anybody]
      x-states: [operational, degraded]
      security: []
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: provider, in: path, required: true, schema: { type: string, minLength: 1 } }
      responses:
        "303":
          description: Where the sign-in was to lead to, and the cookie __Host-session.
          headers:
            X-Request-ID: { $ref: "#/components/headers/RequestID" }
            Audit-Receipt: { $ref: "#/components/headers/AuditReceipt" }
            Location: { required: true, schema: { type: string, minLength: 1 } }
            Set-Cookie: { required: true, schema: { type: array, items: { type: string } } }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": *limited
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/auth/device:
    post:
      operationId: createDevice
      summary: Begins the sign-in of a program without a browser (RFC 8628)
      tags: [auth]
      x-roles: [anybody]
      x-states: [operational, degraded]
      security: []
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/DeviceRequest" }
      responses:
        "200":
          description: The device code, which the program keeps to itself, and the user code, which it shows.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/DeviceResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": *limited
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/auth/device/token:
    post:
      operationId: redeemDevice
      summary: Gives a program its session once somebody has approved its sign-in
      description: >-
        Until then the answer is 400 authorization-pending. It is 403 access-denied when somebody denied it, 400 expired
        when the sign-in is unknown, used or over, and 429 slow-down to a program that asks more often than the
        interval.
      tags: [auth]
      x-roles: [anybody]
      x-states: [operational, degraded]
      security: []
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/DeviceTokenRequest" }
      responses:
        "200":
          description: A session of the user who approved.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SessionResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": *limited
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/auth/device/decide:
    post:
      operationId: decideDevice
      summary: Approves or denies the sign-in that waits under a user code
      tags: [auth]
      x-roles: [viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/DecideDeviceRequest" }
      responses:
        "200":
          description: What was decided about.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Device" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": *limited
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/device-requests/{code}:
    get:
      operationId: readDevice
      summary: Shows the sign-in that waits under a user code
      tags: [auth]
      x-roles: [viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: code, in: path, required: true, schema: { type: string, minLength: 1 } }
      responses:
        "200":
          description: Who asks, and from where.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Device" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": *limited
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/session:
    get:
      operationId: whoAmI
      summary: Returns the signed-in user and what they may do
      tags: [users]
      x-roles: [viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: The user, their session and the actions that their roles allow.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/WhoAmIResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/passkeys:
    get:
      operationId: listPasskeys
      summary: Lists the user's own passkeys
      tags: [users]
      x-roles: [viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
      responses:
        "200":
          description: The passkeys, the newest first.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/PasskeysResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: addPasskey
      summary: Adds a passkey that an authenticator has made
      tags: [users]
      x-roles: [viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/AddPasskeyRequest" }
      responses:
        "201":
          description: The passkey.
          headers: *created
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Passkey" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/passkeys/begin:
    post:
      operationId: beginPasskey
      summary: Begins to make a passkey
      description: >-
        The password is needed unless the user has none, or has signed in with a passkey in the last ten minutes. A page calls
        navigator.credentials.create with the options, and adds the passkey within five minutes.
      tags: [users]
      x-roles: [viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/BeginPasskeyRequest" }
      responses:
        "200":
          description: Options for the browser, and the state of the ceremony.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/PasskeyCeremony" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/passkeys/{passkey}:
    delete:
      operationId: removePasskey
      summary: Removes one of the user's own passkeys
      description: >-
        Other sessions that were made with it end.
      tags: [users]
      x-roles: [viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: passkey, in: path, required: true, schema: { type: string, minLength: 1 } }
      responses:
        "200":
          description: The passkey is good for nothing any more.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/users/{user}/remove-passkeys:
    post:
      operationId: removePasskeys
      summary: Removes all passkeys of a user who has lost them
      description: >-
        Sessions that were made with them end.
      tags: [users]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: user, in: path, required: true, schema: { type: string, minLength: 1 } }
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The user has no passkeys.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/sessions:
    get:
      operationId: listSessions
      summary: Lists the user's own sessions
      tags: [users]
      x-roles: [viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
      responses:
        "200":
          description: The sessions, the newest first.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SessionsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/sessions/{session}:
    delete:
      operationId: endSession
      summary: Ends one of the user's own sessions
      tags: [users]
      x-roles: [viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: session, in: path, required: true, schema: { type: string, minLength: 1 } }
      responses:
        "200":
          description: The session is over.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/account/password:
    put:
      operationId: changePassword
      summary: Replaces the user's own password
      tags: [users]
      x-roles: [viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ChangePasswordRequest" }
      responses:
        "200":
          description: The user's other sessions are over.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": *limited
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/roles:
    get:
      operationId: listRoles
      summary: Tells what each role allows
      tags: [users]
      x-roles: [viewer, developer, admin, owner, operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: The roles.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RolesResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/users:
    get:
      operationId: listUsers
      summary: Lists the users of the tenant
      tags: [users]
      x-roles: [admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
        - $ref: "#/components/parameters/Prefix"
      responses:
        "200":
          description: The users, in order of name.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/UsersResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: createUser
      summary: Makes a user
      tags: [users]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/CreateUserRequest" }
      responses:
        "201":
          description: The new user.
          headers: *created
          content:
            application/json:
              schema: { $ref: "#/components/schemas/User" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/users/{user}:
    get:
      operationId: readUser
      summary: Shows a user
      tags: [users]
      x-roles: [admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: user, in: path, required: true, schema: { type: string, minLength: 1 } }
      responses:
        "200":
          description: The user.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/User" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: deleteUser
      summary: Deletes a user and their sessions
      description: >-
        You cannot delete yourself, and the last owner of a tenant stays. Only who may give a role changes a user who has
        it.
      tags: [users]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: user, in: path, required: true, schema: { type: string, minLength: 1 } }
      responses:
        "200":
          description: The user is gone.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/users/{user}/roles:
    put:
      operationId: setUserRoles
      summary: Replaces a user's roles
      description: The caller must be allowed to give every role that the user has or gets.
      tags: [users]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: user, in: path, required: true, schema: { type: string, minLength: 1 } }
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RolesRequest" }
      responses:
        "200":
          description: The changed user.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/User" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/users/{user}/disable:
    post:
      operationId: disableUser
      summary: Disables a user and ends their sessions
      tags: [users]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: user, in: path, required: true, schema: { type: string, minLength: 1 } }
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The changed user.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/User" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/users/{user}/enable:
    post:
      operationId: enableUser
      summary: Enables a disabled user
      tags: [users]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: user, in: path, required: true, schema: { type: string, minLength: 1 } }
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The changed user.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/User" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/users/{user}/password:
    post:
      operationId: resetPassword
      summary: Sets another user's password and ends their sessions
      tags: [users]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: user, in: path, required: true, schema: { type: string, minLength: 1 } }
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/PasswordRequest" }
      responses:
        "200":
          description: The password is the user's.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/users/{user}/end-sessions:
    post:
      operationId: endUserSessions
      summary: Ends all sessions of a user
      tags: [users]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: user, in: path, required: true, schema: { type: string, minLength: 1 } }
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The sessions are over.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/invitations:
    get:
      operationId: listInvitations
      summary: Lists the invitations that can still be accepted
      tags: [users]
      x-roles: [admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
      responses:
        "200":
          description: The invitations, without their codes.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/InvitationsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: createInvitation
      summary: Invites somebody to become a user
      tags: [users]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/CreateInvitationRequest" }
      responses:
        "201":
          description: The invitation with its code, which is shown only here.
          headers: *created
          content:
            application/json:
              schema: { $ref: "#/components/schemas/InvitationResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/invitations/{invitation}:
    delete:
      operationId: dropInvitation
      summary: Withdraws an invitation
      tags: [users]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - { name: invitation, in: path, required: true, schema: { type: string, minLength: 1 } }
      responses:
        "200":
          description: The invitation cannot be accepted any more.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }

  # ---- paths: policies and contexts in full ----

  /api/v1/contexts/{context}:
    get:
      operationId: readContext
      summary: Shows a context, and what follows from its layers
      tags: [contexts]
      x-roles: [application, viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Context"
      responses:
        "200":
          description: The context.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ContextDetail" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    put:
      operationId: changeContext
      summary: Replaces what a context is
      description: >-
        Algorithm and format stay when they are left out; everything else that is left out is emptied. A new algorithm or format makes
        a new key version; what older versions protected stays readable.
      tags: [contexts]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Context"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ChangeContextRequest" }
      responses:
        "200":
          description: The context as it is now. Warnings say what is weaker than before.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ContextDetail" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: deleteContext
      summary: Deletes a context that is empty
      description: >-
        Empty means that every version of its key is destroyed, that it has no key object and that no application may use it.
      tags: [contexts]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Context"
      responses:
        "200":
          description: It is gone.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/contexts/{context}/disable:
    post:
      operationId: disableContext
      summary: Makes a context serve nothing until it is enabled
      tags: [contexts]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Context"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The context.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ContextDetail" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/contexts/{context}/enable:
    post:
      operationId: enableContext
      summary: Makes a disabled context serve again
      tags: [contexts]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Context"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The context.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ContextDetail" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/context-explanations:
    post:
      operationId: explainContext
      summary: Tells what layers resolve to, without making a context
      tags: [contexts]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ExplainRequest" }
      responses:
        "200":
          description: What they resolve to, and why.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ExplainResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/policies:
    get:
      operationId: listPolicies
      summary: Lists the policies
      tags: [policies]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
        - $ref: "#/components/parameters/Prefix"
      responses:
        "200":
          description: The policies, in order of name.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/PoliciesResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: createPolicy
      summary: Makes a policy
      description: >-
        The expression is CEL: true lets an operation pass. It is compiled and its types are checked before it is saved.
      tags: [policies]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/CreatePolicyRequest" }
      responses:
        "201":
          description: The policy. Every operation that begins from now on must meet it.
          headers: *created
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Policy" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/policies/replay:
    post:
      operationId: replayPolicy
      summary: Tries a policy on calls that the audit logs have
      description: >-
        Says which calls that succeeded would not have met the policy, and how many cannot be judged, since nothing has an input any more that it
        reads. What the log does not tell, such as the team of an application, is taken as it is today. An answer takes some seconds and goes on
        with after, the newest calls first.
      tags: [policies]
      x-roles: [admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/PolicyReplayRequest" }
      responses:
        "200":
          description: What would have become of the calls.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/PolicyReplayResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/policies/test:
    post:
      operationId: testPolicy
      summary: Explains what policies would make of an operation
      description: >-
        Nothing is protected or processed. The decisions are those that the operation itself would meet; of a rewrap they are those of
        the half that protects.
      tags: [policies]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/PolicyTestRequest" }
      responses:
        "200":
          description: What would become of it.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/PolicyTestResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/policies/{policy}:
    get:
      operationId: readPolicy
      summary: Shows a policy
      tags: [policies]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - name: policy
          in: path
          required: true
          schema: { $ref: "#/components/schemas/PolicyName" }
      responses:
        "200":
          description: The policy.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Policy" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    put:
      operationId: changePolicy
      summary: Replaces a policy
      tags: [policies]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - name: policy
          in: path
          required: true
          schema: { $ref: "#/components/schemas/PolicyName" }
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/PolicySpec" }
      responses:
        "200":
          description: The policy as it is now. Warnings say what is weaker than before.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Policy" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    delete:
      operationId: deletePolicy
      summary: Deletes a policy
      tags: [policies]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - name: policy
          in: path
          required: true
          schema: { $ref: "#/components/schemas/PolicyName" }
      responses:
        "200":
          description: It is gone.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/policy-defaults:
    get:
      operationId: policyDefaults
      summary: Lists policies to begin with
      tags: [policies]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: The policies. None of them is in force until somebody creates it.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/PoliciesResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }

  # ---- paths: the life of key versions ----
  /api/v1/contexts/{context}/versions:
    get:
      operationId: contextVersions
      summary: Lists the versions of a context's key
      tags: [contexts]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Context"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
      responses:
        "200":
          description: The versions, newest first.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/VersionsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/keys/{key}/versions:
    get:
      operationId: keyVersions
      summary: Lists the versions of a key with their use
      tags: [keys]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Key"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
      responses:
        "200":
          description: The versions, newest first.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/VersionsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/key-usage:
    get:
      operationId: keyUsage
      summary: Tells who still uses old keys
      description: >-
        The versions that another one replaced and that processed something since, as far as the nodes have told.
      tags: [keys]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - name: context
          in: query
          description: Only this context and the keys in it.
          schema: { $ref: "#/components/schemas/ContextName" }
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
      responses:
        "200":
          description: The versions, by context and key, newest first.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/VersionsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/key-versions/{version}:
    get:
      operationId: readVersion
      summary: Shows a key version by its id
      description: Ciphertexts and audit records name the id.
      tags: [keys]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - name: version
          in: path
          required: true
          description: The id of a key version.
          schema: { $ref: "#/components/schemas/KeyID" }
      responses:
        "200":
          description: The version.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/VersionRecord" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/key-versions/{version}/suspend:
    post:
      operationId: suspendVersion
      summary: Stops every use of a version until it is resumed
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - name: version
          in: path
          required: true
          description: The id of a key version.
          schema: { $ref: "#/components/schemas/KeyID" }
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/VersionChangeRequest" }
      responses:
        "200":
          description: The version.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/VersionRecord" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/key-versions/{version}/resume:
    post:
      operationId: resumeVersion
      summary: Ends a suspension
      description: >-
        The version is active again if its context or key still protects with it, and deactivated otherwise.
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - name: version
          in: path
          required: true
          description: The id of a key version.
          schema: { $ref: "#/components/schemas/KeyID" }
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/VersionChangeRequest" }
      responses:
        "200":
          description: The version.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/VersionRecord" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/key-versions/{version}/deactivate:
    post:
      operationId: deactivateVersion
      summary: Ends the protection with a version
      description: >-
        What it protected can still be processed. A context or key whose active version it was protects nothing until it is rotated.
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - name: version
          in: path
          required: true
          description: The id of a key version.
          schema: { $ref: "#/components/schemas/KeyID" }
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/VersionChangeRequest" }
      responses:
        "200":
          description: The version.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/VersionRecord" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/key-versions/{version}/compromise:
    post:
      operationId: compromiseVersion
      summary: Marks a version as known to others, for good
      description: >-
        It protects nothing any more, and processes only for applications whose grant says so.
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - name: version
          in: path
          required: true
          description: The id of a key version.
          schema: { $ref: "#/components/schemas/KeyID" }
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/CompromiseRequest" }
      responses:
        "200":
          description: The version.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/VersionRecord" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/key-versions/{version}/destroy:
    post:
      operationId: destroyVersion
      summary: Has a version destroyed when its waiting period is over
      description: >-
        Until then it is not used any more, and cancel-destroy takes it back. The version must be deactivated or compromised.
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - name: version
          in: path
          required: true
          description: The id of a key version.
          schema: { $ref: "#/components/schemas/KeyID" }
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/DestroyRequest" }
      responses:
        "200":
          description: The version with the time of its end, and whether that shreds it.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/DestroyResponse" }
        "202":
          description: The act needs approval and waits for it. Nothing has changed.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Approval" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/key-versions/{version}/cancel-destroy:
    post:
      operationId: cancelDestruction
      summary: Takes back the destruction of a version that still waits
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - name: version
          in: path
          required: true
          description: The id of a key version.
          schema: { $ref: "#/components/schemas/KeyID" }
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/VersionChangeRequest" }
      responses:
        "200":
          description: The version.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/VersionRecord" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/contexts/{context}/minimum-version:
    put:
      operationId: setContextMinimum
      summary: Closes the versions of a context's key with lower numbers
      description: >-
        They process nothing until the minimum is lowered again.
      tags: [contexts]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Context"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/MinimumVersion" }
      responses:
        "200":
          description: The minimum as it is now.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MinimumVersion" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/keys/{key}/minimum-version:
    put:
      operationId: setKeyMinimum
      summary: Closes the versions of a key with lower numbers
      description: >-
        They process nothing until the minimum is lowered again.
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Key"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/MinimumVersion" }
      responses:
        "200":
          description: The minimum as it is now.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MinimumVersion" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/keys/{key}/rotation:
    put:
      operationId: setKeyRotation
      summary: Sets at which age a key is rotated by itself
      tags: [keys]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Key"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/KeyRotation" }
      responses:
        "200":
          description: The age as it is now.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/KeyRotation" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }

  # ---- paths: approvals and settings ----

  /api/v1/settings:
    get:
      operationId: readSettings
      summary: Shows what the owner of the subject's tenant decided
      tags: [settings]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: The settings.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Settings" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    put:
      operationId: changeSettings
      summary: Replaces the settings of the subject's tenant
      description: >-
        The revision is that of the settings the change is based on. A rate of 0 a second is no bound. Acts that are not listed need
        no approval.
      tags: [settings]
      x-roles: [owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ChangeSettingsRequest" }
      responses:
        "200":
          description: The settings that hold now.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Settings" }
        "202":
          description: The change waits for approval.
          headers: *created
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Approval" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/approvals:
    get:
      operationId: listApprovals
      summary: Lists the acts that wait for approval, and what became of others
      tags: [approvals]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
      responses:
        "200":
          description: The requests, in order of id.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ApprovalsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/approvals/{approval}:
    get:
      operationId: readApproval
      summary: Shows one request for approval
      tags: [approvals]
      x-roles: [viewer, developer, admin, owner, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Approval"
      responses:
        "200":
          description: The request.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Approval" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/approvals/{approval}/approve:
    post:
      operationId: approve
      summary: Approves an act that another user wants
      description: >-
        The approval that completes the request carries the act out. If what it was about has changed meanwhile, the request
        fails.
      tags: [approvals]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Approval"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/DecisionRequest" }
      responses:
        "200":
          description: The request, which tells whether the act was carried out.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Approval" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/approvals/{approval}/reject:
    post:
      operationId: reject
      summary: Rejects an act that another user wants
      tags: [approvals]
      x-roles: [admin, owner]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Approval"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/DecisionRequest" }
      responses:
        "200":
          description: The request, which has ended.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Approval" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/approvals/{approval}/cancel:
    post:
      operationId: cancelApproval
      summary: Withdraws a request of the subject itself
      tags: [approvals]
      x-roles: [admin, owner, operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Approval"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The request, which has ended.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Approval" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  # ---- paths: health ----

  /api/v1/cluster:
    get:
      operationId: cluster
      summary: Shows the cluster and each of its nodes
      tags: [cluster]
      x-roles: [operator, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: How they are now, as the node that answers sees them.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Cluster" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/invitations:
    post:
      operationId: inviteMember
      summary: Makes a code with which one node may ask to join
      description: >-
        The new node asks with it, on the cluster port, and an operator approves it by its fingerprint.
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/InviteMemberRequest" }
      responses:
        "201":
          description: The code, which is shown once.
          headers: *created
          content:
            application/json:
              schema: { $ref: "#/components/schemas/InvitedMember" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    get:
      operationId: listJoinInvitations
      summary: Lists the invitations to join that can still be used
      tags: [cluster]
      x-roles: [operator, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
      responses:
        "200":
          description: The invitations, in order of id.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/JoinInvitationsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/invitations/{invitation}:
    delete:
      operationId: dropJoinInvitation
      summary: Takes an invitation to join back
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/JoinInvitation"
      responses:
        "200":
          description: It cannot be used any more.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/joins:
    get:
      operationId: listJoins
      summary: Lists the nodes that asked to join
      tags: [cluster]
      x-roles: [operator, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Limit"
        - $ref: "#/components/parameters/After"
      responses:
        "200":
          description: The requests that are not over, in order of id.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/JoinsResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/joins/{join}/approve:
    post:
      operationId: approveJoin
      summary: Lets a node join
      description: >-
        The fingerprint is the one that the node itself shows, or at least its first 16 hexadecimal digits. With the method wrap a
        token of the cluster wraps its keys for the token of the node; otherwise that must have them already.
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Join"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ApproveJoinRequest" }
      responses:
        "200":
          description: The request. The node takes the keys now and is a member then.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Join" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/joins/{join}/deny:
    post:
      operationId: denyJoin
      summary: Refuses a node
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Join"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The request.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Join" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/members/{member}:
    delete:
      operationId: removeMember
      summary: Removes a node for good
      description: >-
        It is refused for the last node, and, unless it is forced, when the rest could not write then. A removed node comes back
        only as a new one.
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Member"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RemoveMemberRequest" }
      responses:
        "200":
          description: The node. No node honours it any more.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ClusterMember" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/confirm-clock:
    post:
      operationId: confirmClock
      summary: Confirms that the node's clock is correct
      description: >-
        Clears the finding `clock-untrusted` on the node that responds and on every node whose clock agrees with it. Scheduled
        deletions keep their remaining waiting time. Returns 409 if the nodes' clocks differ by more than five minutes.
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The clock is trusted.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/transfer:
    post:
      operationId: transferLeadership
      summary: Has another node lead
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/TransferRequest" }
      responses:
        "200":
          description: It leads.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Empty" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/seal:
    post:
      operationId: seal
      summary: Has nodes log out of their tokens and forget every key
      description: >-
        The node that answers, another one, or all at once. It needs no approval. Each is unsealed on its own machine.
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/SealRequest" }
      responses:
        "200":
          description: What came of it. A node that does not answer is not sealed.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SealResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/shutdown:
    post:
      operationId: shutdownCluster
      summary: Stops all nodes so that any quorum can restart
      description: >-
        Every reachable node finishes its requests, records the shutdown and exits. The request is rejected with 409,
        and no node stops, if a running node has a version without this operation.
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The nodes and whether each one is stopping.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ShutdownResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/upgrade:
    post:
      operationId: upgradeNode
      summary: Has a node restart into the program that is installed on its machine
      description: >-
        The node that answers, or another one. It hands over the lead and answers the requests that run, then restarts. It is refused
        with 503 while no node may fail, and with 409 when the installed program cannot take over. When that program runs already nothing
        happens, and `from` is equal to `to`.
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/UpgradeNodeRequest" }
      responses:
        "200":
          description: The node restarts. It serves with the other program when its `program` in the cluster says so.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/UpgradedNode" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/digest:
    get:
      operationId: clusterDigest
      summary: Compares the states of the nodes
      tags: [cluster]
      x-roles: [operator, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: The digest of each node's state.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/ClusterDigest" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/finalise:
    post:
      operationId: finaliseVersion
      summary: Lets the cluster write commands of a version
      description: >-
        All nodes must know it. There is no way back to a program that does not.
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/FinaliseRequest" }
      responses:
        "200":
          description: The newest version that may be written.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/FinaliseResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/ca:
    post:
      operationId: rotateCA
      summary: Makes a new CA for the certificates of the API, or has the nodes use it
      description: >-
        The first call makes it, and the nodes go on showing certificates of the one before. When every program trusts both, a second call,
        with `use`, has the nodes show certificates of the new one.
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RotateCARequest" }
      responses:
        "200":
          description: What programs must trust now, and what to do next.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RotateCAResponse" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/master-keys:
    get:
      operationId: listMasterKeys
      summary: Lists the generations of the master key, who has them and what needs them
      tags: [cluster]
      x-roles: [operator, auditor]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: The generations, the oldest first.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MasterKeys" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: rotateMasterKey
      summary: Begins a new master key
      description: >-
        The token of the node that is asked makes it, every other node's token gets it, and it is active when all have it: the list tells.
        Keys that exist stay as they are, under the master key before.
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RotateMasterKeyRequest" }
      responses:
        "200":
          description: The generations, the oldest first.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MasterKeys" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/master-keys/cancel:
    post:
      operationId: cancelRotation
      summary: Cancels the master key rotation in progress
      description: >-
        Nothing is encrypted under the new generation yet. The nodes delete the keys that the cluster created for it;
        keys from a vendor utility stay. Requires cluster protocol version 4.
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/Empty" }
      responses:
        "200":
          description: The generations, the oldest first.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MasterKeys" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/cluster/master-keys/{generation}:
    delete:
      operationId: retireMasterKey
      summary: Has every node delete a master key from its token that nothing needs
      description: >-
        It is refused for the first master key and the active one, while any record needs the generation, and while there are backups that
        only it opens. Where there are two operators the first one only asks for it, and another one sends the same request within a day.
      tags: [cluster]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/Generation"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RetireMasterKeyRequest" }
      responses:
        "200":
          description: The generations, the oldest first.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MasterKeys" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/backups:
    get:
      operationId: listBackups
      summary: Lists the backups in the targets of the node, and the newest runs
      tags: [backups]
      x-roles: [operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: The backups, the newest first.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Backups" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    post:
      operationId: createBackup
      summary: Writes the replicated state to a target
      description: >-
        It takes as long as the state is large. There is one backup, rehearsal or restore at a time on a node.
      tags: [backups]
      x-roles: [operator, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/CreateBackupRequest" }
      responses:
        "201":
          description: The run that made it.
          headers: *created
          content:
            application/json:
              schema: { $ref: "#/components/schemas/BackupRun" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/backups/{backup}:
    get:
      operationId: readBackup
      summary: Downloads a backup as it stands in its target
      description: >-
        It is sealed. The answer is whole when the trailer X-Stream-Status says complete.
      tags: [backups]
      x-roles: [backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/BackupID"
      responses:
        "200":
          description: The file.
          headers:
            X-Stream-Status: { $ref: "#/components/headers/StreamStatus" }
            Audit-Receipt: { $ref: "#/components/headers/AuditReceipt" }
            X-Request-ID: { $ref: "#/components/headers/RequestID" }
          content:
            application/octet-stream: {}
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/backups/{backup}/rehearse:
    post:
      operationId: rehearseBackup
      summary: Reads a backup as a restore does, and changes nothing
      tags: [backups]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/BackupID"
      requestBody:
        required: false
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RehearseBackupRequest" }
      responses:
        "200":
          description: What is in it, and what does not fit together.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/BackupReport" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/backups/{backup}/restore:
    post:
      operationId: restoreBackup
      summary: Puts the state of a backup in the place of the present one
      description: >-
        Only the node that leads does it. The whole backup is read and proved before anything changes, and a state that holds tenants is backed up to the same target first. All sessions and access tokens end.
      tags: [backups]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
        - $ref: "#/components/parameters/BackupID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RestoreBackupRequest" }
      responses:
        "200":
          description: What was restored.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/BackupReport" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "404": { $ref: "#/components/responses/NotFound" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /api/v1/backup-schedule:
    get:
      operationId: readBackupSchedule
      summary: Shows when backups are made by themselves
      tags: [backups]
      x-roles: [operator, auditor, backup]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      responses:
        "200":
          description: The schedule; before there is one, one of never with revision 0.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/BackupSchedule" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
    put:
      operationId: setBackupSchedule
      summary: Says when backups are made by themselves, and which are kept
      description: >-
        The revision is the one that was seen; the new schedule has the next.
      tags: [backups]
      x-roles: [operator]
      x-states: [operational, degraded]
      parameters:
        - $ref: "#/components/parameters/RequestID"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/BackupSchedule" }
      responses:
        "200":
          description: The new schedule.
          headers: *audited
          content:
            application/json:
              schema: { $ref: "#/components/schemas/BackupSchedule" }
        "400": { $ref: "#/components/responses/Malformed" }
        "401": { $ref: "#/components/responses/Unauthenticated" }
        "403": { $ref: "#/components/responses/Forbidden" }
        "409": { $ref: "#/components/responses/Conflict" }
        "413": { $ref: "#/components/responses/TooLarge" }
        "415": { $ref: "#/components/responses/MediaType" }
        "429": { $ref: "#/components/responses/TooManyRequests" }
        "431": { $ref: "#/components/responses/HeadersTooLarge" }
        "500": { $ref: "#/components/responses/Internal" }
        "503": { $ref: "#/components/responses/Unavailable" }
  /health/live:
    get:
      operationId: live
      summary: Tells that the process answers
      tags: [health]
      x-roles: [anybody]
      x-states: [operational, degraded, failed]
      security: []
      responses:
        "200":
          description: It does.
          headers: &plain
            X-Request-ID: { $ref: "#/components/headers/RequestID" }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Health" }
  /health/ready:
    get:
      operationId: ready
      summary: Tells whether requests should be sent to this node
      tags: [health]
      x-roles: [anybody]
      x-states: [operational, degraded, failed]
      security: []
      responses:
        "200":
          description: They should.
          headers: *plain
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Health" }
        "500": { $ref: "#/components/responses/Internal" }
        "503":
          description: They should not, now.
          headers:
            X-Request-ID: { $ref: "#/components/headers/RequestID" }
            Retry-After: { $ref: "#/components/headers/RetryAfter" }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Health" }
  /health/state:
    get:
      operationId: state
      summary: Tells what the node is, why, and what to do about it
      tags: [health]
      x-roles: [anybody]
      x-states: [operational, degraded, failed]
      security: []
      responses:
        "200":
          description: The state.
          headers: *plain
          content:
            application/json:
              schema: { $ref: "#/components/schemas/State" }
        "500": { $ref: "#/components/responses/Internal" }
  /openapi.yaml:
    get:
      operationId: openapi
      summary: This document
      tags: [health]
      x-roles: [anybody]
      x-states: [operational, degraded, failed]
      security: []
      responses:
        "200":
          description: This document.
          headers: *plain
          content:
            application/yaml: {}
components:
  securitySchemes:
    token:
      type: http
      scheme: bearer
      description: An application's access token (a JWT, good for an hour) or a user's session token.
  parameters:
    Limit:
      name: limit
      in: query
      description: How many items to answer with at most. Without it the answer is the whole list, one at a time for each subject.
      schema: { type: integer, minimum: 1, maximum: 1000 }
    After:
      name: after
      in: query
      description: The next of the page before. It stays good when items are added or removed.
      schema: { type: string }
    Prefix:
      name: prefix
      in: query
      description: Only items whose names begin so.
      schema: { type: string }
    BackupID:
      name: backup
      in: path
      required: true
      description: The id of a backup.
      schema: { type: string }
    Approval:
      name: approval
      in: path
      required: true
      description: The id of a request for approval.
      schema: { type: string }
    JoinInvitation:
      name: invitation
      in: path
      required: true
      description: The id of an invitation to join. It is not its code.
      schema: { type: string }
    Join:
      name: join
      in: path
      required: true
      description: The id of a request to join.
      schema: { type: string }
    Member:
      name: member
      in: path
      required: true
      description: The id of a node.
      schema: { type: string }
    Generation:
      name: generation
      in: path
      required: true
      description: The generation of a master key, from 2.
      schema: { type: string }
    RequestID:
      name: X-Request-ID
      in: header
      description: An id for the request. Another form is replaced by an id of the node's.
      schema: { $ref: "#/components/schemas/RequestID" }
    Context:
      name: context
      in: path
      required: true
      schema: { $ref: "#/components/schemas/ContextName" }
    Key:
      name: key
      in: path
      required: true
      schema: { $ref: "#/components/schemas/KeyName" }
    Tenant:
      name: tenant
      in: path
      required: true
      description: The id of a tenant, or its name.
      schema: { type: string }
    Application:
      name: application
      in: path
      required: true
      schema: { $ref: "#/components/schemas/ApplicationID" }
    Import:
      name: import
      in: path
      required: true
      schema: { $ref: "#/components/schemas/ImportID" }
    Version:
      name: version
      in: query
      description: The number of a version; the one that protects if absent.
      schema: { type: integer, minimum: 1 }
    StreamContext:
      name: context
      in: query
      description: Of a stream, and required there.
      schema: { $ref: "#/components/schemas/ContextName" }
    StreamAssociatedData:
      name: X-Associated-Data
      in: header
      description: Of a stream, authenticated with it. Decryption needs the same.
      schema: { $ref: "#/components/schemas/Binary" }
    StreamRange:
      name: Range
      in: header
      description: >-
        Of a stream: the part of the plaintext to give, as bytes=FIRST-LAST or bytes=FIRST- (RFC 9110 section 14). The body
        is the whole stream all the same and needs a Content-Length. Several ranges and ranges from the end are refused.
      schema:
        type: string
        pattern: ^[Bb][Yy][Tt][Ee][Ss]=[0-9]+-[0-9]*$
  headers:
    RequestID:
      description: The id of the request, as in problem, log and audit record.
      required: true
      schema: { $ref: "#/components/schemas/RequestID" }
    AuditReceipt:
      description: node/sequence/hash of the audit record of this operation. It is a trailer field of a whole stream.
      required: true
      schema:
        type: string
        pattern: &receipt ^[^/]+/[1-9][0-9]*/[0-9a-f]{64}$
    RefusalReceipt:
      description: >-
        node/sequence/hash of the audit record of the refusal. It is absent where the operation is not audited, and when the
        record could not be written (audit-unavailable).
      required: false
      schema:
        type: string
        pattern: *receipt
    FenceMicroseconds:
      description: >-
        Of a change that took a right away in a cluster of several nodes: how long it waited, after the cluster had agreed on it,
        until no node honoured the right any more. It is absent from every other answer.
      required: false
      schema: { type: string, pattern: "^[1-9][0-9]*$" }
    Location:
      description: The path of what was made.
      schema: { type: string, pattern: ^/api/v1/ }
    ContentRange:
      description: The first and last byte of the range, and the length of the whole plaintext.
      required: true
      schema: { type: string, pattern: "^bytes [0-9]+-[0-9]+/[0-9]+$" }
    StreamKeyID:
      description: Of a stream, the key version.
      schema: { $ref: "#/components/schemas/AnyKeyID" }
    StreamAlgorithm:
      description: Of a stream.
      schema: { type: string }
    StreamFormat:
      description: Of a stream.
      schema: { type: string, pattern: "^[1-4]$" }
    StreamRewrap:
      description: Of a stream, as rewrap in a body.
      schema: { type: string, enum: ["true", "false"] }
    StreamWarning:
      description: Of a stream, one for each warning.
      schema: { type: array, items: { type: string } }
    StreamStatus:
      description: A trailer field of a whole stream. Without it the stream was cut.
      schema: { const: complete }
    RetryAfter:
      description: Seconds after which a try makes sense.
      required: true
      schema:
        type: string
        pattern: ^[0-9]+$
    Challenge:
      description: How to authenticate (RFC 6750 section 3).
      required: true
      schema:
        type: string
        pattern: ^Bearer
  responses:
    Malformed:
      description: >-
        The request cannot be understood (malformed-request), the ciphertext cannot be opened (decrypt-failed) or belongs
        to another context (context-mismatch).
      headers: &refused
        X-Request-ID: { $ref: "#/components/headers/RequestID" }
        Audit-Receipt: { $ref: "#/components/headers/RefusalReceipt" }
      content: &problem
        application/problem+json:
          schema: { $ref: "#/components/schemas/Problem" }
    Unauthenticated:
      description: The credential is missing, not valid or no longer valid.
      headers:
        X-Request-ID: { $ref: "#/components/headers/RequestID" }
        Audit-Receipt: { $ref: "#/components/headers/RefusalReceipt" }
        WWW-Authenticate: { $ref: "#/components/headers/Challenge" }
      content: *problem
    Forbidden:
      description: >-
        The subject may not do this (forbidden), the context's policy does not allow the algorithm (algorithm-disallowed), or
        FIPS mode is enabled and the algorithm is not approved (algorithm-not-approved).
      headers: *refused
      content: *problem
    NotFound:
      description: There is no such thing in the subject's tenant.
      headers: *refused
      content: *problem
    Conflict:
      description: The request conflicts with the present state (conflict), or the key's state forbids it (key-state).
      headers: *refused
      content: *problem
    TooLarge:
      description: >-
        The body is longer than 16 MiB where it brings data, 1 MiB where it brings a wrapped key, and 64 KiB elsewhere; or a
        batch has more than 1000 items, or a message is longer than its algorithm takes.
      headers: *refused
      content: *problem
    HeadersTooLarge:
      description: The request line and the headers are larger than 16 KiB together.
      headers: *refused
      content: *problem
    LengthRequired:
      description: A range was asked for and the length of the stream is not known (length-required).
      headers: *refused
      content: *problem
    NoRange:
      description: The range begins behind the end of the plaintext (range-not-satisfiable).
      headers: *refused
      content: *problem
    MediaType:
      description: >-
        The media type is neither application/json nor application/x-www-form-urlencoded (which curl -d sends when it is
        told nothing else; the body must be JSON all the same) nor that of a stream where there are any, or the body has a
        content encoding.
      headers: *refused
      content: *problem
    TooManyRequests:
      description: >-
        The address, the subject, the context or the budget for decryption has had its share (rate-limited). Retry-After tells
        when to come again.
      headers: &later
        X-Request-ID: { $ref: "#/components/headers/RequestID" }
        Audit-Receipt: { $ref: "#/components/headers/RefusalReceipt" }
        Retry-After: { $ref: "#/components/headers/RetryAfter" }
      content: *problem
    Internal:
      description: Something went wrong on this node. Its log has the request id.
      headers: *refused
      content: *problem
    Unavailable:
      description: >-
        The HSM (hsm-unavailable), the audit log (audit-unavailable), the cluster (ledger-unavailable, not-leader) or the
        service (unavailable, also while many large requests, streams or passwords are worked on) cannot be used now, or this
        node has no contact with a majority of the cluster and cannot know whether rights were taken away (stale-replica).
        The same request may succeed later, and on another node at once.
      headers:
        X-Request-ID: { $ref: "#/components/headers/RequestID" }
        Audit-Receipt: { $ref: "#/components/headers/RefusalReceipt" }
        Retry-After: { $ref: "#/components/headers/RetryAfter" }
      content: *problem
  schemas:
    RequestID:
      type: string
      pattern: ^[A-Za-z0-9._-]{1,64}$
    ContextName:
      type: string
      pattern: ^[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}$
      examples: [user-pii]
    KeyName:
      type: string
      pattern: ^[a-z][a-z0-9-]{0,63}$
      examples: [invoices]
    ImportID:
      type: string
      pattern: ^import_[0-9a-f]{16}$
    Version:
      type: integer
      minimum: 1
    Warnings:
      type: array
      items: { type: string }
    Empty:
      type: object
      additionalProperties: false
    KeyID:
      type: string
      description: The id of a key version.
      pattern: ^key_[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}_[0-9a-f]{16}$
    AnyKeyID:
      type: string
      description: The id of a key version, in another form if it was imported from a deployment of the public original.
      pattern: ^[A-Za-z0-9._-]{1,128}$
    Binary:
      type: string
      description: Standard base64 with padding.
      contentEncoding: base64
      pattern: ^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$
    EncryptRequest:
      type: object
      additionalProperties: false
      required: [plaintext, context]
      properties:
        plaintext: { $ref: "#/components/schemas/Binary", description: "May be empty, but must be present." }
        context: { $ref: "#/components/schemas/ContextName" }
        associated_data:
          $ref: "#/components/schemas/Binary"
          description: Authenticated with the ciphertext and not kept in it; decryption needs the same.
        usage:
          type: string
          maxLength: 64
          description: What the data is for (at_rest, in_transit, in_use or streaming), which may choose another algorithm.
        algorithm:
          type: string
          maxLength: 64
          description: To be used instead of the context's own, if its policy allows it.
    EncryptResponse:
      type: object
      additionalProperties: false
      required: [ciphertext, algorithm, key_id, format, warnings]
      properties:
        ciphertext: { $ref: "#/components/schemas/Binary" }
        algorithm: { type: string }
        key_id: { $ref: "#/components/schemas/KeyID" }
        format: { type: integer, enum: [3, 4] }
        warnings: { $ref: "#/components/schemas/Warnings" }
    DecryptRequest:
      type: object
      additionalProperties: false
      required: [ciphertext, context]
      properties:
        ciphertext: { $ref: "#/components/schemas/Binary" }
        context: { $ref: "#/components/schemas/ContextName" }
        associated_data: { $ref: "#/components/schemas/Binary" }
    DecryptResponse:
      type: object
      additionalProperties: false
      required: [plaintext, key_id, rewrap]
      properties:
        plaintext: { $ref: "#/components/schemas/Binary" }
        key_id: { $ref: "#/components/schemas/AnyKeyID" }
        rewrap:
          type: boolean
          description: Another key version or format protects in the context by now.
    RefreshRequest:
      type: object
      additionalProperties: false
      required: [refresh_token]
      properties:
        refresh_token: { type: string, maxLength: 8192 }
    RefreshResponse:
      type: object
      additionalProperties: false
      required: [access_token, token_type, expires_at, refresh_token, refresh_expires_at]
      properties:
        access_token: { type: string }
        token_type: { const: bearer }
        expires_at: { type: string, format: date-time, description: When the access token expires. }
        refresh_token: { type: string }
        refresh_expires_at: { type: string, format: date-time }
    Context:
      type: object
      additionalProperties: false
      required:
        - name
        - description
        - algorithm
        - format
        - derivation
        - status
        - key_id
        - version
        - created_at
        - algorithm_policy
        - rotation_days
        - rotate_after
        - self_service
        - consistency
        - revision
      properties: &contextProperties
        name: { $ref: "#/components/schemas/ContextName" }
        description: { type: string }
        algorithm: { type: string }
        format: { type: integer, enum: [3, 4] }
        derivation: { type: string, enum: [salted, deterministic] }
        status: { type: string, enum: [active, disabled] }
        key_id: { $ref: "#/components/schemas/KeyID" }
        version: { type: integer, minimum: 1 }
        created_at: { type: string, format: date-time }
        algorithm_policy:
          $ref: "#/components/schemas/AlgorithmPolicy"
          required: [enforcement, allowed_algorithms, minimum_bits, require_quantum_safe]
        layers: { $ref: "#/components/schemas/Layers" }
        rotation_days: { type: integer, minimum: 0 }
        rotate_after: { type: integer, minimum: 0 }
        self_service: { type: boolean }
        consistency: { type: string, enum: [lease, strict] }
        client_key_seconds: { $ref: "#/components/schemas/ClientKeySeconds" }
        minimum_version: { type: integer, minimum: 1, description: Versions with lower numbers process nothing any more. }
        revision: { type: integer, minimum: 0, description: For a change that is based on this. }
        warnings:
          type: array
          items: { type: string }
          description: Of the change that was made, and where the algorithm falls short of the layers.
    AlgorithmPolicy:
      type: object
      description: What requests may name instead of the context's own algorithm.
      additionalProperties: false
      properties:
        enforcement:
          type: string
          enum: [none, warn, enforce]
          description: What becomes of an algorithm that the policy does not list. Enforce, the default, refuses it.
        allowed_algorithms:
          type: array
          items: { type: string, maxLength: 64 }
        minimum_bits: { type: integer, minimum: 0, maximum: 65535 }
        require_quantum_safe: { type: boolean }
        allowed_ciphers:
          type: array
          items: { type: string, maxLength: 64 }
          description: AES, ChaCha20. If not empty only algorithms made of these; without allowed_algorithms they are the list.
        allowed_modes:
          type: array
          items: { type: string, maxLength: 64 }
          description: gcm, gcm-siv, ccm, cbc, ctr, poly1305. In the same way.
    CreateContextRequest:
      type: object
      additionalProperties: false
      required: [name]
      properties:
        name: { $ref: "#/components/schemas/ContextName" }
        description: { type: string, maxLength: 512 }
        algorithm:
          type: string
          maxLength: 64
          description: >-
            If absent what the layers resolve to; without layers AES-256-GCM, or a hybrid of a classical and a post-quantum algorithm
            where quantum safety is required.
        format: { type: integer, enum: [0, 3, 4], description: 0 or absent means 4. }
        derivation: { type: string, enum: ["", salted, deterministic], description: The default is salted. }
        algorithm_policy: { $ref: "#/components/schemas/AlgorithmPolicy" }
        layers:
          $ref: "#/components/schemas/Layers"
          description: >-
            Classifies the data. Other members of the request take precedence over what the layers resolve to.
        rotation_days: { $ref: "#/components/schemas/RotationDays" }
        rotate_after: { $ref: "#/components/schemas/RotateAfter" }
        self_service: { $ref: "#/components/schemas/SelfService" }
        consistency: { $ref: "#/components/schemas/Consistency" }
        client_key_seconds: { $ref: "#/components/schemas/ClientKeySeconds" }
    ContextsResponse:
      type: object
      additionalProperties: false
      required: [contexts]
      properties:
        contexts:
          type: array
          items: { $ref: "#/components/schemas/Context" }
        next: { $ref: "#/components/schemas/Next" }
    RotateResponse:
      type: object
      additionalProperties: false
      required: [context, key_id, version, previous_key_id]
      properties:
        context: { $ref: "#/components/schemas/ContextName" }
        key_id: { $ref: "#/components/schemas/KeyID" }
        version: { type: integer, minimum: 2 }
        previous_key_id: { $ref: "#/components/schemas/KeyID" }
    BatchEncryptRequest:
      type: object
      description: At most 1,000 items and 16 MiB.
      additionalProperties: false
      required: [context, items]
      properties:
        context: { $ref: "#/components/schemas/ContextName" }
        usage: { type: string, maxLength: 64 }
        algorithm: { type: string, maxLength: 64 }
        items:
          type: array
          minItems: 1
          maxItems: 1000
          items:
            type: object
            additionalProperties: false
            required: [plaintext]
            properties:
              reference: { $ref: "#/components/schemas/Reference" }
              id: { $ref: "#/components/schemas/Reference", description: "Instead of reference, for clients of the public original." }
              plaintext: { $ref: "#/components/schemas/Binary" }
              associated_data: { $ref: "#/components/schemas/Binary" }
    Reference:
      type: string
      maxLength: 128
      description: The caller's own name of an item, which comes back with its result.
    BatchEncryptResponse:
      type: object
      description: Results are in the order of the items. All were encrypted under one key version.
      additionalProperties: false
      required: [results, succeeded, failed, warnings]
      properties:
        results:
          type: array
          items:
            type: object
            description: The result of one item, either a ciphertext frame or an error.
            additionalProperties: false
            oneOf:
              - required: [ciphertext, algorithm, key_id, format]
              - required: [error]
            properties:
              reference: { $ref: "#/components/schemas/Reference" }
              id: { $ref: "#/components/schemas/Reference", description: "Instead of reference, for clients of the public original." }
              ciphertext: { $ref: "#/components/schemas/Binary" }
              algorithm: { type: string }
              key_id: { $ref: "#/components/schemas/KeyID" }
              format: { type: integer, enum: [3, 4] }
              error: { $ref: "#/components/schemas/ItemError" }
        succeeded: { type: integer, minimum: 0 }
        failed: { type: integer, minimum: 0 }
        warnings: { $ref: "#/components/schemas/Warnings" }
    ItemError:
      type: object
      description: Code and detail as a Problem has them.
      additionalProperties: false
      required: [code, detail]
      properties:
        code: { $ref: "#/components/schemas/Problem/properties/code" }
        detail: { type: string }
    BatchDecryptRequest:
      type: object
      additionalProperties: false
      required: [context, items]
      properties:
        context: { $ref: "#/components/schemas/ContextName" }
        items:
          type: array
          minItems: 1
          maxItems: 1000
          items:
            type: object
            additionalProperties: false
            required: [ciphertext]
            properties:
              reference: { $ref: "#/components/schemas/Reference" }
              id: { $ref: "#/components/schemas/Reference", description: "Instead of reference, for clients of the public original." }
              ciphertext: { $ref: "#/components/schemas/Binary" }
              associated_data: { $ref: "#/components/schemas/Binary" }
    BatchDecryptResponse:
      type: object
      description: Results are in the order of the items.
      additionalProperties: false
      required: [results, succeeded, failed]
      properties:
        results:
          type: array
          items:
            type: object
            description: The result of one item, either a plaintext, which may be empty, or an error.
            additionalProperties: false
            oneOf:
              - required: [plaintext, key_id]
              - required: [error]
            properties:
              reference: { $ref: "#/components/schemas/Reference" }
              id: { $ref: "#/components/schemas/Reference", description: "Instead of reference, for clients of the public original." }
              plaintext: { $ref: "#/components/schemas/Binary" }
              key_id: { $ref: "#/components/schemas/AnyKeyID" }
              rewrap: { type: boolean }
              error: { $ref: "#/components/schemas/ItemError" }
        succeeded: { type: integer, minimum: 0 }
        failed: { type: integer, minimum: 0 }
    GivenKeyID:
      type: string
      maxLength: 128
      description: The id of the version to use. Which one is used if absent depends on the operation.
    DataKeyRequest:
      type: object
      additionalProperties: false
      required: [context]
      properties:
        context: { $ref: "#/components/schemas/ContextName" }
        associated_data: { $ref: "#/components/schemas/Binary" }
        bytes: { type: integer, enum: [0, 16, 24, 32, 64], description: "0, like none, means 32." }
    DataKeyResponse:
      type: object
      additionalProperties: false
      required: [plaintext, ciphertext, algorithm, key_id, format, warnings]
      properties:
        plaintext: { $ref: "#/components/schemas/Binary" }
        ciphertext: { $ref: "#/components/schemas/Binary" }
        algorithm: { type: string }
        key_id: { $ref: "#/components/schemas/KeyID" }
        format: { type: integer, enum: [3, 4] }
        warnings: { $ref: "#/components/schemas/Warnings" }
    WrappedDataKeyResponse:
      type: object
      additionalProperties: false
      required: [ciphertext, algorithm, key_id, format, warnings]
      properties:
        ciphertext: { $ref: "#/components/schemas/Binary" }
        algorithm: { type: string }
        key_id: { $ref: "#/components/schemas/KeyID" }
        format: { type: integer, enum: [3, 4] }
        warnings: { $ref: "#/components/schemas/Warnings" }
    KeyMessages:
      type: integer
      minimum: 0
      description: How many messages the key is for. 0, like none, means 1,000; more than 1,048,576 count as that.
    MessageKeyRequest:
      type: object
      additionalProperties: false
      required: [context]
      properties:
        context: { $ref: "#/components/schemas/ContextName" }
        messages: { $ref: "#/components/schemas/KeyMessages" }
    OpenMessageKeyRequest:
      type: object
      additionalProperties: false
      required: [context, head]
      properties:
        context: { $ref: "#/components/schemas/ContextName" }
        head: { $ref: "#/components/schemas/Binary", description: "The beginning of a frame, up to its nonce." }
        messages: { $ref: "#/components/schemas/KeyMessages" }
    MessageKeyResponse:
      type: object
      description: >-
        A key for a limited number of messages and seconds. A frame consists of the head, a random 12-byte nonce and the
        AES-GCM output. The associated data is the length and the header from the head, followed by the caller's.
      additionalProperties: false
      required: [key, algorithm, key_id, messages, seconds, warnings]
      properties:
        head: { $ref: "#/components/schemas/Binary", description: "How frames begin. Only with a key to seal with." }
        key: { $ref: "#/components/schemas/Binary" }
        algorithm: { type: string }
        key_id: { $ref: "#/components/schemas/KeyID" }
        messages: { type: integer, minimum: 1, description: How many messages the key may be used for. }
        seconds: { type: integer, minimum: 1, description: How long it may be used. }
        rewrap: { type: boolean, description: As in the answer of decrypt. }
        warnings: { $ref: "#/components/schemas/Warnings" }
    SignRequest:
      type: object
      additionalProperties: false
      required: [message]
      anyOf: [{ required: [key] }, { required: [key_id] }]
      properties:
        key: { $ref: "#/components/schemas/KeyName" }
        key_id: { $ref: "#/components/schemas/KeyName", description: "Instead of key, for clients of the public original." }
        message: { $ref: "#/components/schemas/Binary" }
        prehashed: { type: boolean, description: The message is its digest already. }
        hash: { type: string, maxLength: 64, description: "For ECDSA and RSA; the algorithm's own if absent." }
        signature_format:
          type: string
          maxLength: 64
          description: der or raw for ECDSA, or jws for a detached JWS; the usual one if absent.
        signature_context: { $ref: "#/components/schemas/Binary", description: The context string of ML-DSA and SLH-DSA. }
    SignResponse:
      type: object
      additionalProperties: false
      oneOf:
        - required: [signature]
        - required: [jws]
      required: [key_id, version, algorithm, warnings]
      properties:
        signature: { $ref: "#/components/schemas/Binary" }
        jws: { type: string }
        key_id: { $ref: "#/components/schemas/KeyID" }
        version: { $ref: "#/components/schemas/Version" }
        algorithm: { type: string }
        warnings: { $ref: "#/components/schemas/Warnings" }
    VerifyRequest:
      type: object
      additionalProperties: false
      required: [message]
      anyOf: [{ required: [key] }, { required: [key_id] }]
      properties:
        key: { $ref: "#/components/schemas/KeyName" }
        message: { $ref: "#/components/schemas/Binary" }
        prehashed: { type: boolean }
        hash: { type: string, maxLength: 64 }
        signature_format: { type: string, maxLength: 64 }
        signature_context: { $ref: "#/components/schemas/Binary" }
        signature: { $ref: "#/components/schemas/Binary" }
        jws: { type: string, description: "Instead of the signature, with format jws." }
        key_id: { $ref: "#/components/schemas/GivenKeyID" }
    VerifyResponse:
      type: object
      additionalProperties: false
      required: [valid, algorithm, warnings]
      properties:
        valid: { type: boolean }
        key_id: { $ref: "#/components/schemas/KeyID" }
        algorithm: { type: string }
        warnings: { $ref: "#/components/schemas/Warnings" }
    MACRequest:
      type: object
      additionalProperties: false
      required: [key, message]
      properties:
        key: { $ref: "#/components/schemas/KeyName" }
        message: { $ref: "#/components/schemas/Binary" }
        customization: { $ref: "#/components/schemas/Binary", description: Of KMAC. }
        output_bytes: { type: integer, minimum: 0 }
    MACResponse:
      type: object
      additionalProperties: false
      required: [mac, key_id, version, algorithm, warnings]
      properties:
        mac: { $ref: "#/components/schemas/Binary" }
        key_id: { $ref: "#/components/schemas/KeyID" }
        version: { $ref: "#/components/schemas/Version" }
        algorithm: { type: string }
        warnings: { $ref: "#/components/schemas/Warnings" }
    MACVerifyRequest:
      type: object
      additionalProperties: false
      required: [key, message, mac]
      properties:
        key: { $ref: "#/components/schemas/KeyName" }
        message: { $ref: "#/components/schemas/Binary" }
        customization: { $ref: "#/components/schemas/Binary" }
        output_bytes: { type: integer, minimum: 0 }
        mac: { $ref: "#/components/schemas/Binary" }
        key_id: { $ref: "#/components/schemas/GivenKeyID" }
    EncapsulateRequest:
      type: object
      additionalProperties: false
      required: [key]
      properties:
        key: { $ref: "#/components/schemas/KeyName" }
    EncapsulateResponse:
      type: object
      additionalProperties: false
      required: [ciphertext, shared_secret, key_id, algorithm, warnings]
      properties:
        ciphertext: { $ref: "#/components/schemas/Binary" }
        shared_secret: { $ref: "#/components/schemas/Binary" }
        key_id: { $ref: "#/components/schemas/KeyID" }
        algorithm: { type: string }
        warnings: { $ref: "#/components/schemas/Warnings" }
    DecapsulateRequest:
      type: object
      additionalProperties: false
      required: [key, ciphertext]
      properties:
        key: { $ref: "#/components/schemas/KeyName" }
        key_id: { $ref: "#/components/schemas/GivenKeyID" }
        ciphertext: { $ref: "#/components/schemas/Binary" }
    DecapsulateResponse:
      type: object
      description: A ciphertext that was not created for the key yields a random secret (implicit rejection).
      additionalProperties: false
      required: [shared_secret, key_id, algorithm, warnings]
      properties:
        shared_secret: { $ref: "#/components/schemas/Binary" }
        key_id: { $ref: "#/components/schemas/KeyID" }
        algorithm: { type: string }
        warnings: { $ref: "#/components/schemas/Warnings" }
    AgreeRequest:
      type: object
      additionalProperties: false
      required: [key]
      properties:
        key: { $ref: "#/components/schemas/KeyName" }
        key_id: { $ref: "#/components/schemas/GivenKeyID" }
        peer_public_key:
          $ref: "#/components/schemas/Binary"
          description: 32 bytes of X25519, or an uncompressed point.
        peer_public_key_pem:
          type: string
          maxLength: 8192
          description: SubjectPublicKeyInfo, instead of peer_public_key.
        salt: { $ref: "#/components/schemas/Binary" }
        info: { $ref: "#/components/schemas/Binary" }
        bytes: { type: integer, minimum: 0, maximum: 1024, description: "16 to 1024; 0, like none, means 32." }
    AgreeResponse:
      type: object
      additionalProperties: false
      required: [derived_key, key_id, algorithm, warnings]
      properties:
        derived_key: { $ref: "#/components/schemas/Binary", description: HKDF-SHA256 over the shared secret of the curve. }
        key_id: { $ref: "#/components/schemas/KeyID" }
        algorithm: { type: string }
        warnings: { $ref: "#/components/schemas/Warnings" }
    KeyEncryptRequest:
      type: object
      additionalProperties: false
      required: [key, plaintext]
      properties:
        key: { $ref: "#/components/schemas/KeyName" }
        plaintext: { $ref: "#/components/schemas/Binary" }
        info: { $ref: "#/components/schemas/Binary", description: Of HPKE and ECIES. }
        associated_data: { $ref: "#/components/schemas/Binary" }
    KeyEncryptResponse:
      type: object
      additionalProperties: false
      required: [ciphertext, key_id, algorithm, warnings]
      properties:
        ciphertext: { $ref: "#/components/schemas/Binary" }
        key_id: { $ref: "#/components/schemas/KeyID" }
        algorithm: { type: string }
        warnings: { $ref: "#/components/schemas/Warnings" }
    KeyDecryptRequest:
      type: object
      additionalProperties: false
      required: [key, ciphertext]
      properties:
        key: { $ref: "#/components/schemas/KeyName" }
        key_id: { $ref: "#/components/schemas/GivenKeyID" }
        ciphertext: { $ref: "#/components/schemas/Binary" }
        info: { $ref: "#/components/schemas/Binary" }
        associated_data: { $ref: "#/components/schemas/Binary" }
    KeyDecryptResponse:
      type: object
      additionalProperties: false
      required: [plaintext, key_id, algorithm, warnings]
      properties:
        plaintext: { $ref: "#/components/schemas/Binary" }
        key_id: { $ref: "#/components/schemas/KeyID" }
        algorithm: { type: string }
        warnings: { $ref: "#/components/schemas/Warnings" }
    HashRequest:
      type: object
      description: The default algorithm is SHA-256. The output length applies to SHAKE.
      additionalProperties: false
      required: [data]
      properties:
        data: { $ref: "#/components/schemas/Binary" }
        algorithm: { type: string, maxLength: 64, description: SHA-256 if absent. }
        output_bytes: { type: integer, minimum: 0, description: Of SHAKE. }
    HashResponse:
      type: object
      additionalProperties: false
      required: [digest, hex, algorithm, warnings]
      properties:
        digest: { $ref: "#/components/schemas/Binary" }
        hex: { type: string, pattern: "^([0-9a-f]{2})+$" }
        algorithm: { type: string }
        warnings: { $ref: "#/components/schemas/Warnings" }
    KDFRequest:
      type: object
      description: >-
        HKDF takes secret, salt and info; KBKDF takes secret, label and context; PBKDF2, Argon2id and scrypt take secret
        (the password), salt and cost, whose members must be given all or none.
      additionalProperties: false
      required: [algorithm, secret, output_bytes]
      properties:
        algorithm: { type: string, maxLength: 64 }
        secret: { $ref: "#/components/schemas/Binary" }
        salt: { $ref: "#/components/schemas/Binary" }
        info: { $ref: "#/components/schemas/Binary" }
        label: { $ref: "#/components/schemas/Binary" }
        context: { $ref: "#/components/schemas/Binary" }
        output_bytes: { type: integer, minimum: 1 }
        cost:
          type: object
          description: How much work a password costs. Those of the algorithm are given all or none.
          additionalProperties: false
          properties:
            iterations: { type: integer, minimum: 0, description: Of PBKDF2. }
            memory_kib: { type: integer, minimum: 0, description: Of Argon2id. }
            time: { type: integer, minimum: 0, description: Of Argon2id. }
            parallelism: { type: integer, minimum: 0, description: Of Argon2id. }
            n: { type: integer, minimum: 0, description: Of scrypt. }
            r: { type: integer, minimum: 0, description: Of scrypt. }
            p: { type: integer, minimum: 0, description: Of scrypt. }
    KDFResponse:
      type: object
      additionalProperties: false
      required: [key, algorithm, warnings]
      properties:
        key: { $ref: "#/components/schemas/Binary" }
        algorithm: { type: string }
        warnings: { $ref: "#/components/schemas/Warnings" }
    RandomRequest:
      type: object
      additionalProperties: false
      required: [bytes]
      properties:
        bytes: { type: integer, minimum: 1, maximum: 65536, description: "1 to 65,536." }
    RandomResponse:
      type: object
      additionalProperties: false
      required: [random]
      properties:
        random: { $ref: "#/components/schemas/Binary" }
    PasswordHashRequest:
      type: object
      additionalProperties: false
      required: [password]
      properties:
        password: { type: string, minLength: 1, maxLength: 4096 }
        algorithm:
          type: string
          maxLength: 64
          description: >-
            Argon2id, scrypt, PBKDF2-SHA256 or PBKDF2-SHA512. If absent Argon2id, or PBKDF2 where the FIPS mode asks for
            approved algorithms.
    PasswordHashResponse:
      type: object
      additionalProperties: false
      required: [hash, algorithm, warnings]
      properties:
        hash: { type: string }
        algorithm: { type: string }
        warnings: { $ref: "#/components/schemas/Warnings" }
    PasswordVerifyRequest:
      type: object
      additionalProperties: false
      required: [password, hash]
      properties:
        password: { type: string, minLength: 1, maxLength: 4096 }
        hash: { type: string, maxLength: 1024 }
    PasswordVerifyResponse:
      type: object
      additionalProperties: false
      required: [valid, needs_rehash, algorithm, warnings]
      properties:
        valid: { type: boolean }
        needs_rehash:
          type: boolean
          description: The password is right, and its string should be made anew now.
        algorithm: { type: string }
        warnings: { $ref: "#/components/schemas/Warnings" }
    CreateKeyRequest:
      type: object
      additionalProperties: false
      required: [name, context, algorithm]
      properties:
        name: { $ref: "#/components/schemas/KeyName" }
        context: { $ref: "#/components/schemas/ContextName" }
        algorithm: { type: string, maxLength: 64 }
        purpose:
          type: string
          enum: ["", sign, mac, kem, agree, encrypt]
          description: The default is the purpose of the algorithm.
        protection: { $ref: "#/components/schemas/ProtectionChoice" }
        description: { type: string, maxLength: 256 }
    ProtectionChoice:
      type: string
      enum: ["", host, hsm]
      description: >-
        Where the key is used. Of protection hsm it never leaves the token in clear; host, the default, seals it at rest and
        uses it in the node's memory.
    Key:
      type: object
      description: A named key with its versions, newest first.
      additionalProperties: false
      required:
        [name, context, description, purpose, algorithm, protection, status, key_id, created_at, fips, versions]
      properties:
        name: { $ref: "#/components/schemas/KeyName" }
        context: { $ref: "#/components/schemas/ContextName" }
        description: { type: string }
        purpose: { type: string, enum: [sign, mac, kem, agree, encrypt] }
        algorithm: { type: string }
        protection: { type: string, enum: [host, hsm] }
        status: { type: string, enum: [active, disabled] }
        key_id: { $ref: "#/components/schemas/KeyID" }
        created_at: { type: string, format: date-time }
        fips:
          type: object
          description: Distinguishes whether the algorithm is approved from what computes it.
          additionalProperties: false
          required: [approved_algorithm, runs_in, validated_module]
          properties:
            approved_algorithm: { type: string, enum: ["yes", process, "no"], description: About the algorithm alone. }
            runs_in: { type: string, enum: [module, composed, library, token] }
            validated_module: { type: boolean, description: Of a token the appliance cannot know and says false. }
        versions:
          type: array
          description: Newest first.
          items:
            type: object
            additionalProperties: false
            required: [key_id, version, state, imported, created_at]
            properties:
              key_id: { $ref: "#/components/schemas/KeyID" }
              version: { $ref: "#/components/schemas/Version" }
              state:
                type: string
                enum: [pre-activation, active, suspended, deactivated, compromised, destroyed]
              imported: { type: boolean }
              created_at: { type: string, format: date-time }
              public_key:
                $ref: "#/components/schemas/Binary"
                description: In the algorithm's own encoding; absent for secret keys.
    KeysResponse:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        keys:
          type: array
          items: { $ref: "#/components/schemas/Key" }
        next: { $ref: "#/components/schemas/Next" }
    PublicKeyResponse:
      type: object
      description: The PEM and JWK forms are absent where no standard defines them.
      additionalProperties: false
      required: [key_id, version, algorithm, public_key]
      properties:
        key_id: { $ref: "#/components/schemas/KeyID" }
        version: { $ref: "#/components/schemas/Version" }
        algorithm: { type: string }
        public_key: { $ref: "#/components/schemas/Binary", description: "In the algorithm's own encoding." }
        pem: { type: string, description: SubjectPublicKeyInfo. Absent where no standard has a form. }
        jwk: { type: object, description: A JSON Web Key (RFC 7517). Absent where no standard has a form. }
    CreateImportRequest:
      type: object
      additionalProperties: false
      properties:
        protection: { $ref: "#/components/schemas/ProtectionChoice" }
    ImportResponse:
      type: object
      description: >-
        Wrap the key under an ephemeral AES-256 key with AES-KWP (RFC 5649), encrypt that key with RSA-OAEP, and
        concatenate the two, RSA first (CKM_RSA_AES_KEY_WRAP in PKCS#11 v3.0).
      additionalProperties: false
      required: [import_id, protection, public_key, oaep_hash, expires_at]
      properties:
        import_id: { $ref: "#/components/schemas/ImportID" }
        protection: { type: string, enum: [host, hsm] }
        public_key: { type: string, description: "RSA, SubjectPublicKeyInfo in PEM." }
        oaep_hash: { type: string, description: "SHA-256, or SHA-1 where the token knows no other." }
        expires_at: { type: string, format: date-time }
    Import:
      type: object
      description: A key pair that is waiting for a wrapped key.
      additionalProperties: false
      required: [import_id, protection, created_by, created_at, expires_at]
      properties:
        import_id: { $ref: "#/components/schemas/ImportID" }
        protection: { type: string, enum: [host, hsm] }
        created_by: { type: string, description: "The id of a user; empty when it is not known." }
        created_at: { type: string, format: date-time }
        expires_at: { type: string, format: date-time }
    ImportsResponse:
      type: object
      additionalProperties: false
      required: [imports]
      properties:
        imports: { type: array, items: { $ref: "#/components/schemas/Import" } }
        next: { $ref: "#/components/schemas/Next" }
    ImportKeyRequest:
      type: object
      description: >-
        The wrapped key is a PKCS#8 private key or the bytes of a secret key. An existing named key gets a new version.
      additionalProperties: false
      required: [name, context, algorithm, wrapped_key]
      properties:
        name: { $ref: "#/components/schemas/KeyName" }
        context: { $ref: "#/components/schemas/ContextName" }
        algorithm: { type: string, maxLength: 64 }
        purpose: { type: string, enum: ["", sign, mac, kem, agree, encrypt] }
        protection: { $ref: "#/components/schemas/ProtectionChoice" }
        description: { type: string, maxLength: 256 }
        wrapped_key:
          $ref: "#/components/schemas/Binary"
          description: PKCS#8 of a private key, or the bytes of a secret key.
        public_key:
          type: string
          maxLength: 8192
          description: >-
            SubjectPublicKeyInfo in PEM, needed with protection hsm for elliptic-curve keys, and for RSA keys that are restricted to a hash
            function (RFC 4055).
    LegacyImportRequest:
      type: object
      description: >-
        The master key is HMAC-SHA256(salt, master string), wrapped as ImportResponse describes, for protection hsm.
      additionalProperties: false
      properties:
        import_id: { type: string, maxLength: 64, description: "Of a key import of protection hsm, for wrapped_master." }
        wrapped_master:
          $ref: "#/components/schemas/Binary"
          description: HMAC-SHA256(salt, master string) of the deployment, wrapped.
        master: { type: integer, minimum: 0, description: "Number of a master key imported before, instead of the two." }
        keys:
          type: array
          items:
            type: object
            description: A row of the key table of upstream CryptoServe.
            additionalProperties: false
            required: [key_id, context, tenant, version]
            properties:
              key_id: { type: string, maxLength: 128 }
              context: { $ref: "#/components/schemas/ContextName" }
              tenant: { type: string, maxLength: 128, description: "Id of the tenant in the deployment." }
              version: { $ref: "#/components/schemas/Version" }
        hybrid_keys:
          type: array
          items:
            type: object
            description: A row of the post-quantum key table of upstream CryptoServe.
            additionalProperties: false
            required: [key_id, context, algorithm, nonce, encrypted_private_key]
            properties:
              key_id: { type: string, maxLength: 128 }
              context: { $ref: "#/components/schemas/ContextName" }
              algorithm: { type: string, maxLength: 64 }
              nonce: { $ref: "#/components/schemas/Binary" }
              encrypted_private_key: { $ref: "#/components/schemas/Binary" }
              wrap_info: { type: string, maxLength: 256 }
    LegacyImportsResponse:
      type: object
      additionalProperties: false
      required: [imports]
      properties:
        imports:
          type: array
          items:
            type: object
            description: The master key of an imported deployment, with its keys by context.
            additionalProperties: false
            required: [master, created_at, contexts]
            properties:
              master: { type: integer, minimum: 1 }
              created_at: { type: string, format: date-time }
              destroy_at: { type: string, format: date-time, description: When it will be destroyed. Absent unless that is scheduled. }
              contexts:
                type: array
                items:
                  type: object
                  description: >-
                    The usage of the imported keys of one context. A key that is still in use decrypts data that has not
                    been rewrapped.
                  additionalProperties: false
                  required: [context, keys, hybrid_keys, opened]
                  properties:
                    context: { $ref: "#/components/schemas/ContextName" }
                    keys: { type: integer, minimum: 0 }
                    hybrid_keys: { type: integer, minimum: 0 }
                    opened: { type: integer, minimum: 0, description: How many ciphertexts they have opened. }
                    last_opened_at: { type: string, format: date-time, description: Absent if they never opened any. }
    LegacyImportResponse:
      type: object
      additionalProperties: false
      required: [master, keys]
      properties:
        master: { type: integer, minimum: 1, description: The token object is cs-legacy-<master>. }
        keys: { type: integer, minimum: 0 }
    Algorithm:
      type: object
      description: A row of the node's algorithm table.
      additionalProperties: false
      required:
        - name
        - class
        - key_bits
        - security_bits
        - quantum_safe
        - source
        - approved_algorithm
        - runs_in
        - validated_module
        - token_keys
        - protect
        - process
      properties:
        name: { type: string }
        class:
          type: string
          enum: [aead, hybrid, hash, mac, kdf, password, signature, kem, agreement, public-encryption]
        key_bits: { type: integer, minimum: 0, description: 0 where keys are pairs or come with the request. }
        security_bits: { type: integer, minimum: 0, description: Against classical computers. }
        quantum_safe: { type: boolean }
        source: { type: string, description: The standard that has it. }
        approved_algorithm: { type: string, enum: ["yes", process, "no"], description: About the algorithm alone. }
        runs_in:
          type: string
          enum: [module, composed, library]
          description: "What computes it on a node: the Go Cryptographic Module, a combination of what the module computes, or a library outside it."
        validated_module: { type: boolean, description: About what computes it. }
        token_keys: { type: boolean, description: "Keys can also be made and used in this node's token." }
        protect: { type: boolean, description: The FIPS mode of this node allows it to protect. }
        process: { type: boolean, description: The FIPS mode of this node allows it to process. }
        max_plaintext: { type: integer, minimum: 1, description: The longest message in bytes. }
    AlgorithmsResponse:
      type: object
      additionalProperties: false
      required: [algorithms]
      properties:
        algorithms:
          type: array
          items: { $ref: "#/components/schemas/Algorithm" }
    FIPSResponse:
      type: object
      additionalProperties: false
      required:
        - mode
        - module
        - module_enabled
        - module_enforced
        - validated_module
        - approved_algorithms
        - algorithms
        - approved_outside_module
        - token
      properties:
        mode: { type: string, enum: [disabled, preferred, enabled] }
        module: { type: string, description: Version of the Go Cryptographic Module; latest is not validated. }
        module_enabled: { type: boolean, description: "It runs in its FIPS mode, and its self-tests passed." }
        module_enforced: { type: boolean, description: It refuses by itself what is not approved. }
        validated_module: { type: boolean, description: "It is a version made for validation, in its FIPS mode." }
        approved_algorithms: { type: integer, minimum: 0 }
        algorithms: { type: integer, minimum: 0 }
        approved_outside_module:
          type: array
          description: Approved algorithms that the module does not compute.
          items: { type: string }
        token: { type: string, description: "What can be said of the HSM's validation." }
    Health:
      type: object
      additionalProperties: false
      required: [status]
      properties:
        status: { type: string, enum: [ok, unavailable] }
        reason: { type: string, description: Why it is unavailable. }
    State:
      type: object
      additionalProperties: false
      required: [state, reasons, version, node, cluster]
      properties:
        state: { $ref: "#/components/schemas/NodeState" }
        summary: { type: string, description: "A sentence or two about how things are: the worst, or that all is well." }
        reasons:
          type: array
          items: { $ref: "#/components/schemas/Reason" }
        version: { type: string }
        node: { type: string }
        cluster: { type: string }
        can_fail: { type: integer, description: "How many more nodes can fail, as in the status of the cluster. Absent without other nodes, and while it is not known." }
        audit_days_left:
          type: integer
          minimum: 1
          maximum: 3650
          description: >-
            In how many days the disk of the audit log is full if the log goes on growing as it does. 3650 stands for more, and for never.
            Absent for the first moments after a start.
    Reason:
      type: object
      description: A reason why a node is not simply operational, with the next step for its operator.
      additionalProperties: false
      required: [code, detail, next_step]
      properties:
        code: { type: string }
        detail: { type: string }
        next_step: { type: string }
        urgency:
          type: string
          enum: [page, ticket, notice]
          description: How soon somebody has to look, at once, in the next days, or when there is time.
    Overview:
      type: object
      additionalProperties: false
      required: [summary, state, reasons, waiting]
      properties:
        summary: { type: string, description: "A sentence or two about how things are: the worst, or that all is well." }
        state: { $ref: "#/components/schemas/NodeState", description: The state of the responding node. }
        reasons:
          type: array
          description: What needs a person, the worst first.
          items: { $ref: "#/components/schemas/Reason" }
        waiting:
          type: array
          description: What whoever asks can decide, by deadline.
          items: { $ref: "#/components/schemas/Waiting" }
    AuditResponse:
      type: object
      additionalProperties: false
      required: [records, missing]
      properties:
        records:
          type: array
          description: Newest first.
          items: { $ref: "#/components/schemas/AuditRecord" }
        searched_to: { type: string, format: date-time, description: "From this time on everything was searched; absent when the search ended otherwise." }
        missing:
          type: array
          description: Nodes whose logs were not searched.
          items:
            type: object
            description: A node whose log was not searched.
            additionalProperties: false
            required: [node, reason]
            properties:
              node: { type: string }
              reason: { type: string }
        since: { type: string, format: date-time, description: When the last session began; absent unless missed was true and there was one. }
        absent: { type: string, description: "There is no record of the receipt that was given: it was changed or removed, or the caller may not see it." }
        next: { type: string, description: What after must be to go on. }
    SetAuditHoldRequest:
      type: object
      additionalProperties: false
      required: [name, reason, from]
      properties:
        name: { type: string, pattern: "^[a-z][a-z0-9-]{0,63}$" }
        reason: { type: string, minLength: 1, maxLength: 512, description: Those who look back read it. }
        from: { type: string, format: date-time, description: The records from this time on are kept, }
        to: { type: string, format: date-time, description: "those before this one; when it is absent, those that are yet to come, too." }
    AuditHold:
      type: object
      description: Keeps the audit records of a time on all nodes, whoever they are about.
      additionalProperties: false
      required: [id, tenant, name, reason, from, set_by, set_at]
      properties:
        id: { type: string }
        tenant: { type: string, description: Whose people set it. }
        name: { type: string }
        reason: { type: string }
        from: { type: string, format: date-time }
        to: { type: string, format: date-time, description: Absent when it is open. }
        set_by: { type: string, description: Id of a user. }
        set_at: { type: string, format: date-time }
    AuditHoldsResponse:
      type: object
      additionalProperties: false
      required: [holds]
      properties:
        holds:
          type: array
          items: { $ref: "#/components/schemas/AuditHold" }
        next: { type: string, description: What after must be to go on. }
    AuditUsageResponse:
      type: object
      description: Rows are ordered by month, tenant, subject and operation.
      additionalProperties: false
      required: [usage, missing]
      properties:
        usage:
          type: array
          items: { $ref: "#/components/schemas/AuditUsage" }
        since: { type: string, format: date-time, description: "From this time on every record was counted: older ones were removed, or there was no time for them." }
        missing:
          type: array
          description: Nodes whose logs were not counted.
          items:
            type: object
            additionalProperties: false
            required: [node, reason]
            properties:
              node: { type: string }
              reason: { type: string }
        next: { type: string, description: What after must be to go on. }
    AuditUsage:
      type: object
      description: What an application, or a person, had the appliance do in a month by one operation.
      additionalProperties: false
      required: [month, tenant, subject, action, calls, items, refused]
      properties:
        month: { type: string, description: "Such as 2026-12, in UTC." }
        tenant: { type: string }
        tenant_name: { type: string, description: As it is called now; absent when it is gone. }
        subject: { type: string, description: Empty for the tenant as a whole. }
        name: { type: string, description: What the subject is called now; absent when it is gone. }
        action: { type: string }
        calls: { type: integer, description: Calls that succeeded; a batch is one. }
        items: { type: integer, description: Items of those batches. }
        refused: { type: integer, description: Calls that did not succeed. }
    AuditLogsResponse:
      type: object
      additionalProperties: false
      required: [logs, missing]
      properties:
        logs:
          type: array
          items: { $ref: "#/components/schemas/AuditLog" }
        missing:
          type: array
          description: Nodes that did not answer.
          items:
            type: object
            additionalProperties: false
            required: [node, reason]
            properties:
              node: { type: string }
              reason: { type: string }
    AuditLog:
      type: object
      description: A part of the audit log of one node.
      additionalProperties: false
      required: [node, first, last]
      properties:
        node: { type: string }
        first: { type: integer, description: Sequence number of its first record; 0 when it has none. }
        last: { type: integer, description: That of its last record. }
    AuditRecord:
      type: object
      description: A record as its line in the log has it; what is empty is absent.
      additionalProperties: false
      required: [v, seq, synced, prev, time, node, in, out, result, latency_us, hash]
      properties:
        v: { type: integer }
        seq: { type: integer }
        synced: { type: integer }
        prev: { type: string }
        time: { type: string, format: date-time }
        node: { type: string }
        request_id: { type: string }
        tenant: { type: string }
        subject: { type: string }
        kind: { type: string }
        source: { type: string }
        user_agent: { type: string, description: What the program of the caller calls itself. }
        action: { type: string }
        resource: { type: string }
        context: { type: string }
        key_id: { type: string }
        algorithm: { type: string }
        format: { type: integer }
        in: { type: integer }
        out: { type: integer }
        items: { type: array, items: { type: array }, description: The items of a batch. }
        result: { type: string }
        code: { type: string }
        cause: { type: string }
        policies: { type: string }
        latency_us: { type: integer }
        hash: { type: string }
    Waiting:
      type: object
      description: A decision that is waiting for the caller.
      additionalProperties: false
      required: [kind, id, what, due, next_step]
      properties:
        kind: { type: string, enum: [approval, join] }
        id: { type: string }
        what: { type: string }
        due: { type: string, format: date-time, description: When it is too late. }
        next_step: { type: string }
    NodeState:
      type: string
      enum: [unprovisioned, sealed, operational, degraded, failed]
    Problem:
      type: object
      description: An error in the application/problem+json format of RFC 9457.
      additionalProperties: false
      required: [type, title, status, code, request_id, state, retryable]
      properties:
        type: { type: string, format: uri, pattern: "^urn:cryptoserve:problem:[a-z-]+$" }
        title: { type: string }
        status: { type: integer, minimum: 400, maximum: 599 }
        detail: { type: string }
        instance: { type: string, format: uri }
        code:
          type: string
          enum:
            - malformed-request
            - unauthenticated
            - forbidden
            - not-found
            - conflict
            - key-state
            - algorithm-disallowed
            - algorithm-not-approved
            - decrypt-failed
            - context-mismatch
            - too-large
            - rate-limited
            - not-leader
            - hsm-unavailable
            - audit-unavailable
            - ledger-unavailable
            - unavailable
            - stale-replica
            - internal
            - method-not-allowed
            - headers-too-large
            - unsupported-media-type
            - length-required
            - range-not-satisfiable
            - authorization-pending
            - slow-down
            - expired
            - access-denied
        plan: { $ref: "#/components/schemas/IncidentPlan", description: "The new plan, if the plan of an incident has changed." }
        act_plan:
          $ref: "#/components/schemas/ActPlan"
          description: The new plan, if the plan of another operation has changed.
        request_id: { $ref: "#/components/schemas/RequestID" }
        state: { $ref: "#/components/schemas/NodeState" }
        retryable: { type: boolean }
        errors:
          type: array
          items:
            type: object
            description: An invalid field of a request.
            additionalProperties: false
            required: [field, detail]
            properties:
              field: { type: string }
              detail: { type: string }
    ActRequest:
      type: object
      description: The target is an ID or name, as the operation's own route takes it. Some operations have none.
      additionalProperties: false
      required: [act]
      properties:
        act: { $ref: "#/components/schemas/ActName" }
        target: { type: string, maxLength: 256, description: "Its id or name, as the route of the act takes it. APPLICATION/CONTEXT for a grant." }
    ActName:
      type: string
      description: That of the action in the audit log, or one of its own where an action has several acts.
      enum:
        - context.rotate
        - context.disable
        - context.delete
        - context.minimum-version
        - key.rotate
        - key.disable
        - key.minimum-version
        - key.suspend
        - key.deactivate
        - key.compromise
        - key.destroy
        - legacy.destroy
        - policy.delete
        - application.disable
        - application.delete
        - application.revoke-grant
        - token.rotate
        - token.revoke-all
        - user.disable
        - user.delete
        - user.sessions-end
        - user.password-reset
        - user.passkeys-remove
        - passkey.remove
        - tenant.disable
        - tenant.delete
        - cluster.remove
        - node.seal
        - cluster.seal
        - cluster.shutdown
        - node.upgrade
        - cluster.transfer
        - cluster.confirm-clock
        - cluster.finalise
        - cluster.master-key-rotate
        - cluster.master-key-retire
        - cluster.ca-rotate
        - audit.hold-release
        - backup.restore
        - settings.change
    ActPlan:
      type: object
      additionalProperties: false
      required: [act, name, level, effects, plan]
      properties:
        act: { $ref: "#/components/schemas/ActName" }
        target: { type: string }
        name: { type: string, description: What people call the target. }
        level:
          type: integer
          minimum: 1
          maximum: 3
          description: >-
            How much care it needs: 1 shows what will happen, at 2 people type the name as well, at 3 others can be asked to agree and a
            waiting period follows.
        effects: { type: array, items: { type: string }, description: "What will happen, in sentences." }
        approvers: { type: integer, description: How many others must agree first. }
        plan: { type: string, description: "Its digest, for the header `Act-Plan`." }

    # ---- schemas: tenants and applications ----
    TenantName:
      type: string
      pattern: ^[a-z][a-z0-9-]{0,63}$
    Tenant:
      type: object
      additionalProperties: false
      required: [id, name, status, created_at]
      properties:
        id: { type: string, pattern: "^tenant_[0-9a-f]{16}$" }
        name: { $ref: "#/components/schemas/TenantName" }
        status: { type: string, enum: [active, disabled] }
        created_at: { type: string, format: date-time }
        delete_at:
          type: string
          format: date-time
          description: When it is deleted with all its keys. Absent when it is not to be.
    TenantsResponse:
      type: object
      additionalProperties: false
      required: [tenants]
      properties:
        tenants: { type: array, items: { $ref: "#/components/schemas/Tenant" } }
        next: { $ref: "#/components/schemas/Next" }
    CreateTenantRequest:
      type: object
      additionalProperties: false
      required: [name]
      properties:
        name: { $ref: "#/components/schemas/TenantName" }
        owner_email: { $ref: "#/components/schemas/OwnerEmail" }
    OwnerEmail:
      type: string
      maxLength: 254
      description: Whom the invitation is for. It decides nothing.
    InviteOwnerRequest:
      type: object
      additionalProperties: false
      properties:
        owner_email: { $ref: "#/components/schemas/OwnerEmail" }
    InvitedTenant:
      type: object
      description: A tenant with the invitation of its first owner. The code is shown only once.
      additionalProperties: false
      required: [tenant, invitation_id, invitation_code, invitation_expires_at]
      properties:
        tenant: { $ref: "#/components/schemas/Tenant" }
        invitation_id: { type: string, pattern: "^invitation_[0-9a-f]{16}$" }
        invitation_code: { type: string, pattern: "^cs_invite_[A-Za-z0-9_-]{43}$" }
        invitation_expires_at: { type: string, format: date-time }
    DeleteTenantRequest:
      type: object
      additionalProperties: false
      properties:
        reason: { type: string, maxLength: 512 }
        wait_days:
          type: integer
          minimum: 0
          maximum: 366
          description: 30 if absent. The node's configuration sets the least, which is 7 unless it says otherwise.
    ApplicationID:
      type: string
      pattern: ^app_[a-z0-9-]*_[0-9a-f]{16}$
    Application:
      type: object
      additionalProperties: false
      required: [id, name, team, environment, description, status, grants, key_id, kept_here, created_by, created_at]
      properties:
        id: { $ref: "#/components/schemas/ApplicationID" }
        name: { type: string }
        team: { type: string }
        environment: { type: string }
        description: { type: string }
        status: { type: string, enum: [active, disabled] }
        grants: { type: array, items: { $ref: "#/components/schemas/Grant" } }
        key_id: { type: string, description: The kid of its access tokens. }
        public_key: { $ref: "#/components/schemas/Binary", description: The raw Ed25519 key that verifies them. }
        kept_here:
          type: boolean
          description: The private half is on the appliance, which issues the tokens.
        certificate_key_sha256:
          type: string
          pattern: ^[0-9a-f]{64}$
          description: Of the SubjectPublicKeyInfo of its client certificate.
        created_by: { type: string, description: The id of a user. Empty for the appliance. }
        created_at: { type: string, format: date-time }
        tokens_revoked_at:
          type: string
          format: date-time
          description: Access tokens that were issued up to then are refused.
    Grant:
      type: object
      description: A permission for an application to use one context.
      additionalProperties: false
      required: [context]
      properties:
        context: { $ref: "#/components/schemas/ContextName" }
        encrypt: { type: boolean }
        decrypt: { type: boolean }
        compromised: { type: boolean, description: To decrypt with key versions that are marked as compromised. }
        budget: { $ref: "#/components/schemas/GrantBudget", description: The default is the budget in the tenant's settings. }
    ApplicationIncident:
      type: object
      additionalProperties: false
      required: [application]
      properties:
        application: { type: string, maxLength: 128, description: Its id. }
        disable: { type: boolean, description: Disable it too. }
        plan: { $ref: "#/components/schemas/SeenPlan" }
    PersonIncident:
      type: object
      additionalProperties: false
      required: [user]
      properties:
        user: { type: string, maxLength: 128, description: The user's id. }
        left: { type: boolean, description: The user has left and is disabled. }
        revoke_applications: { type: boolean, description: End the tokens of the applications that they created. }
        hand_over_to: { type: string, maxLength: 128, description: Id of the user who looks after these applications from now on. }
        plan: { $ref: "#/components/schemas/SeenPlan" }
    NodeIncident:
      type: object
      additionalProperties: false
      required: [node]
      properties:
        node: { type: string, maxLength: 128, description: Its id. }
        force: { type: boolean, description: Remove it even if the nodes that are left cannot write then. }
        plan: { $ref: "#/components/schemas/SeenPlan" }
    RecoveryIncident:
      type: object
      additionalProperties: false
      required: [who]
      properties:
        who: { type: string, maxLength: 256, description: "The user or the invitation, by id, by name, or as the status of the cluster names them." }
        plan: { $ref: "#/components/schemas/SeenPlan" }
    SeenPlan:
      type: string
      maxLength: 128
      description: >-
        The digest of the plan that was seen, or `any`. If the plan is another by now, the act is refused with the new one in the
        problem document. Without it nothing is done.
    IncidentPlan:
      type: object
      additionalProperties: false
      required: [incident, id, name, done, plan, ends, stays, to_do]
      properties:
        incident: { type: string, enum: [application, person, node, recovery] }
        id: { type: string }
        name: { type: string }
        done: { type: boolean, description: "Whether it was carried out, or only shown." }
        plan: { type: string, description: Its digest. }
        ends: { type: array, items: { $ref: "#/components/schemas/IncidentItem" } }
        stays: { type: array, items: { $ref: "#/components/schemas/IncidentItem" } }
        to_do: { type: array, items: { $ref: "#/components/schemas/IncidentItem" } }
    IncidentItem:
      type: object
      description: One kind of object in a plan, with the first 100 of them.
      additionalProperties: false
      required: [what]
      properties:
        what: { type: string }
        count: { type: integer, description: How many things there are. }
        things: { type: array, items: { type: string }, description: The first 100 of them. }
        next: { type: string, description: A command that does something about it. }
    GrantBudget:
      type: object
      description: >-
        What the application decrypts in the context in any window of so many seconds; without one, what the settings of the
        tenant say. 0 is no bound.
      additionalProperties: false
      properties:
        records: { type: integer, minimum: 0 }
        bytes: { type: integer, minimum: 0 }
        seconds: { type: integer, minimum: 1, maximum: 31622400 }
    Next:
      type: string
      minLength: 1
      description: The after of the following page; absent at the end of the list.
    ApplicationsResponse:
      type: object
      additionalProperties: false
      required: [applications]
      properties:
        applications: { type: array, items: { $ref: "#/components/schemas/Application" } }
        next: { $ref: "#/components/schemas/Next" }
    ApplicationKey:
      type: object
      additionalProperties: false
      properties:
        public_key: { $ref: "#/components/schemas/OwnPublicKey" }
        client_certificate: { $ref: "#/components/schemas/ClientCertificate" }
        proof: { $ref: "#/components/schemas/KeyProof" }
    OwnPublicKey:
      type: string
      maxLength: 8192
      description: >-
        The Ed25519 key that verifies the tokens which the application signs itself: PEM (PUBLIC KEY), or base64 of its 32
        bytes.
    ClientCertificate:
      type: string
      maxLength: 16384
      description: >-
        In PEM. The application then authenticates with any valid certificate of the same key, where the node asks for
        certificates.
    KeyProof:
      type: string
      maxLength: 32768
      description: >-
        Shows that the private key is there: a certificate request (PKCS#10, RFC 2986) in PEM whose subject has the name or id of the
        tenant as O and the name or id of the application as CN, cut at 64 characters; one for each key. Made by
        openssl req -new -key key.pem -subj "/O=TENANT/CN=NAME". Required when the appliance has several tenants.
    CreateApplicationRequest:
      type: object
      additionalProperties: false
      required: [name]
      properties:
        name: { type: string, minLength: 1, maxLength: 256 }
        team: { type: string, maxLength: 64 }
        environment: { type: string, maxLength: 32 }
        description: { type: string, maxLength: 1024 }
        grants: { type: array, items: { $ref: "#/components/schemas/Grant" } }
        public_key: { $ref: "#/components/schemas/OwnPublicKey" }
        client_certificate: { $ref: "#/components/schemas/ClientCertificate" }
        proof: { $ref: "#/components/schemas/KeyProof" }
    ChangeApplicationRequest:
      type: object
      description: If the previous grants are given, the request is rejected when the grants have changed since.
      additionalProperties: false
      required: [team, description, grants]
      properties:
        team: { type: string, maxLength: 64 }
        description: { type: string, maxLength: 1024 }
        grants: { type: array, items: { $ref: "#/components/schemas/Grant" } }
        previous_grants: { type: array, items: { $ref: "#/components/schemas/Grant" } }
    IssuedApplication:
      type: object
      description: >-
        An application with its tokens, which are shown only once. There are none if the application holds its own key
        or is disabled.
      additionalProperties: false
      required: [application]
      properties:
        application: { $ref: "#/components/schemas/Application" }
        access_token: { type: string }
        token_type: { const: bearer }
        expires_at: { type: string, format: date-time, description: Of the access token. }
        refresh_token: { type: string }
        refresh_expires_at: { type: string, format: date-time }
    TokensResponse:
      type: object
      additionalProperties: false
      required: [algorithm, key_id, kept_here, access_seconds, refresh_seconds, refresh_families]
      properties:
        algorithm: { type: string, enum: [EdDSA, ""], description: Of access tokens. Empty when there are none. }
        key_id: { type: string }
        kept_here: { type: boolean }
        access_seconds: { type: integer, description: The longest life of an access token. }
        refresh_seconds: { type: integer, description: The life of a refresh token that is not used. }
        refresh_families:
          type: array
          items:
            type: object
            description: All refresh tokens that came from the same first one, of which the newest is good.
            additionalProperties: false
            required: [created_at, expires_at, refreshed]
            properties:
              created_at: { type: string, format: date-time }
              expires_at: { type: string, format: date-time }
              refreshed: { type: integer, minimum: 0, description: How often. }
        tokens_revoked_at: { type: string, format: date-time }
    RegisterRequest:
      type: object
      additionalProperties: false
      required: [app_name]
      properties:
        app_name: { type: string, minLength: 1, maxLength: 256 }
        team: { type: string, maxLength: 64, default: default }
        environment: { type: string, maxLength: 32, default: development }
        contexts: { type: array, items: { $ref: "#/components/schemas/ContextName" }, default: [default] }
        description: { type: string, maxLength: 1024 }
    RegisterResponse:
      type: object
      additionalProperties: false
      required: [app_id, app_name, environment, access_token, refresh_token, contexts, is_new, message]
      properties:
        app_id: { $ref: "#/components/schemas/ApplicationID" }
        app_name: { type: string }
        environment: { type: string }
        access_token: { type: string }
        refresh_token: { type: string }
        contexts:
          type: array
          items: { $ref: "#/components/schemas/ContextName" }
          description: The contexts that the application may use.
        is_new: { type: boolean }
        message: { type: string }
        servers:
          type: array
          description: Base URLs of the cluster's nodes, if it has several.
          items: { type: string }
    TokenVerifyRequest:
      type: object
      additionalProperties: false
      required: [access_token]
      properties:
        access_token: { type: string, maxLength: 8192 }
    TokenVerifyResponse:
      type: object
      description: Names the application only if the access token is valid.
      additionalProperties: false
      required: [valid]
      properties:
        valid: { type: boolean }
        app_id: { $ref: "#/components/schemas/ApplicationID" }
        app_name: { type: string }
        team: { type: string }
        environment: { type: string }
        contexts: { type: array, items: { $ref: "#/components/schemas/ContextName" } }
        expires_at: { type: string, format: date-time }
    TokenRevokeRequest:
      type: object
      additionalProperties: false
      required: [token]
      properties:
        token: { type: string, maxLength: 8192, description: A refresh token or a session token. }

    # ---- schemas: users, sessions and signing in ----
    LoginRequest:
      type: object
      additionalProperties: false
      required: [username, password]
      properties:
        tenant: { type: string, maxLength: 64, description: The name of the tenant; default if absent. }
        username: { type: string, maxLength: 64 }
        password: { type: string, maxLength: 1024 }
    SessionResponse:
      type: object
      additionalProperties: false
      required: [token, expires_at, user]
      properties:
        token: { type: string, pattern: ^cs_session_ }
        expires_at: { type: string, format: date-time }
        user: { $ref: "#/components/schemas/User" }
        passkey_needed: { $ref: "#/components/schemas/PasskeyNeeded" }
    PasskeyNeeded:
      type: string
      enum: [show, add]
      description: >-
        What the session lacks before it may do what the user's roles allow. Sign in with the passkey that the user has, or add one. Absent is
        nothing.
    User:
      type: object
      additionalProperties: false
      required: [id, name, email, display_name, roles, status, has_password, issuer, created_at]
      properties:
        id: { type: string }
        name: { type: string }
        email: { type: string }
        display_name: { type: string }
        roles: { type: array, items: { type: string, maxLength: 64 } }
        status: { type: string, enum: [active, disabled] }
        has_password: { type: boolean }
        passkeys: { type: integer, minimum: 1, description: How many they have. Absent is none. }
        issuer: { type: string, description: The issuer of the user's identity provider; empty for local users. }
        created_at: { type: string, format: date-time }
    UsersResponse:
      type: object
      additionalProperties: false
      required: [users]
      properties:
        users: { type: array, items: { $ref: "#/components/schemas/User" } }
        next: { $ref: "#/components/schemas/Next" }
    CreateUserRequest:
      type: object
      description: A user without a password cannot sign in until one is set.
      additionalProperties: false
      required: [name, roles]
      properties:
        name: { type: string, maxLength: 64 }
        email: { type: string, maxLength: 254 }
        roles: { type: array, items: { type: string, maxLength: 64 } }
        password: { type: string, maxLength: 1024 }
    RolesRequest:
      type: object
      additionalProperties: false
      required: [roles]
      properties:
        roles: { type: array, items: { type: string, maxLength: 64 } }
    PasswordRequest:
      type: object
      additionalProperties: false
      required: [password]
      properties:
        password: { type: string, maxLength: 1024 }
    ChangePasswordRequest:
      type: object
      additionalProperties: false
      required: [current, new]
      properties:
        current: { type: string, maxLength: 1024 }
        new: { type: string, maxLength: 1024 }
    Role:
      type: object
      additionalProperties: false
      required: [role, actions]
      properties:
        role: { type: string }
        actions: { type: array, items: { type: string } }
    RolesResponse:
      type: object
      additionalProperties: false
      required: [roles]
      properties:
        roles:
          type: array
          items: { $ref: "#/components/schemas/Role" }
          description: Tenant roles first, from the weakest to the strongest.
    BeginPasskeySignInRequest:
      type: object
      description: >-
        With confirm, the sign-in is for the user of the request's session, whose tenant requires a passkey after
        another sign-in method. Otherwise it is for any user.
      additionalProperties: false
      properties:
        confirm:
          type: boolean
          description: The user of the request's session shows their passkey, as their tenant asks for after another way of signing in.
    PasskeyCeremony:
      type: object
      description: >-
        The input for a page that talks to an authenticator. The options are JSON text for
        PublicKeyCredential.parseCreationOptionsFromJSON or parseRequestOptionsFromJSON. The state must be sent back
        within five minutes.
      additionalProperties: false
      required: [options, state]
      properties:
        options:
          type: string
          description: JSON text for PublicKeyCredential.parseRequestOptionsFromJSON or parseCreationOptionsFromJSON (WebAuthn Level 3).
        state: { type: string }
    PasskeyAnswer:
      type: object
      additionalProperties: false
      required: [state, answer]
      properties: &passkeyAnswer
        state: { type: string, maxLength: 2048 }
        answer: { type: string, maxLength: 16384, description: "JSON text of the credential that the browser returned, by its method toJSON." }
    BeginPasskeyRequest:
      type: object
      description: >-
        The password may be omitted by a user who has none, or who signed in with a passkey in the last ten minutes.
      additionalProperties: false
      properties:
        password: { type: string, maxLength: 1024 }
    AddPasskeyRequest:
      type: object
      additionalProperties: false
      required: [name, state, answer]
      properties:
        <<: *passkeyAnswer
        name: { type: string, maxLength: 64 }
    Passkey:
      type: object
      additionalProperties: false
      required: [id, name, site, synced, created_at]
      properties:
        id: { type: string, pattern: ^passkey_ }
        name: { type: string }
        site: { type: string, description: The DNS name that it works at. }
        synced: { type: boolean, description: It may be on several devices. }
        created_at: { type: string, format: date-time }
        used_at: { type: string, format: date-time }
    PasskeysResponse:
      type: object
      additionalProperties: false
      required: [passkeys]
      properties:
        passkeys: { type: array, items: { $ref: "#/components/schemas/Passkey" } }
        next: { $ref: "#/components/schemas/Next" }
    Session:
      type: object
      description: A user's session. Its ID grants no access.
      additionalProperties: false
      required: [id, provider, source, created_at, last_seen_at, expires_at, current]
      properties:
        id: { type: string, pattern: '^[0-9a-f]{16}$' }
        provider: { type: string, description: "password, passkey, device, invitation or the name of an identity provider." }
        source: { type: string }
        created_at: { type: string, format: date-time }
        last_seen_at: { type: string, format: date-time, description: Accurate to 15 minutes. }
        expires_at: { type: string, format: date-time }
        current: { type: boolean, description: The request was made with this session. }
        passkey: { type: string, description: Id of the passkey that was shown for it. }
    SessionsResponse:
      type: object
      additionalProperties: false
      required: [sessions]
      properties:
        sessions: { type: array, items: { $ref: "#/components/schemas/Session" } }
        next: { $ref: "#/components/schemas/Next" }
    WhoAmIResponse:
      type: object
      additionalProperties: false
      required: [user, tenant, tenant_id, session, actions]
      properties:
        user: { $ref: "#/components/schemas/User" }
        tenant: { type: string, description: The name of the tenant. }
        tenant_id: { type: string }
        session: { $ref: "#/components/schemas/Session" }
        actions: { type: array, items: { type: string } }
        passkey_needed: { $ref: "#/components/schemas/PasskeyNeeded" }
        passkey_address: &passkeyAddress { type: string, format: uri, description: Where passkeys work. Absent is nowhere. }
    CreateInvitationRequest:
      type: object
      additionalProperties: false
      required: [roles]
      properties:
        email: { type: string, maxLength: 254 }
        roles: { type: array, items: { type: string, maxLength: 64 } }
    Invitation:
      type: object
      description: An invitation that can still be accepted.
      additionalProperties: false
      required: [id, email, roles, created_by, created_at, expires_at]
      properties:
        id: { type: string }
        email: { type: string }
        roles: { type: array, items: { type: string, maxLength: 64 } }
        created_by: { type: string }
        created_at: { type: string, format: date-time }
        expires_at: { type: string, format: date-time }
    InvitationResponse:
      type: object
      additionalProperties: false
      required: [id, email, roles, created_by, created_at, expires_at, code]
      properties:
        id: { type: string }
        email: { type: string }
        roles: { type: array, items: { type: string, maxLength: 64 } }
        created_by: { type: string }
        created_at: { type: string, format: date-time }
        expires_at: { type: string, format: date-time }
        code: { type: string, pattern: ^cs_invite_ }
    InvitationsResponse:
      type: object
      additionalProperties: false
      required: [invitations]
      properties:
        invitations: { type: array, items: { $ref: "#/components/schemas/Invitation" } }
        next: { $ref: "#/components/schemas/Next" }
    AcceptInvitationRequest:
      type: object
      additionalProperties: false
      required: [code, name, password]
      properties:
        code: { type: string, maxLength: 64 }
        name: { type: string, maxLength: 64 }
        password: { type: string, maxLength: 1024 }
    Provider:
      type: object
      description: An identity provider.
      additionalProperties: false
      required: [name, preset, display_name, login_path]
      properties:
        name: { type: string }
        preset: { type: string }
        display_name: { type: string }
        login_path: { type: string, pattern: ^/auth/login/, description: Where a browser starts the sign-in. }
    ProvidersResponse:
      type: object
      additionalProperties: false
      required: [providers]
      properties:
        providers: { type: array, items: { $ref: "#/components/schemas/Provider" } }
        passkey_address: *passkeyAddress
    DeviceRequest:
      type: object
      additionalProperties: false
      properties:
        client: { type: string, maxLength: 64, description: The name that the client gives itself. }
    DeviceResponse:
      type: object
      additionalProperties: false
      required: [device_code, user_code, verification_uri, expires_in, interval]
      properties:
        device_code: { type: string, pattern: ^cs_device_ }
        user_code: { type: string, pattern: '^[B-Z]{4}-[B-Z]{4}$' }
        verification_uri: { type: string, format: uri }
        expires_in: { type: integer, description: In seconds. }
        interval: { type: integer, description: Seconds between two polls. }
    DeviceTokenRequest:
      type: object
      additionalProperties: false
      required: [device_code]
      properties:
        device_code: { type: string, maxLength: 64 }
    DecideDeviceRequest:
      type: object
      additionalProperties: false
      required: [user_code, approve]
      properties:
        user_code: { type: string, maxLength: 64 }
        approve: { type: boolean }
    Device:
      type: object
      additionalProperties: false
      required: [user_code, client, source, state, created_at, expires_at]
      properties:
        user_code: { type: string }
        client: { type: string }
        source: { type: string, description: The address that requested the login. }
        state: { type: string, enum: [pending, approved, denied] }
        created_at: { type: string, format: date-time }
        expires_at: { type: string, format: date-time }

    # ---- schemas: policies and contexts in full ----

    PolicyName: { type: string, pattern: "^[a-z][a-z0-9-]{0,63}$" }
    Days: { type: integer, minimum: 0, maximum: 36500 }
    Layers:
      type: object
      description: What people say of a context's data. Category and sensitivity are needed; everything else may be left out.
      additionalProperties: false
      properties:
        data_identity:
          type: object
          additionalProperties: false
          required: [category, sensitivity]
          properties:
            category:
              type: string
              maxLength: 64
              description: personal_identifier, financial, health, authentication, business_confidential or general.
            subcategory: { type: string, maxLength: 64 }
            sensitivity: { type: string, maxLength: 64, description: "critical, high, medium or low." }
            usage_context: { type: string, maxLength: 64, description: "at_rest (default), in_transit, in_use or streaming." }
            pii: { type: boolean }
            phi: { type: boolean }
            pci: { type: boolean }
            notification_required: { type: boolean }
            examples: { type: array, items: { type: string, maxLength: 128 } }
        regulatory:
          type: object
          additionalProperties: false
          properties:
            frameworks: { type: array, items: { type: string, maxLength: 64 } }
            data_residency:
              type: object
              additionalProperties: false
              properties:
                allowed_regions: { type: array, items: { type: string, maxLength: 64 } }
                prohibited_regions: { type: array, items: { type: string, maxLength: 64 } }
            retention:
              type: object
              description: How long the data is kept; 0 means no limit.
              additionalProperties: false
              properties:
                minimum_days: { $ref: "#/components/schemas/Days" }
                maximum_days: { $ref: "#/components/schemas/Days" }
                deletion_method: { type: string, maxLength: 64, description: "crypto_shred, secure_delete or standard." }
            cross_border_allowed: { type: boolean }
        threat_model:
          type: object
          additionalProperties: false
          properties:
            adversaries:
              type: array
              items: { type: string, maxLength: 64 }
              description: opportunistic_attacker, organized_crime, nation_state, insider_threat, quantum_computer.
            attack_vectors: { type: array, items: { type: string, maxLength: 64 } }
            protection_lifetime_days: { $ref: "#/components/schemas/Days", description: A year counts as 365 days. }
        access_patterns:
          type: object
          additionalProperties: false
          properties:
            frequency: { type: string, maxLength: 64, description: "high, medium, low or rare." }
            operations_per_second: { type: integer, minimum: 0, maximum: 4294967295 }
            latency_requirement_ms: { type: integer, minimum: 0, maximum: 4294967295 }
            batch_operations: { type: boolean }
            search_required: { type: boolean }
    Derived:
      type: object
      description: What follows from layers, and why.
      additionalProperties: false
      required:
        - minimum_security_bits
        - quantum_resistant
        - rotation_days
        - algorithm
        - audit_level
        - hardware_acceleration
        - suite
        - rationale
        - detail
      properties:
        minimum_security_bits: { type: integer, minimum: 0, description: Of the cipher's key. }
        quantum_resistant: { type: boolean }
        rotation_days: { type: integer, minimum: 0 }
        algorithm: { type: string }
        audit_level: { type: string, enum: [full, detailed, standard, minimal] }
        hardware_acceleration: { type: boolean, description: Whether processors that have it are preferred. }
        suite:
          type: object
          description: Algorithms for the key objects of the context.
          additionalProperties: false
          required: [signing, hash, kdf, mac]
          properties:
            signing: { type: string }
            hash: { type: string }
            kdf: { type: string }
            mac: { type: string }
        rationale: { type: array, items: { type: string } }
        detail:
          type: object
          additionalProperties: false
          required: [summary, factors, alternatives]
          properties:
            summary: { type: string }
            factors:
              type: array
              items:
                type: object
                description: One input of the layers and its consequence.
                additionalProperties: false
                required: [input, consequence]
                properties:
                  field: { type: string }
                  input: { type: string }
                  consequence: { type: string }
            alternatives:
              type: array
              items:
                type: object
                description: An algorithm that was not chosen.
                additionalProperties: false
                required: [algorithm, why_not]
                properties:
                  algorithm: { type: string }
                  why_not: { type: string }
    ContextDetail:
      type: object
      additionalProperties: false
      required:
        - name
        - description
        - algorithm
        - format
        - derivation
        - status
        - key_id
        - version
        - created_at
        - algorithm_policy
        - rotation_days
        - rotate_after
        - self_service
        - consistency
        - revision
        - versions
      properties:
        <<: *contextProperties
        derived: { $ref: "#/components/schemas/Derived", description: What the layers resolve to. }
        versions:
          type: array
          description: Newest first.
          items:
            type: object
            additionalProperties: false
            required: [key_id, version, state, algorithm, created_at]
            properties:
              key_id: { $ref: "#/components/schemas/KeyID" }
              version: { type: integer, minimum: 1 }
              state: { type: string }
              algorithm: { type: string }
              created_at: { type: string, format: date-time }
        grants:
          type: integer
          minimum: 0
          description: How many applications may use the context. Applications are not told.
    ChangeContextRequest:
      type: object
      description: An omitted algorithm or format stays unchanged; every other omitted member is cleared.
      additionalProperties: false
      required: [revision]
      properties:
        revision:
          type: integer
          minimum: 0
          maximum: 4294967295
          description: Of the context that the change is based on. Another one is a conflict.
        description: { type: string, maxLength: 512 }
        algorithm: { type: string, maxLength: 64, description: "If absent it stays." }
        format: { type: integer, enum: [0, 3, 4], description: "If absent or 0 it stays." }
        algorithm_policy: { $ref: "#/components/schemas/AlgorithmPolicy" }
        layers: { $ref: "#/components/schemas/Layers" }
        rotation_days: { $ref: "#/components/schemas/RotationDays" }
        rotate_after: { $ref: "#/components/schemas/RotateAfter" }
        self_service: { $ref: "#/components/schemas/SelfService" }
        consistency: { $ref: "#/components/schemas/Consistency" }
        client_key_seconds: { $ref: "#/components/schemas/ClientKeySeconds" }
    RotationDays:
      type: integer
      minimum: 0
      maximum: 3650
      description: The context rotates by itself when its key is so many days old. 0 means never; if absent as the layers ask, else never.
    RotateAfter:
      type: integer
      minimum: 0
      maximum: 4294967295
      description: The context rotates by itself when its key has protected about so many messages. 0 means never.
    SelfService: { type: boolean, description: Developers may grant the context to applications of their own. }
    ClientKeySeconds:
      type: integer
      minimum: 0
      maximum: 3600
      description: How long applications may seal and open messages with a message key by themselves. 0 gives them none.
    Consistency:
      type: string
      enum: ["", lease, strict]
      description: >-
        How a node makes sure, before it answers a use of the context, that no right was taken away elsewhere: by its lease, which
        costs nothing and needs a clock that runs evenly, or, when strict, by asking the cluster's log each time, which costs a
        round through a majority of the nodes and trusts no clock. If absent, lease.
    ExplainRequest:
      type: object
      additionalProperties: false
      required: [layers]
      properties:
        layers: { $ref: "#/components/schemas/Layers" }
    ExplainResponse:
      type: object
      additionalProperties: false
      required: [algorithm, derived]
      properties:
        algorithm: { type: string, description: What a context gets on this node. Its FIPS mode may choose another than the layers. }
        derived: { $ref: "#/components/schemas/Derived" }
    PolicySpec:
      type: object
      additionalProperties: false
      required: [expression, enforcement]
      properties: &policySpec
        description: { type: string, maxLength: 256 }
        expression: { type: string, maxLength: 4096, description: CEL. True lets an operation pass. }
        message: { type: string, maxLength: 256, description: One line that callers read when the policy is not met. }
        enforcement:
          type: string
          enum: [none, warn, enforce]
          description: What becomes of an operation that does not meet it.
        contexts: { type: array, items: { type: string, maxLength: 64 }, description: If absent or empty all. }
        operations:
          type: array
          items: { type: string, maxLength: 64 }
          description: Such as crypto.encrypt, or protect or process for all of that class. If absent or empty all.
        enabled: { type: boolean, default: true, description: The default is true. }
    CreatePolicyRequest:
      type: object
      additionalProperties: false
      required: [name, expression, enforcement]
      properties:
        name: { $ref: "#/components/schemas/PolicyName" }
        <<: *policySpec
    Policy:
      type: object
      additionalProperties: false
      required: [name, description, expression, message, enforcement, contexts, operations, enabled]
      properties:
        name: { $ref: "#/components/schemas/PolicyName" }
        <<: *policySpec
        created_at: { type: string, format: date-time, description: Absent from the default policies. }
        updated_at: { type: string, format: date-time }
        warnings: { type: array, items: { type: string }, description: About the change that was just made. }
    PoliciesResponse:
      type: object
      additionalProperties: false
      required: [policies]
      properties:
        policies:
          type: array
          items: { $ref: "#/components/schemas/Policy" }
        next: { $ref: "#/components/schemas/Next" }
    PolicyReplayRequest:
      type: object
      additionalProperties: false
      required: [expression, from]
      properties:
        name: { type: string, maxLength: 64, description: That of the saved policy whose place it would take. }
        expression: { type: string, maxLength: 4096, description: A rule in CEL. }
        contexts: { type: array, items: { type: string }, description: "Those that it is for; all when it is absent." }
        operations: { type: array, items: { type: string }, description: "Those that it is for; all when it is absent." }
        from: { type: string, format: date-time, description: "The calls from this time on," }
        to: { type: string, format: date-time, description: and before this one. }
        after: { type: string, maxLength: 4096, description: The next of the answer before. }
    PolicyReplayResponse:
      type: object
      additionalProperties: false
      required: [judged, unmet, refused_already, unjudged, lacking, missing]
      properties:
        judged: { type: integer, description: Calls that the policy is about and that could be judged. }
        unmet:
          type: array
          description: "Those of them that do not meet it; what occurs most comes first."
          items:
            type: object
            description: A group of calls that succeeded and do not meet the policy.
            additionalProperties: false
            required: [subject, action, context, calls, first, last]
            properties:
              subject: { type: string }
              name: { type: string, description: What the application is called now; absent when it is gone. }
              action: { type: string }
              context: { type: string }
              calls: { type: integer }
              first: { type: string, format: date-time }
              last: { type: string, format: date-time }
              error: { type: string, description: "Why the rule has no answer, which counts as not met." }
        refused_already: { type: integer, description: "Further ones that saved policies refuse by now, whatever this one says." }
        unjudged: { type: integer, description: "Calls that the policy is about and that cannot be judged." }
        lacking:
          type: array
          description: What the policy reads of these calls and nothing has any more. A call can lack several.
          items:
            type: object
            description: An input that the policy reads and that is no longer available.
            additionalProperties: false
            required: [input, calls]
            properties:
              input: { type: string, description: Such as data.size. }
              calls: { type: integer }
        searched_to: { type: string, format: date-time, description: "Back to this time all calls were looked at; absent when there are no older ones." }
        missing:
          type: array
          description: Nodes whose logs were not read.
          items:
            type: object
            additionalProperties: false
            required: [node, reason]
            properties:
              node: { type: string }
              reason: { type: string }
        next: { type: string, description: What after must be to go on. }
    PolicyTestRequest:
      type: object
      additionalProperties: false
      required: [context, operation]
      properties:
        context: { $ref: "#/components/schemas/ContextName" }
        operation: { type: string, maxLength: 64, description: Such as crypto.encrypt. }
        application: { type: string, maxLength: 64, description: Its id. Without it grants do not count. }
        algorithm: { type: string, maxLength: 64, description: Instead of the context's own. Needed for operations with key objects. }
        expression: { type: string, maxLength: 4096, description: A rule to try that is not saved. It counts as enforced. }
        bytes: { type: integer, minimum: 0, maximum: 2147483647 }
    PolicyTestResponse:
      type: object
      additionalProperties: false
      required: [allowed, decisions, algorithm, warnings]
      properties:
        allowed: { type: boolean }
        reason: { type: string, description: What refuses the operation before any policy is asked. }
        decisions:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [policy, enforcement, met]
            properties:
              policy: { type: string }
              enforcement: { type: string, enum: [none, warn, enforce] }
              met: { type: boolean }
              error: { type: string, description: Why the rule has no answer, which counts as not met. }
              message: { type: string, description: What the caller would read. }
        algorithm: { type: string }
        warnings: { type: array, items: { type: string } }

    # ---- schemas: the life of key versions ----
    VersionRecord:
      type: object
      additionalProperties: false
      required: [key_id, version, context, state, active, algorithm, imported, created_at, protected, processed, shreddable]
      properties:
        key_id: { $ref: "#/components/schemas/KeyID" }
        version: { $ref: "#/components/schemas/Version" }
        context: { $ref: "#/components/schemas/ContextName" }
        key: { $ref: "#/components/schemas/KeyName", description: Absent for a version of a context's own key. }
        state: { type: string, enum: [pre-activation, active, suspended, deactivated, compromised, destroyed] }
        active: { type: boolean, description: Its context or key protects with it. }
        algorithm: { type: string }
        imported: { type: boolean }
        created_at: { type: string, format: date-time }
        deactivated_at: { type: string, format: date-time }
        destroy_at: { type: string, format: date-time, description: When it will be destroyed; until then it is not used. }
        destroyed_at: { type: string, format: date-time }
        reason: { type: string, description: Of its state. }
        protected: { type: integer, minimum: 0, description: Operations on all nodes; all counts and times of use lag behind. }
        processed: { type: integer, minimum: 0 }
        last_protected_at: { type: string, format: date-time }
        last_processed_at: { type: string, format: date-time }
        shreddable:
          type: boolean
          description: Whether nobody can make the key again once it is destroyed, not even with the master key.
    DestroyResponse:
      type: object
      additionalProperties: false
      required: [key_id, version, context, state, active, algorithm, imported, created_at, protected, processed, shreddable, warnings]
      properties:
        key_id: { $ref: "#/components/schemas/KeyID" }
        version: { $ref: "#/components/schemas/Version" }
        context: { $ref: "#/components/schemas/ContextName" }
        key: { $ref: "#/components/schemas/KeyName", description: Absent for a version of a context's own key. }
        state: { type: string, enum: [pre-activation, active, suspended, deactivated, compromised, destroyed] }
        active: { type: boolean, description: Its context or key protects with it. }
        algorithm: { type: string }
        imported: { type: boolean }
        created_at: { type: string, format: date-time }
        deactivated_at: { type: string, format: date-time }
        destroy_at: { type: string, format: date-time, description: When it will be destroyed; until then it is not used. }
        destroyed_at: { type: string, format: date-time }
        reason: { type: string, description: Of its state. }
        protected: { type: integer, minimum: 0, description: Operations on all nodes; all counts and times of use lag behind. }
        processed: { type: integer, minimum: 0 }
        last_protected_at: { type: string, format: date-time }
        last_processed_at: { type: string, format: date-time }
        shreddable:
          type: boolean
          description: Whether nobody can make the key again once it is destroyed, not even with the master key.
        warnings: { $ref: "#/components/schemas/Warnings" }
    VersionsResponse:
      type: object
      additionalProperties: false
      required: [versions]
      properties:
        versions:
          type: array
          items: { $ref: "#/components/schemas/VersionRecord" }
        next: { $ref: "#/components/schemas/Next" }
    VersionChangeRequest:
      type: object
      additionalProperties: false
      properties:
        reason: { type: string, maxLength: 512 }
    CompromiseRequest:
      type: object
      additionalProperties: false
      required: [reason]
      properties:
        reason: { type: string, minLength: 1, maxLength: 512 }
    DestroyRequest:
      type: object
      additionalProperties: false
      required: [reason]
      properties:
        reason: { type: string, minLength: 1, maxLength: 512 }
        wait_days:
          type: integer
          minimum: 0
          maximum: 366
          description: Replaces the waiting period of the tenant's settings, down to that of the node's configuration.
    MinimumVersion:
      type: object
      description: Disables the versions with lower numbers; 0 disables none.
      additionalProperties: false
      required: [version]
      properties:
        version: { type: integer, minimum: 0, description: 0 closes none. }
    KeyRotation:
      type: object
      additionalProperties: false
      required: [days]
      properties:
        days: { type: integer, minimum: 0, maximum: 3650, description: 0 is never. }
    Approval:
      type: object
      description: An act that waits for others to agree, or waited.
      additionalProperties: false
      required: [id, act, resource, details, state, required, decisions, requester, reason, created_at, expires_at]
      properties:
        id: { type: string, pattern: "^approval_[0-9a-f]{16}$" }
        act: { type: string, enum: [key.destroy, tenant.delete, settings.change] }
        resource: { type: string }
        details: { type: array, items: { type: string }, description: What it would do. }
        state: { type: string, enum: [pending, executed, rejected, cancelled, failed, expired] }
        required: { type: integer, minimum: 1, maximum: 10 }
        decisions:
          type: array
          items: { $ref: "#/components/schemas/Decision" }
        requester: { type: string }
        reason: { type: string }
        created_at: { type: string, format: date-time }
        expires_at: { type: string, format: date-time }
        decided_at: { type: string, format: date-time }
    Decision:
      type: object
      description: The decision of one user.
      additionalProperties: false
      required: [user, at, approve, reason]
      properties:
        user: { type: string }
        at: { type: string, format: date-time }
        approve: { type: boolean }
        reason: { type: string }

    # ---- schemas: approvals and settings ----

    Cluster:
      type: object
      additionalProperties: false
      required: [id, created_at, command_version, master_kcv, ca_fingerprint, node, voters, healthy, majority, can_fail, fault_tolerance, members]
      properties:
        id: { type: string }
        created_at: { type: string, format: date-time }
        command_version: { type: integer, minimum: 1, maximum: 4294967295, description: The newest that may be written. }
        master_kcv: { type: string, pattern: "^[0-9a-f]*$", description: Key check value of the master key. }
        ca_fingerprint: { $ref: "#/components/schemas/HexDigest" }
        node: { type: string, description: The id of the node that answers. }
        leader: { type: string, description: The id of the node that leads; absent while there is none. }
        voters: { type: integer, minimum: 0 }
        healthy: { type: integer, minimum: 0, description: Voters that answer and can agree. }
        majority: { type: integer, minimum: 1, description: How many must agree. }
        can_fail: { type: integer, description: How many more nodes can fail; negative while no majority is healthy. }
        fault_tolerance: { type: string, description: "The same in words, and what to do." }
        upgrade: { type: string, description: "What is left of an upgrade, and what to do; absent when the newest version of commands is finalised." }
        notices:
          description: What waits for a person while nothing is wrong with the nodes.
          type: array
          items: { $ref: "#/components/schemas/Reason" }
        backups: { type: string, description: "How the scheduled backups are, and what to do." }
        tokens: { type: string, description: "Whose tokens open the backups, and what to do." }
        ca_certificate: { type: string, description: "The certificate of the cluster CA, PEM, which programs trust." }
        members:
          type: array
          items: { $ref: "#/components/schemas/ClusterMember" }
        certificates:
          description: "Those that the nodes show and trust, as far as they answer."
          type: array
          items:
            type: object
            description: The validity period of a certificate.
            additionalProperties: false
            required: [node, use, not_before, not_after]
            properties:
              node: { type: string, description: Its id. }
              use: { type: string, description: "cluster-ca, former-cluster-ca, api-ca (once it has taken the place of the cluster CA for clients), cluster (its port) or api." }
              not_before: { type: string, format: date-time }
              not_after: { type: string, format: date-time }
        activity:
          description: "What the nodes that answer did with data in each minute of the last hour, the oldest first."
          type: array
          items:
            type: object
            description: The data operations of one minute.
            additionalProperties: false
            required: [at, answered, refused, within_us, token_within_us]
            properties:
              at: { type: string, format: date-time }
              answered: { type: integer, minimum: 0, description: Calls. }
              refused: { type: integer, minimum: 0, description: Calls. }
              within_us: { type: integer, minimum: 0, description: "How long 99 of 100 answers took at most; 0 when there were none." }
              token_within_us: { type: integer, minimum: 0, description: The same for calls of the token. }
    ClusterMember:
      type: object
      additionalProperties: false
      required: [id, name, status, address, key_fingerprint, joined_at, command_version]
      properties:
        id: { type: string }
        name: { type: string }
        status: { enum: [active, removed] }
        address: { type: string, description: Of its cluster port. }
        api: { type: string, description: Of its API. }
        key_fingerprint: { $ref: "#/components/schemas/HexDigest" }
        joined_at: { type: string, format: date-time }
        removed_at: { type: string, format: date-time }
        command_version: { type: integer, minimum: 0, maximum: 4294967295, description: The newest that its program knows. }
        program: { type: string }
        installed: { type: string, description: "The version on its machine, which runs after a restart; absent while it is not known." }
        token: { $ref: "#/components/schemas/MemberToken", description: Absent if the node is unreachable. }
        now: { $ref: "#/components/schemas/MemberState", description: Absent for a removed node. }
        still_knows: { type: string, description: "What a removed node can do with what it has, and what to do about it." }
    MemberToken:
      description: How the PKCS#11 token of a node is. It is absent when the node does not answer.
      type: object
      additionalProperties: false
      required: [profile, keys, answers, busy, sessions, median_us, within_us, lacks]
      properties:
        profile: { type: string, description: Of its module. }
        keys: { enum: [full, derive-only], description: No key object can be in one that is derive-only. }
        answers: { type: boolean }
        busy: { type: integer, minimum: 0, description: Sessions that work now. }
        sessions: { type: integer, minimum: 0, description: Sessions that there are. }
        median_us: { type: integer, minimum: 0, description: What half of its calls in the last hour stayed below; 0 without one. }
        within_us: { type: integer, minimum: 0, description: What 99 of 100 stayed below. }
        lacks: { type: array, items: { type: string }, description: Algorithms whose keys it cannot keep. }
    Backups:
      type: object
      additionalProperties: false
      required: [targets, backups, runs]
      properties:
        targets: { type: array, items: { $ref: "#/components/schemas/BackupTarget" } }
        backups: { type: array, items: { $ref: "#/components/schemas/Backup" }, description: Newest first. }
        runs: { type: array, items: { $ref: "#/components/schemas/BackupRun" }, description: Oldest first. }
        schedule: { $ref: "#/components/schemas/BackupSchedule", description: Absent if no backups are scheduled. }
        problem: { type: string, description: "What is wrong with the scheduled backups, and what to do; absent is nothing." }
    BackupTarget:
      type: object
      additionalProperties: false
      required: [name, place]
      properties:
        name: { type: string }
        place: { type: string }
        problem: { type: string, description: Why it cannot be looked at. }
    Backup:
      description: One backup in a target. Without a problem its manifest was proved under the key of this cluster.
      type: object
      additionalProperties: false
      required: [id, target, bytes, stored_at]
      properties:
        id: { type: string }
        target: { type: string }
        node: { type: string, description: Whose directory has it; absent when a target of the node that answers does. }
        bytes: { type: integer, minimum: 0 }
        stored_at: { type: string, format: date-time }
        manifest: { $ref: "#/components/schemas/BackupManifest" }
        problem: { type: string, description: Why it cannot be restored here. }
        rehearsed_at: { type: string, format: date-time }
        rehearsal_failed: { type: string, description: Why the newest rehearsal failed. }
    BackupManifest:
      type: object
      additionalProperties: false
      required: [cluster_id, node_id, created_at, index, term, records, state_digest, master_kcv, program_version, command_version]
      properties:
        cluster_id: { type: string }
        node_id: { type: string }
        created_at: { type: string, format: date-time }
        index: { type: integer, minimum: 0 }
        term: { type: integer, minimum: 0 }
        records: { type: integer, minimum: 0 }
        state_digest: { $ref: "#/components/schemas/HexDigest" }
        master_kcv: { type: string, pattern: "^[0-9a-f]{16}$" }
        program_version: { type: string }
        command_version: { type: integer, minimum: 0, maximum: 4294967295 }
    BackupRun:
      type: object
      additionalProperties: false
      required: [id, kind, state, target, node, at, took_ms, bytes, index, scheduled]
      properties:
        id: { type: string }
        kind: { enum: [backup, rehearsal, restore] }
        state: { enum: [done, failed, running] }
        backup: { type: string }
        target: { type: string }
        node: { type: string }
        at: { type: string, format: date-time }
        took_ms: { type: integer, minimum: 0 }
        bytes: { type: integer, minimum: 0 }
        index: { type: integer, minimum: 0 }
        scheduled: { type: boolean }
        reason: { type: string, description: Why it failed. }
        warning: { type: string, description: "For who made the backup, such as that no copy of a token is known that opens it." }
    CreateBackupRequest:
      type: object
      additionalProperties: false
      properties:
        target: { type: string, maxLength: 64, description: "Absent is the only one, or that of the schedule." }
    RehearseBackupRequest:
      type: object
      additionalProperties: false
      properties:
        target: { type: string, maxLength: 64, description: Absent looks in all. }
    RestoreBackupRequest:
      type: object
      additionalProperties: false
      required: [reason]
      properties:
        target: { type: string, maxLength: 64, description: Absent looks in all. }
        force: { type: boolean, description: "Restores although the present state is newer, or the backup was restored before." }
        new_cluster: { type: boolean, description: Says that the backup is of another cluster that is gone. }
        reason: { type: string, maxLength: 256 }
    BackupReport:
      type: object
      additionalProperties: false
      required: [backup, manifest, records, tables, problems_found, problems, took_ms, replaced]
      properties:
        backup: { type: string }
        manifest: { $ref: "#/components/schemas/BackupManifest" }
        records: { type: integer, minimum: 0 }
        tables:
          type: array
          items:
            type: object
            description: The number of records of one kind.
            additionalProperties: false
            required: [name, records]
            properties:
              name: { type: string }
              records: { type: integer, minimum: 0 }
        problems_found: { type: integer, minimum: 0 }
        problems: { type: array, items: { type: string }, description: The first 100. }
        took_ms: { type: integer, minimum: 0 }
        before: { type: string, description: The backup that was made of the state that was there. }
        replaced: { type: integer, minimum: 0, description: How many records of that state were changed or dropped. }
        kept:
          type: array
          items: { type: string }
          description: The safeguards and keys of the present state that a restore keeps, because the backup is laxer or lacks them. The first hundred.
        kept_found: { type: integer, minimum: 0, description: How many there are. }
        changed:
          type: array
          items: { type: string }
          description: The records of the present state that a restore changes or drops. The first hundred.
        changed_found: { type: integer, minimum: 0, description: How many there are. }
        tokens: { type: string, description: "Whose tokens open the backup, as far as a rehearsal knows, and what to do." }
    BackupSchedule:
      type: object
      additionalProperties: false
      required: [every_minutes, target, keep, days, weeks, months, rehearse_minutes, revision]
      properties:
        every_minutes: { type: integer, minimum: 0, maximum: 4294967295, description: 0 is never. }
        target: { type: string, maxLength: 64 }
        keep: { type: integer, minimum: 0, maximum: 4294967295, description: How many of the newest. }
        days: { type: integer, minimum: 0, maximum: 4294967295 }
        weeks: { type: integer, minimum: 0, maximum: 4294967295 }
        months: { type: integer, minimum: 0, maximum: 4294967295 }
        rehearse_minutes: { type: integer, minimum: 0, maximum: 4294967295, description: How often the newest is rehearsed; 0 is never. }
        revision: { type: integer, minimum: 0, maximum: 4294967295, description: The one that was seen; 0 before there is a schedule. }
    MemberState:
      description: How a node is now, as the node that answers sees it. A removed node has none.
      type: object
      additionalProperties: false
      required: [reachable, healthy, leader, voter, applied, last_index, term, lease_ms, skew_ms, log_write_us]
      properties:
        reachable: { type: boolean }
        healthy: { type: boolean }
        reason: { type: string, description: Why it is not. }
        leader: { type: boolean }
        voter: { type: boolean, description: One without a vote is catching up. }
        applied: { type: integer, minimum: 0, description: The index of the last entry in the node's state. }
        last_index: { type: integer, minimum: 0, description: The index of the last entry in the node's log. }
        term: { type: integer, minimum: 0 }
        lease_ms: { type: integer, minimum: -1, description: "How long it may still serve from its state; -1 is without end, for a cluster of one." }
        skew_ms: { type: integer, description: Of its clock. }
        log_write_us: { type: integer, minimum: 0, description: Its slowest recent write to the log. }
    HexDigest:
      description: SHA-256, in hexadecimal digits.
      type: string
      pattern: "^[0-9a-f]{64}$"
    SealRequest:
      type: object
      additionalProperties: false
      properties:
        node: { type: string, maxLength: 64, description: The id of a node; absent is the one that answers. }
        all: { type: boolean }
    SealResponse:
      type: object
      additionalProperties: false
      required: [nodes]
      properties:
        nodes:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [id, name, sealed]
            properties:
              id: { type: string }
              name: { type: string }
              sealed: { type: boolean }
              reason: { type: string, description: Why it is not sealed. }
    ShutdownResponse:
      type: object
      additionalProperties: false
      required: [nodes]
      properties:
        nodes:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [id, name, stopping]
            properties:
              id: { type: string }
              name: { type: string }
              stopping: { type: boolean }
              reason: { type: string, description: Why the node did not acknowledge the shutdown. }
    UpgradeNodeRequest:
      type: object
      additionalProperties: false
      properties:
        node: { type: string, maxLength: 64, description: The id of a node; absent is the one that answers. }
        interrupt: { type: boolean, description: "Restart even if nothing can be changed, or nobody is served, meanwhile." }
    UpgradedNode:
      type: object
      description: >-
        A node that restarts, with the version that it runs and the one that it will run. If they are equal it does not
        restart.
      additionalProperties: false
      required: [id, from, to]
      properties:
        id: { type: string }
        from: { type: string, description: The version of the program that it ran. }
        to: { type: string, description: The version that it goes on with. }
    InviteMemberRequest:
      type: object
      additionalProperties: false
      properties:
        expires_minutes: { type: integer, minimum: -2147483648, maximum: 2147483647, description: 1 to 1440; absent or 0 is 60. }
    InvitedMember:
      type: object
      additionalProperties: false
      required: [id, created_by, created_at, expires_at, code]
      properties:
        <<: &joininvitation
          id: { type: string }
          created_by: { type: string }
          created_at: { type: string, format: date-time }
          expires_at: { type: string, format: date-time }
        code: { type: string, pattern: "^csj1_[A-Za-z0-9_-]+$", description: "For the new node: cryptoserved join --config FILE CODE." }
    JoinInvitation:
      type: object
      description: A single-use invitation for one node to request to join.
      additionalProperties: false
      required: [id, created_by, created_at, expires_at]
      properties: *joininvitation
    JoinInvitationsResponse:
      type: object
      additionalProperties: false
      required: [invitations]
      properties:
        invitations:
          type: array
          items: { $ref: "#/components/schemas/JoinInvitation" }
        next: { $ref: "#/components/schemas/Next" }
    Join:
      type: object
      additionalProperties: false
      required: [id, state, fingerprint, node, name, address, method, command_version, created_at, expires_at, warnings]
      properties:
        id: { type: string }
        state: { enum: [waiting, approved, denied, done] }
        fingerprint: { type: string, pattern: "^[0-9a-f]{4}( [0-9a-f]{4}){15}$", description: The node shows the same. }
        node: { type: string, description: The id that it will have. }
        name: { type: string }
        address: { type: string }
        api: { type: string }
        method: { enum: [wrap, shared, preloaded] }
        command_version:
          type: integer
          minimum: 0
          maximum: 4294967295
          description: The newest cluster protocol version that the node supports.
        program: { type: string }
        created_at: { type: string, format: date-time }
        expires_at: { type: string, format: date-time }
        decided_by: { type: string }
        decided_at: { type: string, format: date-time }
        warnings: { $ref: "#/components/schemas/Warnings" }
    JoinsResponse:
      type: object
      additionalProperties: false
      required: [joins]
      properties:
        joins:
          type: array
          items: { $ref: "#/components/schemas/Join" }
        next: { $ref: "#/components/schemas/Next" }
    ApproveJoinRequest:
      type: object
      additionalProperties: false
      required: [fingerprint]
      properties:
        fingerprint:
          type: string
          maxLength: 128
          description: The fingerprint that the node shows, or at least its first 16 hexadecimal digits.
    RemoveMemberRequest:
      type: object
      additionalProperties: false
      properties:
        force: { type: boolean, description: Even if the rest cannot write then. }
        reason: { type: string, maxLength: 512 }
    TransferRequest:
      type: object
      additionalProperties: false
      properties:
        to: { type: string, maxLength: 64, description: The id of the node that is to lead; absent is any that is up to date. }
    ClusterDigest:
      type: object
      additionalProperties: false
      required: [agreement, nodes]
      properties:
        agreement:
          enum: [equal, different, unknown]
          description: Unknown when not all nodes told theirs at one index. Different must never be.
        nodes:
          type: array
          items: { $ref: "#/components/schemas/NodeDigest" }
    NodeDigest:
      type: object
      description: The digest of a node's state at an index.
      additionalProperties: false
      required: [id, applied]
      properties:
        id: { type: string }
        applied: { type: integer, minimum: 0 }
        digest: { $ref: "#/components/schemas/HexDigest" }
        reason: { type: string, description: Why it is not known. }
    FinaliseRequest:
      type: object
      additionalProperties: false
      required: [version]
      properties:
        version: { type: integer, minimum: 0, maximum: 4294967295 }
    FinaliseResponse:
      type: object
      additionalProperties: false
      required: [command_version]
      properties:
        command_version: { type: integer, minimum: 1, maximum: 4294967295 }
    RotateCARequest:
      type: object
      additionalProperties: false
      properties:
        use:
          type: boolean
          description: Has the nodes use the CA that was made.
    RotateCAResponse:
      type: object
      additionalProperties: false
      required: [ca_certificate, next_step]
      properties:
        ca_certificate:
          type: string
          description: The certificates that programs must trust, PEM.
        next_step: { type: string }
    RotateMasterKeyRequest:
      type: object
      additionalProperties: false
      properties:
        rotate_keys:
          type: boolean
          description: Gives every context and named key a new version once the master key is active, or those of the tenant.
        tenant:
          type: string
          maxLength: 64
          description: >-
            The name or id of a tenant: the master key is its own, and no other tenant's keys are made under it. Without it the master key is
            the cluster's.
        generation:
          type: integer
          minimum: 0
          maximum: 4294967295
          description: >-
            The number of the new generation. Keys with that number that carry no cluster ID are adopted. The default is
            the next free number.
    RetireMasterKeyRequest:
      type: object
      additionalProperties: false
      properties:
        lose_backups:
          type: boolean
          description: Deletes it although there are backups that need it, or may.
        delete_inherited:
          type: boolean
          description: Confirms the deletion of a master key that another cluster created, or may have.
        abandon:
          type: boolean
          description: Retires it without deleting anything. If no node has the key, records may still need it.
    MasterKeys:
      type: object
      additionalProperties: false
      required: [active, generations]
      properties:
        active:
          type: integer
          minimum: 1
          maximum: 4294967295
          description: The generation under which new keys are made, but for tenants with a master key of their own.
        generations:
          type: array
          description: Oldest first.
          items: { $ref: "#/components/schemas/MasterKey" }
        next_step:
          type: string
          description: What waits for a person, or for which node.
    MasterKey:
      type: object
      description: One generation of the master key and the wrapping keys.
      additionalProperties: false
      required: [generation, began_at, key_versions, nodes]
      properties:
        generation: { type: integer, minimum: 1, maximum: 4294967295 }
        kcv:
          type: string
          description: The check value of the master key. It is absent until the key is made.
        tenant:
          type: string
          description: The name of the tenant whose own it is. It is absent for the cluster's, and when the tenant was deleted.
        tenant_id:
          type: string
          description: The id of that tenant.
        protects:
          type: boolean
          description: Whether new keys are made under it, of the cluster or of the tenant.
        began_at: { type: string, format: date-time }
        active_at: { type: string, format: date-time }
        retired_at:
          type: string
          format: date-time
          description: Since when the nodes delete it from their tokens. It is absent while it is kept.
        abandoned:
          type: boolean
          description: Whether it was retired without being deleted. retired_at without active_at is a canceled rotation.
        key_versions:
          type: integer
          minimum: 0
          description: How many key versions need it.
        needed_by:
          type: array
          items: { $ref: "#/components/schemas/MasterKeyNeed" }
          description: What needs it, counted by kind, key versions among that. It is absent when nothing does.
        nodes:
          type: array
          items: { $ref: "#/components/schemas/MasterKeyNode" }
        removed:
          type: array
          items: { type: string }
          description: Nodes that were removed from the cluster and whose tokens may still have it.
    MasterKeyNeed:
      type: object
      description: The number of records of one kind that need a master key.
      additionalProperties: false
      required: [what, count, ends]
      properties:
        what:
          type: string
          enum: [data-key, token-key, sealed-key, import, ca-key, node-ca-key, refresh-token, log, disk]
          description: What kind of record it is.
        state:
          type: string
          enum: [pre-activation, active, suspended, deactivated, compromised]
          description: The state of key versions. It is absent for anything else.
        count: { type: integer, minimum: 1 }
        ends:
          type: string
          description: What has to happen until these records do not need the master key any more.
    MasterKeyNode:
      type: object
      description: Whether a node's HSM holds the keys.
      additionalProperties: false
      required: [id, name, holds]
      properties:
        id: { type: string }
        name: { type: string }
        holds: { type: boolean }
        trouble:
          type: string
          description: Why the keys do not come on.
    Settings:
      type: object
      additionalProperties: false
      required: [address_rate, subject_rate, context_rate, approvals, destroy_wait_days, revision]
      properties: &settings
        address_rate: { $ref: "#/components/schemas/Rate", description: Per network address. }
        subject_rate: { $ref: "#/components/schemas/Rate", description: Per application and user. }
        context_rate: { $ref: "#/components/schemas/Rate" }
        decrypt_budget:
          $ref: "#/components/schemas/Budget"
          description: Limits what each application decrypts in each context; absent means no limit.
        approvals:
          type: array
          items: { $ref: "#/components/schemas/ApprovalRule" }
        destroy_wait_days: { type: integer, minimum: -2147483648, maximum: 2147483647, description: 0 means 7. }
        passkey_roles:
          type: array
          items: { type: string, maxLength: 64 }
          description: Roles whose people need a passkey. In a change, absent leaves them as they are.
        revision: { type: integer, minimum: 0, maximum: 4294967295, description: The revision that a change is based on. }
    ChangeSettingsRequest:
      type: object
      additionalProperties: false
      required: [address_rate, subject_rate, context_rate, approvals, destroy_wait_days, revision]
      properties:
        <<: *settings
        reason: { type: string, maxLength: 512, description: Shown to the approvers. }
    Rate:
      type: object
      description: An average number of requests per second and a burst size. A rate of 0 means no limit.
      additionalProperties: false
      required: [per_second, burst]
      properties:
        per_second: { type: integer, minimum: 0, maximum: 4294967295 }
        burst: { type: integer, minimum: 0, maximum: 4294967295 }
    Budget:
      description: Records and bytes of plaintext in any window of so many seconds. 0 is no bound.
      type: object
      additionalProperties: false
      properties:
        records: { type: integer, minimum: 0, maximum: 4294967295 }
        bytes: { type: integer, minimum: 0, maximum: 4294967295 }
        seconds: { type: integer, minimum: 0, maximum: 4294967295 }
    ApprovalRule:
      type: object
      description: The number of approvals that an operation requires.
      additionalProperties: false
      required: [act, approvers]
      properties:
        act: { type: string, maxLength: 64, description: "key.destroy, tenant.delete or settings.change" }
        approvers: { type: integer, minimum: -2147483648, maximum: 2147483647 }
    ApprovalsResponse:
      type: object
      additionalProperties: false
      required: [approvals]
      properties:
        approvals:
          type: array
          items: { $ref: "#/components/schemas/Approval" }
        next: { $ref: "#/components/schemas/Next" }
    DecisionRequest:
      type: object
      additionalProperties: false
      properties:
        reason: { type: string, maxLength: 512 }
