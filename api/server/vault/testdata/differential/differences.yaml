# Every known difference from Vault. `make generate` turns this list into the table in appliance/docs/reference/vault-api.md.
#
# requests: the requests that show the difference, each with the text that TestDifferential prints for it.
# excluded: the requests do not count toward the share of matching responses.

- difference: >-
    Private and symmetric keys cannot be exported: `export`, `byok-export`, `backup`, `exportable`,
    `allow_plaintext_backup`
  reason: Transit keys never leave the appliance. Use [backups](../operate/backups.md)
  excluded: true
  requests:
    keys/exportable: 400 instead of 200
    keys/export: 400 instead of 200
    keys/backup: 400 instead of 200

- difference: No response wrapping
  reason: It would store responses, which hold plaintext. Request the value directly
  excluded: true
  requests:
    system/wrap: 400 instead of 200
    system/wrap-call: 400 instead of 200

- difference: No policies. `sys/capabilities-self` reports only what an endpoint supports, for at most 256 paths
  reason: >-
    [Grants](../operate/access.md#grants) take their place
  excluded: true
  requests:
    system/policy-write: 400 instead of 204
    system/policy-list: 400 instead of 200

- difference: >-
    No mounting, leases, MFA, other login methods, configuration of auth methods, or other `sys/` administration
  reason: Users administer the appliance with the CLI or the console
  requests:
    system/mount-create: 400 instead of 204

- difference: Mount lists show only transit, granted stores and `auth/token`
  reason: There are no other engines, and a login works under any mount name
  requests:
    system/mounts: >-
      no agent-registry/, no cubbyhole/, no data.agent-registry/, no data.cubbyhole/, no data.identity/,
      data.kv1/.config.default_lease_ttl = 2.7648e+06, data.kv1/.config.max_lease_ttl = 2.7648e+06, no data.sys/, no
      identity/, kv1/.config.default_lease_ttl = 2.7648e+06, kv1/.config.max_lease_ttl = 2.7648e+06, no sys/
    system/ui-mounts: >-
      no data.auth.approle/, no data.auth.cert/, no data.auth.ci/eu/, no data.auth.ci/us/prod/, no data.auth.jwt/,
      data.auth.token/.config.default_lease_ttl = 0, data.auth.token/.config.max_lease_ttl = 0, no
      data.secret.agent-registry/, no data.secret.cubbyhole/, no data.secret.identity/,
      data.secret.secret/.config.default_lease_ttl = 0, data.secret.secret/.config.max_lease_ttl = 0, no
      data.secret.sys/, data.secret.team/keys/.config.default_lease_ttl = 0, data.secret.team/keys/.config.max_lease_ttl
      = 0, data.secret.team/kv/.config.default_lease_ttl = 0, data.secret.team/kv/.config.max_lease_ttl = 0,
      data.secret.transit/.config.default_lease_ttl = 0, data.secret.transit/.config.max_lease_ttl = 0

- difference: Transit and KV version 2 mounts report lease TTLs of 0, and KV version 1 mounts always 32 days
  reason: Only KV version 1 responses have a lease duration
  requests:
    system/mount-kv1: >-
      config.default_lease_ttl = 2.7648e+06, config.max_lease_ttl = 2.7648e+06, data.config.default_lease_ttl =
      2.7648e+06, data.config.max_lease_ttl = 2.7648e+06
    system/tune-kv2: data.default_lease_ttl = 0, data.max_lease_ttl = 0, default_lease_ttl = 0, max_lease_ttl = 0
    system/tune-transit: >-
      data.default_lease_ttl = 0, data.max_lease_ttl = 0, default_lease_ttl = 0, max_lease_ttl = 0
    system/ui-kv2: data.config.default_lease_ttl = 0, data.config.max_lease_ttl = 0
    system/ui-nested: data.config.default_lease_ttl = 0, data.config.max_lease_ttl = 0
    system/ui-transit: data.config.default_lease_ttl = 0, data.config.max_lease_ttl = 0
    system/ui-reader: data.config.default_lease_ttl = 0, data.config.max_lease_ttl = 0

- difference: An unknown mount, or another engine such as PKI, returns 403
  reason: A caller without a grant must not learn which stores exist
  requests:
    system/mount-missing: 403 instead of 400
    system/unknown-mount: 403 instead of 404
    system/unknown-mount-write: 403 instead of 404

- difference: Repeated token headers with different values return 403
  reason: A proxy and the node could pick different ones
  requests:
    system/token-conflict: 403 instead of 200

- difference: A namespace must be `root` or the token's tenant
  reason: Ignoring it would put data in a tenant that the client did not name
  requests:
    system/namespace-other: 403 instead of 200

- difference: >-
    `sys/health` reports the version `1.15.0+cryptoserve`. A node that is not ready returns 503, and a standby 472
  reason: Clients select features by version. A standby does not forward requests

- difference: Some invalid requests return 400 where Vault returns 500 or 404
  reason: They are the caller's errors, and clients retry after 500
  requests:
    system/truncated-body: 400 instead of 500
    system/repeated-field: 400 instead of 500
    auth/approle-empty: 400 instead of 500
    keys/p256-derived: 400 instead of 500
    keys/public-aes: 400 instead of 500
    keys/bad-name: 400 instead of 404

- difference: >-
    Errors have their own wording, and some have a message in `errors` where Vault has a warning or nothing. Every
    failed decryption returns the same error
  reason: A message gives the cause and the fix, unless that would help an attacker
  requests:
    system/health-bad-code: errors = <list>
    system/health-post: errors = <list>
    kv2/write-as-v1: no <envelope>, no auth, no data, extra errors, no lease_duration, no mount_type, no renewable
    kv2/read-as-v1: no <envelope>, no auth, no data, extra errors, no lease_duration, no mount_type, no renewable
    kv2/delete-as-v1: no <envelope>, no auth, no data, extra errors, no lease_duration, no mount_type, no renewable
    kv2/list-as-v1: no <envelope>, no auth, no data, extra errors, no lease_duration, no mount_type, no renewable
    kv2/read-directory: >-
      no <envelope>, no auth, no data, extra errors, no lease_duration, no mount_type, no renewable, no warnings
    kv2/list-data: no <envelope>, no auth, no data, extra errors, no lease_duration, no mount_type, no renewable
    kv2/patch-missing: body is <object> instead of null
    kv2/metadata-patch-missing: body is <object> instead of null

- difference: >-
    Some requests that Vault rejects succeed, such as PATCH with any media type, an empty label, an unused `key_size`,
    or a rotation period below one hour, which becomes one day
  reason: Existing clients may rely on it
  requests:
    auth/lookup-post: 200 instead of 403
    kv2/patch-as-json: 200 instead of 415
    kv2/labels-blank: 204 instead of 400
    kv2/labels-patch-number: 204 instead of 500
    keys/aes-sized: 200 instead of 400
    keys/period-short: 200 instead of 400
    transit/ed-hash: 200 instead of 400

- difference: >-
    A secret holds 64 KiB by default (`limits.secret_bytes`), and its path 255 bytes with the mount. A batch holds
    10,000 items, a form 16 KiB, and `random` returns at most 65,536 bytes
  reason: Every resource has a [limit](../reference/limits.md)
  requests:
    kv1/write-80k: 500 instead of 204
    kv2/write-80k: 500 instead of 200
    kv2/write-long-path: 500 instead of 200

- difference: A misdirected write to a path that ends in a UUID without hyphens returns 500
  reason: castellan would take Vault's status for [success](#failed-writes)
  requests:
    kv2/castellan-wrong-version: 500 instead of 404

- difference: Child tokens reject `num_uses`, `type=batch`, `no_default_policy` and `bound_cidrs`
  reason: These restrictions are not implemented, so the token would allow more than requested
  requests:
    auth/child-batch: 400 instead of 200
    auth/child-uses: 400 instead of 200

- difference: >-
    No orphan or periodic tokens, token roles, chosen IDs or accessor lists. A child's TTL is capped by its ancestors,
    and a token manages only itself and its descendants
  reason: A token must not outlive or exceed its parent

- difference: >-
    Child tokens are limited to 4 levels, 1,000 per root token and 5,000 per application. A JWT cannot be a parent
  reason: Every resource has a quota, and a JWT is not stored

- difference: A renewal adds at most the token's creation TTL, and never shortens it
  reason: Existing clients may rely on it

- difference: >-
    A login token's `path` is its method's default mount, and its metadata has no certificate or Kubernetes details
  reason: They are not stored

- difference: >-
    Deleting or trimming a key, and destroying or pruning a secret, erase it only after the waiting period. Under dual
    control, applications can do none of these, and a deleted KV version 1 value is only hidden
  reason: Mistakes stay recoverable, and only users can request approval

- difference: >-
    Without `max_versions`, KV keeps every version and a secret reports 2147483647 from its tenth on. `oldest_version` is the
    oldest listed version, `deleted_by` is null, a patch counts as an update, and `last_updated_by` names the last writer
  reason: Databases need their old keys, and clients read 0 as 10. The audit log has the full history
  requests:
    kv2/metadata-deleted: >-
      data.last_updated_by.operation = update, data.oldest_version = 1,
      data.versions.2.created_by.operation = update, data.versions.2.deleted_by is null instead of <object>,
      data.versions.3.created_by.operation = update
    kv2/metadata-recreated: data.oldest_version = 1

- difference: KV `config` needs a write grant for the whole store, and `subkeys` a read grant
  reason: The configuration affects every secret, and field names are part of a secret

- difference: KV treats a null `cas` or `custom_metadata` as absent, and an empty metadata write creates the secret
  reason: Existing clients may rely on it

- difference: >-
    KV rejects null `data`, negative `versions` and a negative `delete_version_after`, and ignores a negative `ttl`
  reason: They are probably mistakes
  requests:
    "empty/value:data=null": 400 instead of 200

- difference: No warning for a `min_decryption_version` of 0, or for an unknown query parameter
  reason: Clients send 0 for a setting that is not set, and only the fields of a body are tracked
  requests:
    keys/config-zeros: no warnings

- difference: All transit mounts show the same keys
  reason: A key belongs to the tenant
  requests:
    keys/nested-elsewhere: 200 instead of 404

- difference: No `wrapping_key`, `restore`, `keys/K/import` or `keys/K/import_version`
  reason: Administrators import keys with [`cryptoserve vault import`](../develop/vault-migration.md)
  requests:
    keys/wrapping-key: 400 instead of 200

- difference: >-
    No `keys/K/csr`, `keys/K/set-certificate`, `cmac`, managed keys, prehashed Ed25519 or `signature_context`
  reason: Not implemented. Build a certificate request on the client and sign it with `sign`
  requests:
    keys/csr: 400 instead of 200

- difference: >-
    `cache-config` and `config/keys` accept only Vault's defaults
  reason: The cache needs no configuration, and the `manage` permission controls creation on first use

- difference: >-
    An application cannot lower `min_decryption_version` below an administrator's or an import's minimum, re-create a
    disabled key, or select a withdrawn or exhausted version. Keys from `cryptoserve key create` do not encrypt or
    sign with uncertified older versions, and reject legacy hashes and other salt lengths
  reason: Restrictions on a key hold on every API

- difference: >-
    An `hmac` key lists its versions in `keys`, and its `key_size` defaults to 32. A top-level `key_version` applies to
    the items of a batch
  reason: Existing clients may rely on it
  requests:
    keys/mac: extra data.keys

- difference: No `nonce`, and no `associated_data` with a convergent key
  reason: Either could reuse a GCM nonce
  requests:
    transit/convergent-aad: 400 instead of 200

- difference: No RSA encryption with `pkcs1v15`
  reason: Its decryption is a padding oracle
  requests:
    transit/rsa-pkcs1: 400 instead of 200

- difference: >-
    `associated_data` beside `batch_input` or with an RSA key is rejected, as is `hmac` together with `signature`.
    Rewrap verifies `associated_data`
  reason: Vault ignores such input, although the caller relies on it
  requests:
    transit/hmac-and-signature: 400 instead of 200

- difference: A batch without a well-formed item returns `errors` instead of `batch_results`
  reason: Nothing was authorized or done

- difference: >-
    `salt_length=auto` signs with a salt as long as the digest, and verifies any length
  reason: FIPS 186-5 allows no longer salt

- difference: >-
    The hash `none` signs only a DigestInfo or at most 64 bytes, and a prehashed ECDSA input must have the size of a
    digest
  reason: A longer input would let an RSA signer decrypt, and ECDSA would truncate it
