package hsm

import (
	"crypto/ecdh"
	"crypto/elliptic"
	"slices"
	"strings"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/profile"
)

// keyKind describes one type of HSM-protected key: how it is generated, the attributes it is unwrapped with and its
// permitted operations.
type keyKind struct {
	name           algs.Name
	class          uint   // CKO_PRIVATE_KEY (wrapped by cs-wrap-private) or CKO_SECRET_KEY (cs-wrap-secret)
	keyType        uint   // CKK_ constant
	generate       uint   // key generation mechanism
	mechanism      uint   // the only allowed mechanism, unless pkcs1 is set
	usages         []uint // CKA_ usages of the secret or private key; all others are false
	public         uint   // CKA_ usage of the public key
	curve          *curve // EC keys only
	bits           int    // size of the RSA modulus or of a generated secret key
	maxImportBytes int    // maximum size of an imported secret key
	oaep           *oaep  // RSA-OAEP keys only

	parameters      []attribute // for the public template; Ed25519, ML-DSA and ML-KEM keys only
	ciphertextBytes int         // ML-KEM keys only

	pss, pkcs1 *keyKind // how the key signs with each padding; only for RSA keys that have both
}

// curve holds the Go and PKCS#11 representations of an elliptic curve.
type curve struct {
	elliptic elliptic.Curve
	ecdh     ecdh.Curve
	oid      []byte // DER-encoded OID for CKA_EC_PARAMS (RFC 5480 section 2.1.1.1)
	bytes    int    // size of a coordinate, and of r or s in a signature
}

var (
	p256 = &curve{elliptic.P256(), ecdh.P256(), oidP256, 32}
	p384 = &curve{elliptic.P384(), ecdh.P384(), []byte{0x06, 0x05, 0x2b, 0x81, 0x04, 0x00, 0x22}, 48}
	p521 = &curve{elliptic.P521(), ecdh.P521(), []byte{0x06, 0x05, 0x2b, 0x81, 0x04, 0x00, 0x23}, 66}
)

// oidP256 is the DER encoding of OID 1.2.840.10045.3.1.7.
var oidP256 = []byte{0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07}

// keyKindTable lists the algorithms that are offered for HSM-protected keys.
var keyKindTable = []*keyKind{
	ecKind(algs.ECDSAP256, p256, pkcs11.CKM_ECDSA, pkcs11.CKA_SIGN),
	ecKind(algs.ECDSAP384, p384, pkcs11.CKM_ECDSA, pkcs11.CKA_SIGN),
	ecKind(algs.ECDSAP521, p521, pkcs11.CKM_ECDSA, pkcs11.CKA_SIGN),
	ecKind(algs.ECDHP256, p256, pkcs11.CKM_ECDH1_DERIVE, pkcs11.CKA_DERIVE),
	ecKind(algs.ECDHP384, p384, pkcs11.CKM_ECDH1_DERIVE, pkcs11.CKA_DERIVE),
	ecKind(algs.ECIESP256, p256, pkcs11.CKM_ECDH1_DERIVE, pkcs11.CKA_DERIVE),
	ecKind(algs.ECIESP384, p384, pkcs11.CKM_ECDH1_DERIVE, pkcs11.CKA_DERIVE),
	rsaKind(algs.RSAPSS2048, 2048, pkcs11.CKM_RSA_PKCS_PSS, pkcs11.CKA_SIGN),
	rsaKind(algs.RSAPSS3072, 3072, pkcs11.CKM_RSA_PKCS_PSS, pkcs11.CKA_SIGN),
	rsaKind(algs.RSAPSS4096, 4096, pkcs11.CKM_RSA_PKCS_PSS, pkcs11.CKA_SIGN),
	rsaKind(algs.RSAPKCS12048, 2048, pkcs11.CKM_RSA_PKCS, pkcs11.CKA_SIGN),
	rsaKind(algs.RSAPKCS13072, 3072, pkcs11.CKM_RSA_PKCS, pkcs11.CKA_SIGN),
	rsaKind(algs.RSAPKCS14096, 4096, pkcs11.CKM_RSA_PKCS, pkcs11.CKA_SIGN),
	bothPaddingsKind(algs.RSA2048, algs.RSAPSS2048, algs.RSAPKCS12048, 2048),
	bothPaddingsKind(algs.RSA3072, algs.RSAPSS3072, algs.RSAPKCS13072, 3072),
	bothPaddingsKind(algs.RSA4096, algs.RSAPSS4096, algs.RSAPKCS14096, 4096),
	oaepKind(algs.RSAOAEP2048, 2048),
	oaepKind(algs.RSAOAEP3072, 3072),
	oaepKind(algs.RSAOAEP4096, 4096),
	secretKind(algs.AES256GCM, pkcs11.CKK_AES, pkcs11.CKM_AES_GCM, pkcs11.CKA_ENCRYPT, pkcs11.CKA_DECRYPT),
	secretKind(algs.HMACSHA256, pkcs11.CKK_GENERIC_SECRET, pkcs11.CKM_SHA256_HMAC, pkcs11.CKA_SIGN),
	secretKind(algs.HMACSHA384, pkcs11.CKK_GENERIC_SECRET, pkcs11.CKM_SHA384_HMAC, pkcs11.CKA_SIGN),
	secretKind(algs.HMACSHA512, pkcs11.CKK_GENERIC_SECRET, pkcs11.CKM_SHA512_HMAC, pkcs11.CKA_SIGN),
	secretKind(algs.AES128CMAC, pkcs11.CKK_AES, pkcs11.CKM_AES_CMAC, pkcs11.CKA_SIGN),
	secretKind(algs.AES256CMAC, pkcs11.CKK_AES, pkcs11.CKM_AES_CMAC, pkcs11.CKA_SIGN),
	ed25519Kind(),
	mldsaKind(algs.MLDSA44, 1),
	mldsaKind(algs.MLDSA65, 2),
	mldsaKind(algs.MLDSA87, 3),
	mlkemKind(algs.MLKEM512, 1, 768),
	mlkemKind(algs.MLKEM768, 2, 1088),
	mlkemKind(algs.MLKEM1024, 3, 1568),
}

var keyKindsByName = func() map[algs.Name]*keyKind {
	m := make(map[algs.Name]*keyKind, len(keyKindTable))
	for _, k := range keyKindTable {
		m[k.name] = k
	}
	return m
}()

func ecKind(name algs.Name, c *curve, use uint, usage uint) *keyKind {
	k := &keyKind{name: name, class: pkcs11.CKO_PRIVATE_KEY, keyType: pkcs11.CKK_EC, generate: pkcs11.CKM_EC_KEY_PAIR_GEN,
		mechanism: use, usages: []uint{usage}, curve: c}
	if usage == pkcs11.CKA_SIGN {
		k.public = pkcs11.CKA_VERIFY
	} // an ECDH public key needs no usage attribute
	return k
}

func rsaKind(name algs.Name, bits int, use uint, usage uint) *keyKind {
	public := map[uint]uint{
		pkcs11.CKA_SIGN: pkcs11.CKA_VERIFY, pkcs11.CKA_DECRYPT: pkcs11.CKA_ENCRYPT, pkcs11.CKA_UNWRAP: pkcs11.CKA_WRAP,
	}
	return &keyKind{name: name, class: pkcs11.CKO_PRIVATE_KEY, keyType: pkcs11.CKK_RSA, generate: pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN,
		mechanism: use, usages: []uint{usage}, public: public[usage], bits: bits}
}

func bothPaddingsKind(name, pss, pkcs1 algs.Name, bits int) *keyKind {
	k := rsaKind(name, bits, pkcs11.CKM_RSA_PKCS_PSS, pkcs11.CKA_SIGN)
	k.pss = rsaKind(pss, bits, pkcs11.CKM_RSA_PKCS_PSS, pkcs11.CKA_SIGN)
	k.pkcs1 = rsaKind(pkcs1, bits, pkcs11.CKM_RSA_PKCS, pkcs11.CKA_SIGN)
	return k
}

// uses returns one kind for each mechanism that k allows. They are sorted by mechanism, as SoftHSM2 reports them.
func (k *keyKind) uses() []*keyKind {
	if k.pkcs1 == nil {
		return []*keyKind{k}
	}
	return []*keyKind{k.pkcs1, k.pss}
}

// mechanisms returns the value of CKA_ALLOWED_MECHANISMS.
func (k *keyKind) mechanisms() (list []uint) {
	for _, use := range k.uses() {
		list = append(list, use.mechanism)
	}
	return list
}

func oaepKind(name algs.Name, bits int) *keyKind {
	k := rsaKind(name, bits, pkcs11.CKM_RSA_PKCS_OAEP, pkcs11.CKA_DECRYPT)
	k.oaep = oaepSHA256
	return k
}

func secretKind(name algs.Name, keyType, use uint, usages ...uint) *keyKind {
	row, _ := algs.Lookup(name)
	generate, longest := uint(pkcs11.CKM_GENERIC_SECRET_KEY_GEN), maxHMACKey
	if keyType == pkcs11.CKK_AES {
		generate, longest = pkcs11.CKM_AES_KEY_GEN, int(row.KeyBits)/8
	}
	return &keyKind{name: name, class: pkcs11.CKO_SECRET_KEY, keyType: keyType, generate: generate,
		mechanism: use, usages: usages, bits: int(row.KeyBits), maxImportBytes: longest}
}

// maxHMACKey is the maximum HMAC key size in SoftHSM2, in bytes.
const maxHMACKey = 512

func (k *keyKind) isKeyPair() bool { return k.class == pkcs11.CKO_PRIVATE_KEY }

// allUsages returns the usage attributes that the template of a secret or private key sets. Only ML-KEM keys get
// CKA_DECAPSULATE, because modules before PKCS#11 3.2 reject it.
func (k *keyKind) allUsages() []attribute {
	switch {
	case k.mechanism == p11.MechanismMLKEM:
		return slices.Concat(privateUsages, []attribute{{name: "CKA_DECAPSULATE", typ: p11.AttributeDecapsulate}})
	case k.isKeyPair():
		return privateUsages
	default:
		return secretUsages
	}
}

// wrappingKey returns the key that wraps keys of this kind.
func (k *keyKind) wrappingKey(keys *masterKeys) pkcs11.ObjectHandle {
	if k.isKeyPair() {
		return keys.wrapPrivate
	}
	return keys.wrapSecret
}

// unwrapTemplate returns the template for unwrapping a key of this kind as a sensitive, non-extractable session object
// that is restricted to its mechanisms. It repeats the wrapping key's CKA_UNWRAP_TEMPLATE, as SoftHSM2 requires.
func (k *keyKind) unwrapTemplate() []*pkcs11.Attribute {
	return k.template(unwrappedKeyAttributes(k.class), k.usages, k.mechanisms()...)
}

// extractableTemplate returns the template of a generated or imported key before it is wrapped. The key is sensitive,
// so it can be exported only by wrapping.
func (k *keyKind) extractableTemplate(allowed []uint, mechanisms ...uint) []*pkcs11.Attribute {
	return k.template([]attribute{
		{"CKA_CLASS", pkcs11.CKA_CLASS, k.class},
		{"CKA_TOKEN", pkcs11.CKA_TOKEN, false},
		{"CKA_SENSITIVE", pkcs11.CKA_SENSITIVE, true},
		{"CKA_EXTRACTABLE", pkcs11.CKA_EXTRACTABLE, true},
	}, allowed, mechanisms...)
}

func (k *keyKind) template(rows []attribute, allowed []uint, mechanisms ...uint) []*pkcs11.Attribute {
	return encodeAttributes(slices.Concat(rows, []attribute{
		{"CKA_KEY_TYPE", pkcs11.CKA_KEY_TYPE, k.keyType},
		{"CKA_PRIVATE", pkcs11.CKA_PRIVATE, true},
		{"CKA_ALLOWED_MECHANISMS", pkcs11.CKA_ALLOWED_MECHANISMS, p11.EncodeMechanisms(mechanisms...)},
	}, usages(k.allUsages(), allowed...)))
}

// kindOf returns the keyKind for an algorithm. If any PKCS#11 mechanisms are passed, kindOf fails unless the algorithm
// uses one of them.
func kindOf(op string, name algs.Name, use ...uint) (*keyKind, error) {
	k := keyKindsByName[name]
	if k == nil {
		if _, known := algs.Lookup(name); !known {
			return nil, fault.New(fault.AlgorithmDisallowed, op, "unknown algorithm")
		}
		return nil, fault.New(fault.AlgorithmDisallowed, op,
			"algorithm "+string(name)+" is not available for HSM-protected keys")
	}
	if len(use) > 0 && !slices.Contains(use, k.mechanism) {
		return nil, fault.New(fault.AlgorithmDisallowed, op, "algorithm "+string(name)+" does not support this operation")
	}
	return k, nil
}

// missingMechanisms returns the mechanisms that this kind requires and the HSM lacks.
func (k *keyKind) missingMechanisms(has map[uint]bool) (lacks []string) {
	for _, m := range append([]uint{k.generate}, k.mechanisms()...) {
		if !has[m] {
			lacks = append(lacks, profile.MechanismName(m))
		}
	}
	return lacks
}

// checkWraps fails if the HSM has no wrapping keys.
func (t *Token) checkWraps(op string) error {
	if p := t.module.profile; !p.Wraps() {
		return fault.New(fault.AlgorithmDisallowed, op, "this HSM cannot import or wrap keys (profile "+p.Name+
			" is derive-only); generate the key in the HSM, or set protection to \"host\"")
	}
	return nil
}

// checkSupported fails if the HSM lacks a capability that k requires.
func (t *Token) checkSupported(op string, k *keyKind) error {
	if k == importPairKind || k == legacyKeyKind {
		if err := t.checkWraps(op); err != nil {
			return err
		}
	}
	p := t.module.profile
	disabled := func(use *keyKind) bool { return !p.Supports(use.name) }
	// A module that cannot generate the node key pair cannot generate resident keys either.
	if disabled(k) || slices.ContainsFunc(k.uses(), disabled) || !p.Wraps() && !p.CanGenerate(LabelNode) {
		return fault.New(fault.AlgorithmDisallowed, op, "the HSM (profile "+p.Name+") does not support "+
			string(k.name)+" keys; choose another algorithm, or set protection to \"host\"")
	}
	sharesSecret := k.mechanism == pkcs11.CKM_ECDH1_DERIVE || k.mechanism == p11.MechanismMLKEM
	if sharesSecret && !t.module.profile.AllowsReadableSecrets() {
		return fault.New(fault.AlgorithmDisallowed, op, "the HSM does not support "+string(k.name)+
			" keys because it does not release shared secrets (profile field readable_secrets);"+
			" set protection to \"host\"")
	}
	if lacks := k.missingMechanisms(*t.mechanisms.Load()); len(lacks) > 0 {
		return fault.New(fault.AlgorithmDisallowed, op,
			"the HSM does not support "+string(k.name)+" keys because it lacks "+strings.Join(lacks, ", ")+
				"; choose another algorithm, or set protection to \"host\"")
	}
	return nil
}
