# Configuration of the test container. The certificate covers these names, and the container's own name and address.
version: 1
listen: 0.0.0.0:8443
names: [localhost, 127.0.0.1, cryptoserve]
