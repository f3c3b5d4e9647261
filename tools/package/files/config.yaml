# Configuration of this node. The manual starts at /usr/share/doc/cryptoserve/manual/README.md. After a change, run:
#   runuser -u cryptoserve -- cryptoserved config check /etc/cryptoserve/config.yaml
version: 1

# The address of the API. To accept clients from other hosts, change it to 0.0.0.0:8443 and set names.
listen: 127.0.0.1:8443
# The DNS names under which clients reach this host, its own first. The certificate covers them and the host in listen.
#names: [node-1.example.com]

# 'cryptoserve init' and 'cryptoserve join' prompt for the other settings. A setting in this file overrides the answer.
