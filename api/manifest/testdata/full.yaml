version: 1
deferrable: [approvals]
contexts:
  - name: Orders.v2
    description: "Orders: \"paid\" & café #1"
    status: active
    algorithm: AES-256-GCM
    format: 4
    derivation: salted
    rotation_days: 45
    rotate_after: 1000000
    self_service: true
    consistency: lease
    client_key_seconds: 300
    algorithm_policy:
      enforcement: warn
      allowed_algorithms: [AES-256-CBC, AES-256-GCM]
      minimum_bits: 192
      require_quantum_safe: true
      allowed_ciphers: [AES]
      allowed_modes: [cbc, gcm]
    layers:
      data_identity:
        category: financial
        subcategory: cards
        sensitivity: high
        usage_context: in_transit
        pii: true
        phi: true
        pci: true
        notification_required: true
        examples: ["0012", "no"]
      regulatory:
        frameworks: [PCI-DSS, GDPR]
        data_residency:
          allowed_regions: [eu]
          prohibited_regions: [us]
        retention:
          minimum_days: 30
          maximum_days: 365
          deletion_method: crypto_shred
        cross_border_allowed: true
      threat_model:
        adversaries: [organized_crime]
        attack_vectors: [phishing]
        protection_lifetime_days: 400
      access_patterns:
        frequency: high
        operations_per_second: 100
        latency_requirement_ms: 5
        batch_operations: true
        search_required: true
  - name: archive
    description: ""
    status: disabled
    algorithm: ChaCha20-Poly1305
    format: 3
    derivation: deterministic
    rotation_days: 0
    rotate_after: 0
    self_service: false
    consistency: strict
    client_key_seconds: 0
    algorithm_policy:
      enforcement: enforce
      allowed_algorithms: []
      minimum_bits: 0
      require_quantum_safe: false
    layers: {}
keys:
  - name: invoices
    description: Signs invoices
    status: disabled
    context: archive
    algorithm: ECDSA-P256
    purpose: sign
    protection: hsm
    origin: generated
    rotation_days: 90
  - name: lookup
    description: ""
    status: active
    context: Orders.v2
    algorithm: HMAC-SHA256
    purpose: mac
    protection: host
    origin: generated
    rotation_days: 0
policies:
  - name: dormant
    description: ""
    enabled: false
    expression: "true"
    message: ""
    enforcement: warn
    contexts: []
    operations: []
  - name: web-only
    description: Limits access to one team
    enabled: true
    expression: "identity.team == 'web' &&\n  operation != \"sign\""
    message: only the web team
    enforcement: enforce
    contexts: [Orders.v2, archive]
    operations: [crypto.decrypt, protect]
issuers:
  - name: k8s
    issuer: "https://k8s.example.org"
    audience: keys
    discovery: false
    jwks:
      keys:
        - alg: EdDSA
          crv: Ed25519
          kid: "1"
          kty: OKP
          x: "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"
secret_stores:
  - name: secret
    kv_version: 1
applications:
  - name: shop
    environment: production
    team: web
    description: The web shop
    status: active
    grants:
      - context: Orders.v2
        encrypt: true
        decrypt: true
        compromised: true
        budget:
          records: 100
          bytes: 5000000000
          seconds: 60
        named_keys: decrypt
      - context: archive
        decrypt: true
    prefix_grants:
      - pattern: "shop-*"
        encrypt: true
        decrypt: true
        compromised: true
        budget:
          records: 10
          bytes: 2000
          seconds: 60
        manage: true
        max_keys: 20
    secret_grants:
      - store: secret
        path: "shop/*"
        read: true
        write: true
    signing_grants:
      - context: Orders.v2
        max_keys: 5
    bindings:
      - issuer: k8s
        subject: "system:serviceaccount:shop:*"
        claims:
          - claim: "/kubernetes.io/namespace"
            value: shop
        ttl_seconds: 600
        max_ttl_seconds: 7200
  - name: shop
    environment: staging
    team: ""
    description: ""
    status: disabled
    grants: []
    prefix_grants: []
    secret_grants: []
    signing_grants: []
    bindings:
      - issuer: k8s
        subject: staging
      - issuer: k8s
        subject: "system:serviceaccount:shop:api"
        role_required: true
        periodic: true
    client_keys:
      - public_key: "11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo="
        name: eu-west
settings:
  address_rate:
    per_second: 5000
    burst: 6000
  subject_rate:
    per_second: 3000
    burst: 4000
  context_rate:
    per_second: 1000
    burst: 2000
  decrypt_budget:
    records: 1000
    bytes: 1000000
    seconds: 3600
  approvals:
    - act: key.destroy
      approvers: 1
    - act: settings.change
      approvers: 1
  destroy_wait_days: 14
  passkey_roles: []
  resident_key_limit: 32
  operator_audit_scope: appliance
  forbid_transit_format: true
