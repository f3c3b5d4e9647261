# Configuration of the test container. The certificate covers the host names that CI services commonly use.
version: 1
listen: 0.0.0.0:8443
names: [localhost, 127.0.0.1, cryptoserve]
