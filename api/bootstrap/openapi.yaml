openapi: 3.1.0
info:
  title: CryptoServe Appliance, a node that is closed
  version: "1"
  summary: What a node answers while it has no keys, before its first run and while it is sealed.
  license:
    name: Apache-2.0
    identifier: Apache-2.0
  description: |
    A node without keys knows no users, so it answers those who have its setup code, which stands in `setup.json` of its data directory, for
    root and the user of the node. The code is sent as a bearer token. It has 100 bits and holds for a day.
    Browsers find pages for the first run at `/console`. All other paths are refused with status 503, and `/health/state` says what to do. The form of requests, answers and problems is that of
    the API, of which `/openapi.yaml` of an open node is the document.
servers:
  - url: /
security:
  - code: []
paths:
  /api/v1/setup/check:
    post:
      operationId: checkFirstRun
      summary: Tries the answers of a first run and keeps nothing
      description: The token is logged in to once, ports are opened for a moment, and a file is written to each place for backups and removed.
      x-states: [unprovisioned]
      requestBody: &answers
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/FirstRun" }
      responses:
        "200":
          description: All answers can be taken.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/FirstRunCheck" }
        default: &problem
          description: A problem. Status 400 names each answer that is wrong.
          content:
            application/problem+json: {}
  /api/v1/setup:
    get:
      operationId: setupPlace
      summary: Tells about the machine, for those who are asked about it
      x-states: [unprovisioned]
      responses:
        "200":
          description: What the defaults of the questions come from.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SetupPlace" }
        default: *problem
    post:
      operationId: firstRun
      summary: Makes the first node of a cluster
      description: >-
        Until it is confirmed nothing is kept: the same answers give the same record, and others begin again. It can take minutes, as some tokens
        are slow to make keys.
      x-states: [unprovisioned]
      requestBody: *answers
      responses:
        "200":
          description: The record, which is not shown again once it is confirmed.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/FirstRunRecord" }
        default: *problem
  /api/v1/setup/confirm:
    post:
      operationId: confirmFirstRun
      summary: Says that the record was kept; then the node serves
      x-states: [unprovisioned]
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ConfirmFirstRun" }
      responses:
        "200":
          description: The node opens its API.
          content:
            application/json:
              schema: { type: object, additionalProperties: false }
        default: *problem
  /api/v1/setup/join:
    post:
      operationId: joinCluster
      summary: Makes the node one of a cluster that there is
      description: >-
        The first call begins. Each further one with the same invitation says how far it has come; an operator of the cluster compares the
        fingerprint and approves. When the node has joined it opens its API.
      x-states: [unprovisioned]
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/JoinCluster" }
      responses:
        "200":
          description: How far it has come.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/JoinProgress" }
        default: *problem
  /api/v1/unseal:
    post:
      operationId: unseal
      summary: Opens the token; then the node serves
      description: A token allows few wrong PINs in a row and then locks, so a refused one is never tried again.
      x-states: [sealed]
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/UnsealRequest" }
      responses:
        "200":
          description: The node opens its API.
          content:
            application/json:
              schema: { type: object, additionalProperties: false }
        default: *problem
components:
  securitySchemes:
    code:
      type: http
      scheme: bearer
      description: The setup code.
  schemas:
    FirstRun:
      type: object
      description: The answers to 'cryptoserve init', in the form of first-run.yaml.
      additionalProperties: false
      required: [version, owners, custodians]
      properties:
        version: { type: integer, const: 1 }
        config:
          type: object
          description: Settings of the node, with the names that they have in its configuration file. What that file says need not be here.
        owners:
          type: array
          minItems: 1
          uniqueItems: true
          items: { type: string, minLength: 1, maxLength: 64 }
          description: The first people who manage the appliance. With one alone nobody can approve.
        custodians:
          type: string
          description: >-
            "3 of 5", or other numbers, for shares that the first run makes; the text of a ceremony.pem, whose shares custodians hold; or
            "none, I accept the loss".
    SetupPlace:
      type: object
      description: The facts about the host that the setup questions depend on.
      additionalProperties: false
      required: [host, data_dir, said]
      properties:
        host: { type: string }
        data_dir: { type: string }
        said:
          type: array
          items: { type: string }
          description: Settings that the configuration file of the node has, such as hsm.module.
    AnswerNotes:
      type: array
      description: What a person should know about their answers.
      items:
        type: object
        description: A remark about one of the setup answers.
        additionalProperties: false
        required: [answer, detail]
        properties:
          answer: { type: string, description: "The name of the answer, such as config.hsm." }
          detail: { type: string }
    FirstRunCheck:
      type: object
      additionalProperties: false
      required: [notes]
      properties:
        notes: { $ref: "#/components/schemas/AnswerNotes" }
    FirstRunRecord:
      type: object
      description: The setup record, to be printed and kept. It is shown only once.
      additionalProperties: false
      required: [node, name, cluster, made_at, server, ca, master_kcv, fips, backups, custodians, owners, notes]
      properties:
        node: { type: string }
        name: { type: string }
        cluster: { type: string }
        made_at: { type: string, format: date-time }
        server: { type: string, format: uri, description: Where programs reach the node. }
        ca: { type: string, description: "The certificate that programs trust, PEM." }
        master_kcv: { type: string, description: "The check value of the master key, hexadecimal." }
        fips: { type: string, enum: [disabled, preferred, enabled] }
        backups:
          type: array
          description: The backup targets.
          items: { type: string }
        custodians: { type: string }
        retention:
          type: array
          items: { type: string }
          description: The retention and waiting periods of the node, one setting per entry.
        shares:
          type: array
          items: { type: string }
          description: The papers of the custodians, one for each, if the first run made them.
        owners:
          type: array
          items:
            type: object
            description: An initial owner, with a password to change at the first sign-in.
            additionalProperties: false
            required: [name, password]
            properties:
              name: { type: string }
              password: { type: string, description: To be changed at the first sign-in. }
        invitation: { type: string, description: Lets the next node join. Absent without a cluster port. }
        invitation_ends: { type: string, format: date-time }
        notes: { $ref: "#/components/schemas/AnswerNotes" }
    ConfirmFirstRun:
      type: object
      additionalProperties: false
      required: [node]
      properties:
        node: { type: string, description: As the record names it. }
        cluster:
          type: string
          description: As the record names it. With it a record is refused after which the node was made anew.
    JoinCluster:
      type: object
      additionalProperties: false
      required: [version, code]
      properties:
        version: { type: integer, const: 1 }
        config: { type: object, description: As in FirstRun. }
        code: { type: string, description: "What 'cryptoserve cluster invite' prints." }
        method: { type: string, enum: [wrap, shared, preloaded], description: How the keys come into the token; absent is wrap. }
    JoinProgress:
      type: object
      additionalProperties: false
      required: [state]
      properties:
        state: { type: string, enum: [asking, waiting, joined] }
        join: { type: string, description: "The join that an operator approves, together with the fingerprint." }
        fingerprint: { type: string }
    UnsealRequest:
      type: object
      additionalProperties: false
      properties:
        pin: { type: string, description: The PIN of the token. Absent is the one that the node has in a file or a credential. }
