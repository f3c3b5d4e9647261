# The PKCS#11 modules that are known: how each differs from PKCS#11 v3.1, as far as the appliance notices. A row is chosen by who made
# the library (CK_INFO, else CK_TOKEN_INFO), or by hsm.profile in the configuration. A file of your own has the fields of one row.
# Profile in profile.go says what each field means.

- name: standard
  module: any module that is not listed here and keeps to PKCS#11 v3.1
  tried: the conformance suite, with SoftHSM 2.6.1 behind a shim
  sources: ["OASIS, PKCS #11 Specification Version 3.1"]
  trust: mark

- name: minimal
  module: any module that keeps a key for HMAC-SHA256 and a P-256 pair
  tried: the conformance suite, with SoftHSM 2.6.1
  sources: ["OASIS, PKCS #11 Specification Version 2.40"]
  keys: derive-only
  omit:
    all: [CKA_ID, CKA_MODIFIABLE, CKA_COPYABLE, CKA_ALLOWED_MECHANISMS, CKA_SIGN_RECOVER, CKA_VERIFY_RECOVER]

- name: softhsm2
  module: SoftHSM 2.6 and 2.7
  tried: the conformance suite, with 2.6.1
  sources: ["SoftHSM 2.6.1, src/lib/SoftHSM.cpp"]
  makers: [SoftHSM]
  key_wrap: 0x210A # CKM_AES_KEY_WRAP_PAD is RFC 5649 here and in no other module
  trust: replace

- name: opencryptoki
  module: openCryptoki 3.27, soft token
  tried: never, from its source; 3.8.1 of Debian 12 has no elliptic curves without configuration and cannot be used
  sources: ["openCryptoki 3.27, usr/lib/common/mech_aes.c"]
  makers: [IBM]
  trust: mark
  omit:
    all: [CKA_COPYABLE]

- name: nss
  module: NSS softokn 3.87, also in FIPS mode
  tried: the conformance suite, with 3.87.1
  sources: ["NSS 3.87, lib/softoken/pkcs11.c"]
  makers: [Mozilla]
  keys: derive-only # it accepts an unwrap template and does not keep to it
  omit:
    all: [CKA_COPYABLE, CKA_ALLOWED_MECHANISMS]
  mend: >-
    NSS wants hsm.parameters: configdir='sql:FOLDER' certPrefix='' keyPrefix='' secmod='secmod.db' flags= dbTokenDescription='LABEL'
    FIPSTokenDescription='LABEL'. Make the database with certutil -N -d sql:FOLDER.

- name: tpm2
  module: tpm2-pkcs11 1.9
  tried: the conformance suite, with 1.9.0 on swtpm
  sources: ["tpm2-pkcs11 1.9, src/lib/attrs.c"]
  makers: [tpm2-software.github.io]
  keys: derive-only
  made: [cs-master-1] # it has no C_GenerateKey
  hmac_key_type: 0x2B
  session_keys: false
  omit:
    all: [CKA_ID, CKA_MODIFIABLE, CKA_COPYABLE, CKA_ALLOWED_MECHANISMS]
    hmac: [CKA_VERIFY]
    private: [CKA_DECRYPT]
    public: [CKA_ENCRYPT]
  mend: tpm2_ptool addkey --algorithm=hmac:sha256 --label=TOKEN --key-label=cs-master-1 --userpin=PIN makes the master key

- name: p11-kit
  module: p11-kit remote 0.24, before any other module
  tried: the conformance suite, with 0.24.1 before SoftHSM 2.6.1
  sources: ["p11-kit 0.26.4, p11-kit/rpc-message.c"]
  makers: ["PKCS#11 Kit"]
  keys: derive-only # it transports neither unwrap templates nor RFC 5649
  omit:
    all: [CKA_ALLOWED_MECHANISMS]

- name: caml-crush # looks like the module behind it, so it is chosen by name only
  module: Caml Crush 1.0, before any other module
  tried: the conformance suite, with 1.0.12 before SoftHSM 2.6.1
  sources: ["Caml Crush 1.0.12, src/client-lib/modwrap.c"]
  keys: derive-only # an unwrap template breaks its connection
  sessions: 1 # add_element_to_list loses results when more than two calls run at once, and the health check is one

- name: kryoptic
  module: Kryoptic 1.5
  tried: never, from its source
  sources: ["Kryoptic 1.5.2, src/attribute.rs and src/ossl/aes.rs"]
  makers: [Kryoptic]
  keys: derive-only # it refuses every unwrap template

- name: cloudhsm
  module: AWS CloudHSM, Client SDK 5
  tried: never on hardware, from documents
  sources:
    - "AWS CloudHSM User Guide: PKCS #11 library attributes tables, supported mechanisms and known issues for Client SDK 5"
    - "aws-cloudhsm-pkcs11-examples, include/cryptoki/awscloudhsm.h"
  makers: [CloudHSM, Cavium]
  key_wrap: 0x8000216F # CKM_CLOUDHSM_AES_KEY_WRAP_ZERO_PAD
  private_public_keys: true
  max_message: 16224
  gcm_nonce: token
  readable_secrets: false
  omit:
    all: [CKA_COPYABLE, CKA_ALLOWED_MECHANISMS, CKA_SIGN_RECOVER, CKA_VERIFY_RECOVER]
    hmac: [CKA_ENCRYPT, CKA_DECRYPT, CKA_WRAP, CKA_UNWRAP]
  mend: the HSMs of one CloudHSM cluster have the same keys, so further nodes join with --method shared

- name: luna
  module: Thales Luna 7
  tried: never on hardware, from documents
  sources:
    - "xipki, vendor-luna.json"
    - "ThalesGroup/luna-samples, C_Samples/object_management/CKM_AES_KWP_demo.c"
  makers: [SafeNet, Thales]
  keys: derive-only
  key_wrap: 0x80000171 # CKM_AES_KWP
  omit:
    all: [CKA_ALLOWED_MECHANISMS]
  mend: cloning or an HA group puts the keys into the partitions of further nodes, which join with --method preloaded or shared

- name: nshield
  module: Entrust nShield, Security World 13
  tried: never on hardware, from documents
  sources:
    - "xipki, vendor-ncipher.json"
    - "Entrust, nShield PKCS #11 library environment variables"
  makers: [nCipher, Entrust]
  keys: derive-only
  mend: nodes that share a Security World share its keys, so further nodes join with --method shared

- name: utimaco
  module: Utimaco CryptoServer, R2 and R3
  tried: never on hardware, from the vendor data of another program
  sources: ["xipki, vendor-utimaco.json"]
  makers: [Utimaco]
  keys: derive-only
  omit:
    all: [CKA_ALLOWED_MECHANISMS]
  mend: p11tool2 backs the keys up and restores them into the HSMs of further nodes, which join with --method preloaded

- name: yubihsm2
  module: YubiHSM 2, yubihsm-shell 2.8
  tried: never on hardware, from its source
  sources: ["yubihsm-shell 2.8, pkcs11/util_pkcs11.c and pkcs11/yubihsm_pkcs11.c"]
  makers: [Yubico]
  keys: derive-only
  hmac_key_type: 0x2B # CKK_SHA256_HMAC
  session_keys: false
  max_message: 3136
  omit:
    all: [CKA_ID, CKA_ALLOWED_MECHANISMS]
    hmac: [CKA_VALUE_LEN]
  mend: yubihsm-manager exports the keys under a wrap key into the devices of further nodes, which join with --method preloaded

- name: kmsp11
  module: Google Cloud HSM, libkmsp11 1.9
  tried: never in the cloud, from its documents and source
  sources: ["GoogleCloudPlatform/kms-integrations, kmsp11/docs/user_guide.md and kmsp11/object.cc"]
  makers: [Google]
  keys: derive-only
  made: [cs-master-1, cs-node]
  session_keys: false
  omit:
    all: [CKA_ID, CKA_PRIVATE]
    hmac: [CKA_KEY_TYPE, CKA_VALUE_LEN, CKA_VERIFY]
  mend: >-
    gcloud kms keys create makes the keys, with --protection-level hsm: cs-master-1 with --purpose mac --default-algorithm hmac-sha256,
    cs-node with --purpose asymmetric-signing --default-algorithm ec-sign-p256-sha256. Never add a version to either.
