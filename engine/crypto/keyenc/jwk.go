package keyenc

import (
	"crypto/x509"
	"encoding/base64"
	"math/big"
	"unicode/utf8"

	"encoding/json/v2"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
)

const maxKid = 1024

// jwkMembers holds the members of a public JWK in output order. The required members are in lexicographic order, as a
// thumbprint needs (RFC 7638 section 3.2).
type jwkMembers struct {
	Alg string `json:"alg,omitzero"`
	Crv string `json:"crv,omitzero"`
	E   string `json:"e,omitzero"`
	Kty string `json:"kty"`
	N   string `json:"n,omitzero"`
	Pub string `json:"pub,omitzero"`
	X   string `json:"x,omitzero"`
	Y   string `json:"y,omitzero"`
	Kid string `json:"kid,omitzero"`
	Use string `json:"use,omitzero"`
}

// JWK encodes a canonical public key as a JSON Web Key (RFC 7517 section 4). The result has a "use" member, and a "kid"
// member unless kid is empty. A kid must be valid UTF-8 and at most 1024 bytes. JWK returns fault.Malformed if the key
// or kid is invalid, or if the algorithm has no JWK form.
func JWK(name algs.Name, kid string, public []byte) ([]byte, error) {
	const op = "keyenc.JWK"
	m, err := requiredMembers(op, name, public)
	if err != nil {
		return nil, err
	}
	if len(kid) > maxKid || !utf8.ValidString(kid) {
		return nil, malformed(op, "kid", "must be valid UTF-8 and at most 1024 bytes")
	}
	m.Kid, m.Use = kid, "enc"
	if _, signs := algs.Of(name, algs.ClassSignature); signs {
		m.Use = "sig"
	}
	return encode(op, m)
}

func encode(op string, m jwkMembers) ([]byte, error) {
	text, err := json.Marshal(m)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, "", err)
	}
	return text, nil
}

// requiredMembers returns the JWK members that define the key and its thumbprint.
func requiredMembers(op string, name algs.Name, public []byte) (jwkMembers, error) {
	k, err := find(op, name)
	if err != nil {
		return jwkMembers{}, err
	}
	switch {
	case k.family == familyRawOnly:
		return jwkMembers{}, malformed(op, "format", "is not supported for this algorithm; its public keys are "+
			"available only in raw form")
	case k.family == familyHashBased || k.family == familyLattice && k.alg == "":
		return jwkMembers{}, malformed(op, "format", "must be raw or PEM, because this algorithm has no JWK encoding")
	}
	if err := k.check(name, public); err != nil {
		return jwkMembers{}, malformed(op, "public_key", err.Error())
	}
	text := base64.RawURLEncoding.EncodeToString
	switch k.family {
	case familyOctet:
		return jwkMembers{Kty: "OKP", Crv: k.crv, X: text(public)}, nil
	case familyEC:
		half := 1 + (len(public)-1)/2
		return jwkMembers{Kty: "EC", Crv: k.crv, X: text(public[1:half]), Y: text(public[half:])}, nil
	case familyRSA:
		key, err := x509.ParsePKCS1PublicKey(public)
		if err != nil {
			return jwkMembers{}, fault.Wrap(fault.Internal, op, "", err)
		}
		return jwkMembers{Kty: "RSA", N: text(key.N.Bytes()), E: text(big.NewInt(int64(key.E)).Bytes())}, nil
	default:
		return jwkMembers{Kty: "AKP", Alg: k.alg, Pub: text(public)}, nil
	}
}
