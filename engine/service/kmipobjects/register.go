package kmipobjects

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/asn1"
	"fmt"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/strength"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/secrets"
)

// certificateX509 is the KMIP certificate type of an X.509 certificate.
const certificateX509 = 1

// takeMaterial gives an object a copy of a caller's material, which must be destroyed even after an error.
func (s *Service) takeMaterial(o *newObject, material []byte) error {
	if err := secrets.CheckSize(s.base, len(material)); err != nil {
		return err
	}
	o.material = sensitive.Copy(material)
	return s.checkRegistered(o)
}

// checkRegistered checks that a client's material is what the object claims it to be, and fills in a missing length.
func (s *Service) checkRegistered(o *newObject) error {
	if o.material.Len() == 0 && o.Type != entity.ObjectTemplate {
		return malformed("the object has no value; send its material")
	}
	switch o.Type {
	case entity.ObjectSymmetricKey:
		return s.checkRegisteredSymmetric(o)
	case entity.ObjectPublicKey, entity.ObjectPrivateKey:
		return s.checkRegisteredAsymmetric(o)
	case entity.ObjectCertificate:
		if _, err := x509.ParseCertificate(o.material.Reveal()); err != nil && o.Subtype == certificateX509 {
			return malformed("the certificate cannot be parsed; send one X.509 certificate in DER encoding")
		}
		return nil
	case entity.ObjectTemplate:
		o.ActivationAt, o.DeactivationAt = 0, 0 // a template has no state, and its material holds the dates for other objects
		return nil
	case entity.ObjectSecretData, entity.ObjectOpaque:
		return nil
	default:
		return detailed(ErrUnsupported, "this object type is not supported; register the value as secret data or an opaque object")
	}
}

var errNoAlgorithm = malformed("the key has no cryptographic algorithm; specify one")

func (s *Service) checkRegisteredSymmetric(o *newObject) error {
	if o.Algorithm == 0 {
		return errNoAlgorithm
	}
	o.Length = cmp.Or(o.Length, uint32(8*o.material.Len())) // #nosec G115 -- at most MaxSecretBytes
	size, err := symmetricBytes(o.Algorithm, o.Length)
	if err == nil && size != o.material.Len() {
		err = malformed(fmt.Sprintf("a key with a length of %d bits must have %d bytes of material, not %d",
			o.Length, size, o.material.Len()))
	}
	if err != nil && o.Format == formatOpaque { // only the client knows the encoding (KMIP 1.4 section 2.1.3)
		what := "opaque material that is not a valid " + algorithmName(&o.ObjectMaterial) + " key"
		err = s.checkFIPS(what, false, algs.Protect)
	}
	if err != nil {
		return err
	}
	return s.checkSymmetric(o)
}

// checkRegisteredAsymmetric verifies RSA and elliptic curve keys in the DER formats. Other keys are stored as they are,
// but count as approved only if their material is what they claim to be.
func (s *Service) checkRegisteredAsymmetric(o *newObject) error {
	wantRSA := o.Algorithm == entity.ObjectRSA
	switch {
	case o.Algorithm == 0:
		return errNoAlgorithm
	case (wantRSA || isEC(o.Algorithm)) && o.Format >= formatPKCS1 && o.Format <= formatECPrivateKey:
		length, isRSA := measureKey(ParseKey(o.Type, o.material.Reveal()))
		if length == 0 && o.Length != 0 && isForeignKey(o.material.Reveal()) {
			return s.checkFIPS("a key that is encrypted or has unknown parameters", false, algs.Protect)
		}
		if length == 0 || length > maxRSABits || isRSA != wantRSA {
			return malformed("the material is not a valid " + o.Algorithm.String() + " " + o.Type.String() +
				"; send its DER encoding and its cryptographic length")
		}
		if o.Length = cmp.Or(o.Length, uint32(length)); int(o.Length) != length { // #nosec G115 -- at most maxRSABits
			return malformed(fmt.Sprintf("the key has %d bits, but its cryptographic length is %d; correct the length", length, o.Length))
		}
	case (wantRSA || isEC(o.Algorithm)) && !matchesDeclaration(o):
		return s.checkFIPS("material that is not a valid "+algorithmName(&o.ObjectMaterial)+" key", false, algs.Protect)
	}

	if !wantRSA && !isEC(o.Algorithm) {
		return s.checkFIPS(algorithmName(&o.ObjectMaterial), false, algs.Protect)
	}

	// A bare scalar or point does not parse, but matchesDeclaration knows only approved curves.
	weakness := strength.Key(ParseKey(o.Type, o.material.Reveal()))
	return s.checkFIPS(cmp.Or(weakness, algorithmName(&o.ObjectMaterial)), weakness == "", algs.Protect)
}

// matchesDeclaration reports whether material in the Raw or Opaque format is an RSA or elliptic curve key of the declared
// algorithm and length. It may be DER, or a bare scalar or uncompressed point (SEC 1 section 2.3).
func matchesDeclaration(o *newObject) bool {
	material := o.material.Reveal()
	if length, isRSA := measureKey(ParseKey(o.Type, material)); length != 0 {
		return length == int(o.Length) && isRSA == (o.Algorithm == entity.ObjectRSA)
	}
	curve := curves[o.Length]
	if o.Length == strength.MinCurveBits {
		curve = elliptic.P224()
	}
	if curve == nil || !isEC(o.Algorithm) {
		return false
	}
	if o.Type == entity.ObjectPrivateKey {
		_, err := ecdsa.ParseRawPrivateKey(curve, material)
		return err == nil
	}
	_, err := ecdsa.ParseUncompressedPublicKey(curve, material)
	return err == nil
}

// isForeignKey reports whether der is well-formed, but not a key that the node can parse. Examples are an encrypted
// PKCS #8 key and a key on the curve secp256k1.
func isForeignKey(der []byte) bool {
	var fields []asn1.RawValue
	rest, err := asn1.Unmarshal(der, &fields)
	return err == nil && len(rest) == 0 && len(fields) > 1 &&
		ParseKey(entity.ObjectPublicKey, der) == nil && ParseKey(entity.ObjectPrivateKey, der) == nil
}
