package pki

import (
	"cmp"
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/engine/sys/userfile"
)

// Files holds the paths of a certificate from an external CA and of its private key.
type Files struct {
	Certificate string
	// Key is the private key file. If it is empty, the key is the one in the certificate file, or else the node key in
	// the HSM.
	Key string
	// Password is a secret file with the password of PKCS#12 files. It may be empty.
	Password string
	// Request is the node's signing request, from which Check takes the node's public key. It may be missing.
	Request string
	// Optional means that the certificate file may be missing.
	Optional bool
}

// keyPair is a private key with a usable leaf certificate.
type keyPair struct {
	key    crypto.Signer
	chain  certfile.Chain
	defect error // why peers would reject the chain, or nil
}

func (p *keyPair) problem() error {
	if p == nil {
		return nil
	}
	return p.defect
}

// valid reports whether p is not nil, had a valid chain when it was loaded, and has not expired since.
func (p *keyPair) valid() bool {
	return p != nil && p.defect == nil && host.Now().Before(p.chain.FirstToExpire().NotAfter)
}

// Check returns an error if clients would reject the certificate. It does not use the HSM.
func (f Files) Check() error {
	pair, err := f.loadOffline()
	return cmp.Or(err, pair.problem())
}

// Uncovered returns the names that the certificate is not valid for. It returns nil if no certificate can be loaded.
func (f Files) Uncovered(names []string) []string {
	pair, err := f.loadOffline()
	if err != nil || pair == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return pair.chain.Leaf().VerifyHostname(n) == nil })
}

func (f Files) loadOffline() (*keyPair, error) {
	var nodeKey publicKeyOnly
	if request, err := parseRequestFile(f.Request); err == nil {
		nodeKey.key = request.PublicKey
	}
	return f.load(nodeKey, x509.ExtKeyUsageServerAuth)
}

// ClientCertificate loads a client certificate. A server decides for itself what it accepts, so the reason why it
// would probably reject the chain is returned separately, as defect.
func (f Files) ClientCertificate() (certificate *tls.Certificate, defect, err error) {
	pair, err := f.load(nil, x509.ExtKeyUsageClientAuth)
	if err != nil {
		return nil, nil, err
	}
	return pair.chain.TLS(pair.key, host.Now()), pair.defect, nil
}

// checksum returns a hash of the files and their read errors, for detecting changes.
func (f Files) checksum() (sum [sha256.Size]byte) {
	h := sha256.New()
	for _, path := range []string{f.Certificate, f.Key, f.Password} {
		if path != "" {
			data, err := host.ReadFile(path)
			_, _ = fmt.Fprintln(h, sha256.Sum256(data), err, host.CheckSecretFile(path, "") == nil) // cannot fail
			clear(data)
		}
	}
	h.Sum(sum[:0])
	return sum
}

// load reads and validates the key pair. It returns nil if an optional file is missing.
func (f Files) load(nodeKey crypto.Signer, usage x509.ExtKeyUsage) (*keyPair, error) {
	data, err := host.ReadFile(f.Certificate)
	if f.Optional && errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer clear(data)
	password := PasswordFile(f.Password)
	file, damage := certfile.Parse(data, password)
	if len(file.Certificates) == 0 {
		missing := certfile.Explain(certfile.ErrNoCertificate, data, certfile.CertificateContent)
		return nil, wrapPath(f.Certificate, cmp.Or(damage, missing))
	}
	key, now := nodeKey, host.Now()
	if f.Key != "" || file.Key != nil {
		if key, err = ReadKey(cmp.Or(f.Key, f.Certificate), password); err != nil {
			return nil, err
		}
	}
	if key == nil {
		return nil, wrapPath(f.Certificate, certfile.ErrNoKey)
	}
	chain, err := certfile.Build(file.Certificates, key.Public(), now)
	switch {
	case err != nil && f.Key == "" && file.Key == nil:
		err = fmt.Errorf("%w; request a certificate with the output of 'cryptoserved certificate request' on this "+
			"node, or set tls.key_file", err)
	case err == nil && usage == x509.ExtKeyUsageServerAuth:
		err = certfile.CheckLeaf(chain.Leaf(), usage, now)
	}
	if err != nil {
		return nil, wrapPath(f.Certificate, errors.Join(damage, err))
	}
	return &keyPair{key, chain, wrapPath(f.Certificate, cmp.Or(damage, chain.Verify(usage, nil, now)))}, nil
}

func wrapPath(path string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", path, err)
}

// PasswordFile returns a function that reads a PKCS#12 password from a secret file, or nil if path is empty.
func PasswordFile(path string) certfile.Password {
	if path == "" {
		return nil
	}
	return func() (string, error) {
		if err := host.CheckSecretFile(path, "PKCS#12 password"); err != nil {
			return "", err
		}
		password, err := host.ReadText(path, userfile.Password)
		defer clear(password)
		return string(password), wrapPath(path, err)
	}
}

// ReadKey reads a private key from a file that passes host.CheckSecretFile. password may be nil.
func ReadKey(path string, password certfile.Password) (crypto.Signer, error) {
	if err := host.CheckSecretFile(path, "key"); err != nil {
		return nil, err
	}
	data, err := host.ReadFile(path)
	if err != nil {
		return nil, err
	}
	defer clear(data)
	key, err := certfile.Key(data, password)
	return key, wrapPath(path, err)
}
