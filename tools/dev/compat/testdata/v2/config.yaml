# A config file that sets every key of this version.
version: 1
data_dir: /srv/cryptoserve
listen: 192.0.2.1:8443
names: [node-1.example.com, 192.0.2.1]
cluster:
  listen: 192.0.2.1:8444
  advertise: node-1.example.com:8444
  name: node-1
backup:
  targets:
    - name: local
      directory: /srv/backups
    - name: store
      s3:
        endpoint: https://s3.example.com
        region: eu-central-1
        bucket: backups
        prefix: cryptoserve/
        access_key: writer
        secret_key_file: /etc/cryptoserve/s3.key
        path_style: true
        ca_file: /etc/cryptoserve/s3-ca.pem
tls:
  allow_tls12: true
  client_certificates: request
hsm:
  module: /usr/lib/vendor/pkcs11.so
  token_label: production
  pin_file: /etc/cryptoserve/pin
  so_pin_file: /etc/cryptoserve/so-pin
  softhsm_dir: /srv/token
  sessions: 16
  wait: 3s
  probe_interval: 5s
  grace: 2m0s
audit:
  dir: /srv/audit
  durability: relaxed
  segment_bytes: 33554432
keys:
  cached: 500
  idle: 5m0s
  destroy_minimum: 48h0m0s
fips:
  mode: preferred
log:
  level: warn
sign_in:
  base_url: https://crypto.example.com
  providers:
    - name: company
      preset: azure
      tenant_id: 00000000-0000-4000-8000-000000000001
      ca_file: /etc/cryptoserve/idp-ca.pem
      client_id: cryptoserve
      client_secret_file: /etc/cryptoserve/idp-secret
      scopes: [email]
      allowed_domains: [example.com]
      groups_claim: groups
      role_mapping:
        crypto-admins: [admin]
        crypto-operators: [operator]
      default_roles: [viewer]
      appliance_roles: true
      tenant: default
    - name: keycloak
      preset: oidc
      issuer: https://id.example.com/realms/company
      client_id: cryptoserve
      client_secret_file: /etc/cryptoserve/keycloak-secret
      tenant: default
    - name: github
      preset: github
      client_id: cryptoserve
      client_secret_file: /etc/cryptoserve/github-secret
      allowed_domains: [example.com]
      organisations: [example]
      tenant: default
shutdown_timeout: 45s
