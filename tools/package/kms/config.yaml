# Configuration of the Kubernetes KMS plugin. See /usr/share/doc/cryptoserve-kms/kubernetes-kms.md. After a change, run:
#   cryptoserve-kms check && systemctl restart cryptoserve-kms
version: 1

# The encryption context. Do not change it later: existing secrets can be decrypted only in their own context.
context: kubernetes
# The file that 'cryptoserve app create' wrote. Relative paths start at this file's directory.
token_file: credential.json

# The credential file lists the nodes and their CA. To use other addresses, set both of these.
#servers: [https://node-1.example.com:8443, https://node-2.example.com:8443, https://node-3.example.com:8443]
#ca: ca.pem

# The time that a node gets for a request before the plugin tries the next one. Keep it below kube-apiserver's timeout.
#node_timeout: 2s

# Only root and the service account can use the socket. With group_access, the group cryptoserve-kms can too.
#socket: /run/cryptoserve-kms/kms.sock
#group_access: false
