openapi: 3.1.0
info:
  title: CryptoServe Appliance setup and unsealing
  version: "1"
  summary: The API that a node serves before initial setup and while it is sealed.
  license:
    name: Apache-2.0
    identifier: Apache-2.0
  description: |
    A node without keys cannot authenticate users, so requests use the setup code as a bearer token. The code is stored
    in `setup.json` in the data directory, readable by root and the service account. It has 100 bits of entropy and is
    valid for one day.

    The setup pages for browsers are at `/console`. All other paths return 503, and `/health/state` reports the next
    step. Requests, responses and errors follow the conventions of the main API, which a running node documents at
    `/openapi.yaml` and `/openapi.json`.
servers:
  - url: /
security:
  - code: []
tags:
  - name: setup
    description: Provision a new node, join it to a cluster, or unseal it.
paths:
  /api/v1/setup/check:
    post:
      operationId: checkFirstRun
      summary: Validates the setup answers without applying them
      description: >-
        The node logs in to the HSM once, briefly binds its ports, and writes and deletes a test file in each backup
        target.
      tags: [setup]
      x-states: [unprovisioned]
      x-generates-key: true
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/FirstRun" }
      responses:
        "200":
          description: All answers are valid.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/FirstRunCheck" }
        default:
          description: An error. Status 400 lists each invalid answer.
          content:
            application/problem+json:
              schema: { type: object }
  /api/v1/setup:
    get:
      operationId: setupPlace
      summary: Returns host information for the setup questions
      tags: [setup]
      x-states: [unprovisioned]
      responses:
        "200":
          description: The host information from which default answers are derived.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/SetupPlace" }
        default:
          description: An error. Status 400 lists each invalid answer.
          content:
            application/problem+json:
              schema: { type: object }
    post:
      operationId: firstRun
      summary: Sets up the first node of a new cluster
      description: >-
        The setup is provisional until it is confirmed. Repeating the same answers returns the same record, and
        different answers restart the setup. The request can take minutes, because some HSMs generate keys slowly.
      tags: [setup]
      x-states: [unprovisioned]
      x-generates-key: true
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/FirstRun" }
      responses:
        "200":
          description: The setup record, which cannot be retrieved after confirmation.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/FirstRunRecord" }
        default:
          description: An error. Status 400 lists each invalid answer.
          content:
            application/problem+json:
              schema: { type: object }
  /api/v1/setup/confirm:
    post:
      operationId: confirmFirstRun
      summary: Confirms that the setup record was saved and starts the node
      tags: [setup]
      x-states: [unprovisioned]
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/ConfirmFirstRun" }
      responses:
        "200":
          description: The node is starting its API.
          content:
            application/json:
              schema: { type: object, additionalProperties: false }
        default:
          description: An error. Status 400 lists each invalid answer.
          content:
            application/problem+json:
              schema: { type: object }
  /api/v1/setup/join:
    post:
      operationId: joinCluster
      summary: Joins the node to an existing cluster
      description: >-
        The first request starts the join, and repeating it with the same invitation reports progress. A cluster
        operator must verify the fingerprint and approve the join. The node then starts its API.
      tags: [setup]
      x-states: [unprovisioned]
      x-generates-key: true
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/JoinCluster" }
      responses:
        "200":
          description: The join progress.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/JoinProgress" }
        default:
          description: An error. Status 400 lists each invalid answer, and 401 a rejected setup code or invitation.
          content:
            application/problem+json:
              schema: { type: object }
  /api/v1/unseal:
    post:
      operationId: unseal
      summary: Logs in to the HSM and starts the node
      description: A rejected PIN is never retried, because an HSM locks after a few consecutive wrong PINs.
      tags: [setup]
      x-states: [sealed]
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/UnsealRequest" }
      responses:
        "200":
          description: The node is starting its API.
          content:
            application/json:
              schema: { type: object, additionalProperties: false }
        default:
          description: An error. Status 400 lists each invalid answer.
          content:
            application/problem+json:
              schema: { type: object }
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
          description: Node settings, named as in the configuration file. Settings already in that file can be omitted.
        owners:
          type: array
          minItems: 1
          uniqueItems: true
          items: { type: string, minLength: 1, maxLength: 64 }
          description: The initial owners of the appliance. Approvals require at least two.
        dual_control:
          type: string
          maxLength: 16
          description: "With `enabled`, the owners are recorded as approvers. With `disabled`, the default, approvers are inferred."
        custodians:
          type: string
          description: >-
            The custodian scheme: a threshold such as "3 of 5" to generate shares during setup, the contents of a
            ceremony.pem whose shares the custodians already hold, or "none, I accept the loss".
        host: { $ref: "#/components/schemas/SetupHost" }
        cluster_settings:
          type: object
          description: >-
            The first revision of the replicated settings, including their secrets. With service_name, the API listens
            on all addresses unless the node's settings name one.
        prometheus_targets:
          type: array
          items: { type: string }
          description: >-
            The DNS names or IP addresses of the hosts that Prometheus scrapes. If there are any, metrics.listen
            defaults to 0.0.0.0:9464.
    SetupHost:
      type: object
      description: >-
        A short form of the node settings. The API and the cluster port listen on all addresses, at ports 8443 and 8444,
        unless the node's other settings name addresses.
      additionalProperties: false
      required: [name]
      properties:
        name: { type: string, description: The DNS name or IP address at which clients and other nodes reach the host. }
        hsm:
          type: string
          description: >-
            The path of the HSM's PKCS#11 module, or "softhsm". Required unless the node's other settings select an HSM.
        backup_dir: { type: string, description: The directory of the backup target named "share". }
    PrometheusJob:
      type: object
      description: The values of a Prometheus scrape job for the cluster.
      additionalProperties: false
      required: [targets]
      properties:
        targets:
          type: array
          items: { type: string }
          description: The metrics endpoints, as host:port.
        token: { type: string, description: The bearer token. Absent if the endpoint needs none. }
    SetupPlace:
      type: object
      description: Host information that the setup questions depend on.
      additionalProperties: false
      required: [host, data_dir, said]
      properties:
        host: { type: string }
        address: { type: string, description: The DNS name or IP address to propose for the cluster address. }
        data_dir: { type: string }
        said:
          type: array
          items: { type: string }
          description: The settings present in the node's configuration file, such as hsm.module.
        names:
          type: array
          items: { type: string }
          description: The default names of the API certificate. Absent if the configuration file determines them.
        clock: { $ref: "#/components/schemas/HostClock" }
    HostClock:
      type: object
      description: A reading of the node's clock.
      additionalProperties: false
      required: [time, synchronized]
      properties:
        time: { type: string, format: date-time }
        synchronized: { type: string, x-extensible-enum: ["yes", "no", unknown] }
    AnswerNotes:
      type: array
      description: Notes about the setup answers.
      items:
        type: object
        description: A remark about one of the setup answers.
        additionalProperties: false
        required: [answer, detail]
        properties:
          answer: { type: string, description: "The name of the answer, such as config.hsm." }
          detail: { type: string }
          warning: { type: boolean, description: "The setting is ignored, or its check did not pass." }
    FirstRunCheck:
      type: object
      additionalProperties: false
      required: [notes]
      properties:
        notes: { $ref: "#/components/schemas/AnswerNotes" }
    FirstRunRecord:
      type: object
      description: >-
        The setup record, which holds the new cluster's initial passwords and recovery shares. Print and store it,
        because it is shown only once.
      additionalProperties: false
      required: [node, name, cluster, made_at, server, ca, master_kcv, fips, backups, custodians, owners, notes]
      properties:
        node: { type: string }
        name: { type: string }
        cluster: { type: string }
        made_at: { type: string, format: date-time }
        server: { type: string, format: uri, description: The address at which clients reach the node. }
        ca: { type: string, description: The PEM CA certificate for clients to trust. }
        master_kcv: { type: string, description: The key check value of the master key in hexadecimal. }
        fips: { type: string, x-extensible-enum: [disabled, preferred, enabled] }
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
          description: One printable share per custodian, if shares were generated during setup.
        owners:
          type: array
          items:
            type: object
            description: An initial owner, with a password to change at the first sign-in.
            additionalProperties: false
            required: [name, password]
            properties:
              name: { type: string }
              password: { type: string, description: "The initial password, to be changed at the first sign-in." }
        invitation: { type: string, description: An invitation for the next node to join. Absent if there is no cluster port. }
        invitation_ends: { type: string, format: date-time }
        notes: { $ref: "#/components/schemas/AnswerNotes" }
        prometheus: { $ref: "#/components/schemas/PrometheusJob" }
    ConfirmFirstRun:
      type: object
      additionalProperties: false
      required: [node]
      properties:
        node: { type: string, description: The node ID from the setup record. }
        cluster:
          type: string
          description: >-
            The cluster ID from the setup record. If set, confirmation fails when the setup has been restarted since
            that record was issued.
    JoinCluster:
      type: object
      additionalProperties: false
      required: [version, code]
      properties:
        version: { type: integer, const: 1 }
        config: { type: object, description: "Node settings, as in FirstRun." }
        code: { type: string, description: The join code printed by 'cryptoserve cluster invite'. }
        method: { type: string, enum: [wrap, shared, preloaded], description: How the node's HSM obtains the cluster keys. The default is wrap. }
        standby: { type: boolean, description: "Joins as a standby, a permanent non-voter that serves no requests." }
        host: { $ref: "#/components/schemas/SetupHost" }
    JoinProgress:
      type: object
      additionalProperties: false
      required: [state]
      properties:
        state: { type: string, x-extensible-enum: [asking, waiting, joined] }
        join: { type: string, description: "The ID of the join request, which an operator approves together with the fingerprint." }
        fingerprint: { type: string }
    UnsealRequest:
      type: object
      additionalProperties: false
      properties:
        pin: { type: string, description: "The HSM PIN. If omitted, the node uses its configured PIN file or credential." }
