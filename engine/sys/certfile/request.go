package certfile

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
)

// Errors of Request.
var (
	ErrNoRequest = errors.New("the file contains no certificate signing request (PKCS#10) in PEM, DER or base64")

	errRequestWithKey  = errors.New("the file contains a private key, which must stay on the client; supply only the signing request")
	errNotRequest      = errors.New("the file contains a certificate, not a signing request")
	errSeveralRequests = errors.New("the file contains several signing requests; supply only one")
)

// Request returns the only certificate signing request in data, without verifying its signature. Like
// PublicCertificates, it is safe for input from the network and rejects private keys.
func Request(data []byte) (*x509.CertificateRequest, error) {
	p := parser{public: true, wantRequests: true}
	switch err := p.parse(data); {
	case p.Key != nil || p.encryptedKey || errors.Is(err, ErrNotPublic):
		return nil, errRequestWithKey
	case err != nil:
		return nil, err
	case len(p.requests) > 1:
		return nil, errSeveralRequests
	case len(p.requests) == 1:
		return p.requests[0], nil
	case len(p.Certificates) > 0:
		return nil, errNotRequest
	}
	return nil, Explain(ErrNoRequest, data, RequestContent)
}

// parseRequest adds a signing request. If der is a certificate instead, it adds that.
func (p *parser) parseRequest(der []byte) error {
	der = bytes.Clone(der)
	request, err := x509.ParseCertificateRequest(der)
	if err != nil {
		if certificates, err := x509.ParseCertificates(der); err == nil && len(certificates) > 0 {
			p.add(certificates...)
			return nil
		}
		return fmt.Errorf("%w as a signing request; export the request again", ErrMalformed)
	}
	if len(p.requests) == 0 || !bytes.Equal(p.requests[0].Raw, request.Raw) {
		p.requests = append(p.requests, request)
	}
	return nil
}

// EncodeRequest returns a DER signing request in PEM.
func EncodeRequest(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})
}

// KeyType selects the key pair that NewClientKey generates.
type KeyType string

// Key types. Some older clients support only RSA.
const (
	RSA2048 KeyType = "rsa-2048"
	RSA3072 KeyType = "rsa-3072"
	RSA4096 KeyType = "rsa-4096"
	P256    KeyType = "p256"
	P384    KeyType = "p384"
)

// KeyTypes returns the names of all key types, starting with the default.
func KeyTypes() []string {
	return []string{string(RSA2048), string(RSA3072), string(RSA4096), string(P256), string(P384)}
}

func (t KeyType) generate() (crypto.Signer, error) {
	switch t {
	case RSA2048:
		return rsa.GenerateKey(rand.Reader, 2048)
	case RSA3072:
		return rsa.GenerateKey(rand.Reader, 3072)
	case RSA4096:
		return rsa.GenerateKey(rand.Reader, 4096)
	case P256:
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	case P384:
		return ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	}
	return nil, fmt.Errorf("unknown key type %q", t)
}

// NewClientKey generates a private key (unencrypted PKCS#8) and a signing request for it, both in PEM. If commonName is
// empty, the request has no subject.
func NewClientKey(t KeyType, commonName string) (key, request []byte, err error) {
	signer, err := t.generate()
	if err != nil {
		return nil, nil, err
	}
	template := &x509.CertificateRequest{Subject: pkix.Name{CommonName: commonName}}
	if request, err = x509.CreateCertificateRequest(rand.Reader, template, signer); err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(signer)
	if err != nil {
		return nil, nil, err
	}
	defer clear(der)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), EncodeRequest(request), nil
}
