# Each "# error:" comment names the fields that are reported on its line.
contexts:
  - name: a
    algoritm: AES-256-GCM # error: contexts[0].algoritm
    format: 5 # error: contexts[0].format
    rotation_days: soon # error: contexts[0].rotation_days
    status: off # error: contexts[0].status
  - name: a # error: contexts[1].name
  - name: archive
    derivation: salted # error: contexts[2].derivation
  - name: b c # error: contexts[3].name
    algorithm: Ed25519 # error: contexts[3].algorithm
    layers:
      data_identity: {category: secret, sensitivity: low} # error: contexts[3].layers.data_identity.category
  - name: weak
    algorithm: AES-128-GCM
    algorithm_policy: {minimum_bits: 256} # error: contexts[4].algorithm_policy
  - name: hybrid
    algorithm: AES-256-GCM-SIV # error: contexts[5].algorithm
    format: 3
  - text # error: contexts[6]
keys:
  - name: lookup
    algorithm: HMAC-SHA512 # error: keys[0].algorithm
  - name: new # error: keys[1].algorithm
    context: nowhere # error: keys[1].context
  - name: symmetric
    context: a
    algorithm: AES-256-GCM # error: keys[2].algorithm
policies:
  - name: p
    expression: identity.tema == 'web' # error: policies[0].expression
    contexts:
      - a
      - nowhere # error: policies[0].contexts[1]
    operations: [encrypt] # error: policies[0].operations[0]
issuers:
  - name: k8s
    audience: other # error: issuers[0].audience
  - name: private
    issuer: https://ci.example.org
    audience: keys
    jwks: '{"keys":[{"kty":"oct","k":"c2VjcmV0"}]}' # error: issuers[1].jwks
applications:
  - name: shop # error: applications[0].name
  - name: blank
    grants: # error: applications[1].grants
  - name: new
    description: " padded" # error: applications[2].description
    grants:
      - {context: a} # error: applications[2].grants[0]
      - {context: a, encrypt: true} # error: applications[2].grants[1].context
    prefix_grants:
      - {encrypt: true} # error: applications[2].prefix_grants[0].pattern
    secret_grants:
      - {store: secret, path: "shop/", read: true} # error: applications[2].secret_grants[0].path
    bindings:
      - {issuer: k8s, subject: staging} # error: applications[2].bindings[0]
      - {issuer: nobody, subject: "a*"} # error: applications[2].bindings[1].issuer applications[2].bindings[1].subject
    client_keys:
      - public_key: AAAA # error: applications[2].client_keys[0].public_key
settings:
  subject_rate: {per_second: 5} # error: settings.subject_rate
  passkey_roles: [owner] # error: settings.passkey_roles[0]
  approvals:
    - {act: settings.change, approvers: 3} # error: settings.approvals[0].approvers
