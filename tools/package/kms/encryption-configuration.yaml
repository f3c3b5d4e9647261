# Pass this file to kube-apiserver with --encryption-provider-config.
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources:
      - secrets
    providers:
      # The first provider encrypts. Its name is stored with each secret, so do not change it.
      - kms:
          apiVersion: v2
          name: cryptoserve
          endpoint: unix:///run/cryptoserve-kms/kms.sock
          timeout: 10s
      # Reads secrets that are not encrypted yet. Remove it after you have rewritten all secrets.
      - identity: {}
