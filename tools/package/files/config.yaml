# Configuration of this node. The manual starts at /usr/share/doc/cryptoserve/manual/README.md. After a change, run:
#   sudo cryptoserved config check /etc/cryptoserve/config.yaml
version: 1

# The address of the API, by default 127.0.0.1:8443. To accept clients from other hosts, set listen and names.
#listen: 0.0.0.0:8443
# The DNS names that clients use to reach this host, starting with the host's own name. The API certificate covers these
# names and the host part of the listen address.
#names: [node-1.example.com]

# The address for KMIP clients, such as hypervisors and storage arrays. KMIP is disabled by default; see operate/kmip.md
# in the manual.
#kmip:
#  listen: 0.0.0.0:5696

# 'cryptoserve init' and 'cryptoserve join' prompt for the other settings. A setting in this file takes precedence.
