# Setup file for 'cryptoserve init --file FILE --out-dir DIR' and 'cryptoserve join CODE --file FILE'.
# The node validates every setting before it saves any.
version: 1

# Node settings, named as in the configuration file. Omit those that the configuration file already sets.
config:
  cluster:
    listen: 0.0.0.0:8444                # without a cluster port, no other node can join
    advertise: node-1.example.com:8444  # the address that other nodes dial
    name: node-1
  hsm:
    # For an HSM, the PKCS#11 token must be initialized and empty. Test it with 'cryptoserved hsm probe'.
    #   module: /opt/vendor/lib/libpkcs11.so
    #   token_label: cryptoserve
    #   pin_file: /etc/cryptoserve/token.pin
    #   so_pin_file: /etc/cryptoserve/token.so-pin
    # Or create a SoftHSM2 token. It is stored in files, so anyone who copies the disk has the keys.
    softhsm_dir: /var/lib/cryptoserve/token
  fips:
    mode: disabled                      # enabled rejects algorithms that are not FIPS-approved
  audit:
    searchable: 90d                     # then compressed
    keep: 400d                          # then deleted; 0 keeps records indefinitely. "m" means minutes
  backup:
    targets:                            # use storage outside the node in production
      - {name: safe, directory: /var/lib/cryptoserve/backups}

# The first users. Dual control needs at least two.
owners: [alice, bob]

# Custodians hold the shares of a recovery key. "3 of 5" generates five shares now, one file each. Alternatively, name
# the ceremony.pem that 'cryptoserved custodians new' wrote on an offline host. Without custodians, losing every HSM
# loses all data. Most hardware HSMs do not allow adding custodians later.
#   custodians: /root/ceremony/ceremony.pem
custodians: none, I accept the loss
