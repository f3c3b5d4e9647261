package main

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha1" // #nosec G505 -- PKCS#11 defines CKA_CHECK_VALUE with it
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"math"
	"math/big"
	"slices"

	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/sys/certfile"
)

// The classes of the API.
const (
	classPrivate     = "private_key"
	classPublic      = "public_key"
	classCertificate = "certificate"
)

var classes = map[string]uint64{
	classPrivate: ckoPrivateKey, classPublic: ckoPublicKey, classCertificate: ckoCertificate,
}

// Ed25519 has two encodings of CKA_EC_PARAMS.
const ed25519CurveName = "\x13\x0cedwards25519"

var ed25519OID = []byte("\x06\x03\x2b\x65\x70")

// algorithm describes a key algorithm of the appliance.
type algorithm struct {
	name               algs.Name
	keyType, generator uint64
	size               attribute // CKA_MODULUS_BITS or CKA_EC_PARAMS
	signatureBytes     uint64
	padding            string // the only one that an RSA key allows, or ""
}

func rsaAlgorithm(name algs.Name, bits uint64, padding string) algorithm {
	return algorithm{name, ckkRSA, ckmRSAKeyPairGen, ulongs(ckaModulusBits, bits), bits / 8, padding}
}

func ecAlgorithm(name algs.Name, oid string, signatureBytes uint64) algorithm {
	return algorithm{name, ckkEC, ckmECKeyPairGen, attribute{ckaECParams, []byte(oid)}, signatureBytes, ""}
}

// algorithms is in order of preference for key generation.
var algorithms = []algorithm{
	rsaAlgorithm(algs.RSA2048, 2048, ""),
	rsaAlgorithm(algs.RSA3072, 3072, ""),
	rsaAlgorithm(algs.RSA4096, 4096, ""),
	rsaAlgorithm(algs.RSAPSS2048, 2048, paddingPSS),
	rsaAlgorithm(algs.RSAPSS3072, 3072, paddingPSS),
	rsaAlgorithm(algs.RSAPSS4096, 4096, paddingPSS),
	rsaAlgorithm(algs.RSAPKCS12048, 2048, paddingPKCS1),
	rsaAlgorithm(algs.RSAPKCS13072, 3072, paddingPKCS1),
	rsaAlgorithm(algs.RSAPKCS14096, 4096, paddingPKCS1),
	ecAlgorithm(algs.ECDSAP256, "\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07", 64),
	ecAlgorithm(algs.ECDSAP384, "\x06\x05\x2b\x81\x04\x00\x22", 96),
	ecAlgorithm(algs.ECDSAP521, "\x06\x05\x2b\x81\x04\x00\x23", 132),
	{algs.Ed25519, ckkEdwards, ckmEdwardsKeyPairGen, attribute{ckaECParams, ed25519OID}, 64, ""},
}

var errUnknownObject = errors.New("the appliance returned an object of an unknown class or algorithm")

// object is a key or a certificate. The library stores its encoding, and sends back the parts that a request needs.
type object struct {
	id             string
	key, keyID     string
	signatureBytes uint64
	attributes     template
}

func (e encoder) object(o *object) encoder {
	reference := encoder{}.text(o.key).text(o.keyID)
	return e.bytes(encoder{}.text(o.id).bytes(reference).number(o.signatureBytes).template(o.attributes))
}

// newObject derives all standard attributes of the object's class.
func newObject(w *wire.SigningObject) (*object, error) {
	o := &object{id: w.ObjectID, key: w.Key, keyID: w.KeyID}
	if w.Class == classCertificate {
		var err error
		o.attributes, err = certificateAttributes(w)
		return o, err
	}
	i := slices.IndexFunc(algorithms, func(a algorithm) bool { return string(a.name) == w.Algorithm })
	if i < 0 || classes[w.Class] == 0 {
		return nil, errUnknownObject
	}
	public, err := publicAttributes(w.PublicKey)
	o.attributes, o.signatureBytes = append(keyAttributes(w, &algorithms[i]), public...), algorithms[i].signatureBytes
	return o, err
}

func storageAttributes(w *wire.SigningObject) template {
	return template{
		ulongs(ckaClass, classes[w.Class]), {ckaLabel, []byte(w.Label)}, {ckaID, w.ID}, flag(ckaToken, true),
		flag(ckaPrivate, w.Class == classPrivate), flag(ckaModifiable, w.Modifiable),
		flag(ckaDestroyable, w.Modifiable), flag(ckaCopyable, false), {ckaStartDate, nil}, {ckaEndDate, nil},
	}
}

// keyAttributes returns the attributes that are known before a key is generated.
func keyAttributes(w *wire.SigningObject, a *algorithm) template {
	generator := a.generator
	if w.Imported {
		generator = math.MaxUint64 // CK_UNAVAILABLE_INFORMATION
	}
	t := append(storageAttributes(w), ulongs(ckaKeyType, a.keyType), a.size, flag(ckaLocal, !w.Imported),
		ulongs(ckaKeyGenMechanism, generator), ulongs(ckaAllowedMechanisms, a.allowedMechanisms(w.Hash)...),
		flag(ckaDerive, false), attribute{ckaSubject, nil})
	if w.Class == classPublic {
		return append(t, flag(ckaVerify, true), flag(ckaVerifyRecover, false), flag(ckaEncrypt, false),
			flag(ckaWrap, false), flag(ckaTrusted, false), attribute{ckaWrapTemplate, nil})
	}
	return append(t, flag(ckaSign, true), flag(ckaSignRecover, false), flag(ckaDecrypt, false), flag(ckaUnwrap, false),
		flag(ckaSensitive, true), flag(ckaAlwaysSensitive, !w.Imported), flag(ckaExtractable, false),
		flag(ckaNeverExtractable, !w.Imported), flag(ckaAlwaysAuthenticate, false), flag(ckaWrapWithTrusted, true),
		attribute{ckaUnwrapTemplate, nil})
}

func publicAttributes(spki []byte) (template, error) {
	public, err := x509.ParsePKIXPublicKey(spki)
	if err != nil {
		return nil, err
	}
	var point []byte
	switch key := public.(type) {
	case *rsa.PublicKey:
		exponent := big.NewInt(int64(key.E)).Bytes()
		return template{{ckaPublicKeyInfo, spki}, {ckaModulus, key.N.Bytes()}, {ckaPublicExponent, exponent}}, nil
	case *ecdsa.PublicKey:
		if point, err = key.Bytes(); err != nil {
			return nil, err
		}
	case ed25519.PublicKey:
		point = key
	default:
		return nil, errUnknownObject
	}
	wrapped, err := asn1.Marshal(point)
	return template{{ckaPublicKeyInfo, spki}, {ckaECPoint, wrapped}}, err
}

// certificateAttributes accepts the certificates that the appliance stores, some of which crypto/x509 rejects.
func certificateAttributes(w *wire.SigningObject) (template, error) {
	if _, err := certfile.ParseOutline(w.Certificate); err != nil {
		return nil, err
	}
	var parsed struct {
		Signed struct {
			Version                                           int `asn1:"optional,explicit,default:0,tag:0"`
			Serial, Algorithm, Issuer, Validity, Subject, Key asn1.RawValue
		}
	}
	_, err := asn1.Unmarshal(w.Certificate, &parsed)
	c := &parsed.Signed
	sum := sha1.Sum(w.Certificate) // #nosec G401 -- see the import
	return append(storageAttributes(w), template{
		ulongs(ckaCertificateType, ckcX509), {ckaValue, w.Certificate}, {ckaCheckValue, sum[:3]},
		{ckaSubject, c.Subject.FullBytes}, {ckaIssuer, c.Issuer.FullBytes}, {ckaSerialNumber, c.Serial.FullBytes},
		{ckaPublicKeyInfo, c.Key.FullBytes},
		flag(ckaTrusted, false), ulongs(ckaCertificateCategory, 0), ulongs(ckaJavaSecurityDomain, 0), {ckaURL, nil},
		{ckaSubjectKeyHash, nil}, {ckaIssuerKeyHash, nil}, ulongs(ckaNameHashAlgorithm, ckmSHA1),
	}...), err
}

// encodeObjects returns the result of an operation that has created or changed objects.
func encodeObjects(objects ...*wire.SigningObject) ([]byte, error) {
	var out encoder
	for _, w := range objects {
		o, err := newObject(w)
		if err != nil {
			return nil, failure{ckrDeviceError, err}
		}
		out = out.object(o)
	}
	return out, nil
}
