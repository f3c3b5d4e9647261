# Configuration of the PKCS#11 module. Copy it to /etc/cryptoserve/pkcs11.yaml, and restart the applications after a
# change. It holds no secret. See /usr/share/doc/cryptoserve-pkcs11/pkcs11.md.
version: 1

# The module learns the other nodes from the first that responds.
servers: [https://node-1.example.com:8443, https://node-2.example.com:8443, https://node-3.example.com:8443]
# The default is the system trust store. Relative paths start at this file's directory.
ca: ca.pem
# Each context is one PKCS#11 token.
contexts: [signing]

# An application token that lists public keys and certificates before login, for OpenVPN and strongSwan. Protect the
# file like a PIN, with mode 0600 or 0640.
#token_file: pkcs11.pin
# The protection of keys that applications generate: hsm or host.
#protection: hsm
# The limit for one call, including retries, and the additional time for key generation.
#timeout: 15s
#keygen_timeout: 10m
# The causes of failures go to standard error if this is not set, or if the application cannot open the file.
#log_file: /var/log/cryptoserve-pkcs11.log
