# Answers for 'cryptoserve init --file FILE --out-dir DIR' and 'cryptoserve join CODE --file FILE'.
# The node validates all of them before it saves any.
version: 1

# Settings of the node, with the names that they have in its configuration file. What that file says need not be here.
config:
  cluster:
    listen: 0.0.0.0:8444                # without a cluster port no other node can join
    advertise: node-1.example.com:8444  # where the others reach this one
    name: node-1
  hsm:
    # An HSM: the token must be initialised and empty. 'cryptoserved hsm probe' tries it.
    #   module: /opt/vendor/lib/libpkcs11.so
    #   token_label: cryptoserve
    #   pin_file: /etc/cryptoserve/token.pin
    #   so_pin_file: /etc/cryptoserve/token.so-pin
    # A SoftHSM2 token that is made now. It is software: whoever copies the disk has the keys.
    softhsm_dir: /var/lib/cryptoserve/token
  fips:
    mode: disabled                      # enabled refuses algorithms that are not FIPS-approved
  audit:
    searchable: 90d                     # then compressed
    keep: 400d                          # then deleted; 0 keeps records indefinitely. "m" means minutes
  backup:
    targets:                            # without one, backups lie on the disk that they are to save
      - {name: safe, directory: /var/lib/cryptoserve/backups}

# Who manages the appliance. With one owner nobody can approve what needs two people.
owners: [alice, bob]

# Custodians hold shares of a recovery key. "3 of 5" makes them now: init writes a file for each of five people. Or name the ceremony.pem
# that 'cryptoserved custodians new' makes on a machine without a network. Without custodians, whoever loses all tokens loses all data.
#   custodians: /root/ceremony/ceremony.pem
custodians: none, I accept the loss
