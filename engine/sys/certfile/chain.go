package certfile

import (
	"bytes"
	"crypto"
	"crypto/fips140"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"cryptoserve/engine/crypto/strength"
)

// Reasons why a peer would reject a chain. Test for them with errors.Is.
var (
	ErrKeyMismatch   = errors.New("no certificate in the file matches the private key")
	ErrValidity      = errors.New("is outside its validity period")
	ErrUsage         = errors.New("has the wrong usage")
	ErrWeak          = errors.New("is too weak")
	ErrMissingIssuer = errors.New("the chain is incomplete")
	ErrPath          = errors.New("peers would reject the chain")
)

const minRSABits = strength.MinRSABits

// Chain is a certification path.
type Chain struct {
	// Path starts with the leaf certificate, and each further certificate is the issuer of the one before it.
	Path []*x509.Certificate
	// Unused holds the certificates that are not on the path.
	Unused []*x509.Certificate
}

// Build orders certificates into the path of the leaf for key. If key is nil, the leaf is the only certificate that
// issued none of the others. Where there are several versions of a certificate, Build prefers one that is valid at now.
func Build(certificates []*x509.Certificate, key crypto.PublicKey, now time.Time) (Chain, error) {
	return build(certificates, key, now, issued)
}

// linkTest reports whether parent is an issuer of child.
type linkTest func(parent, child *x509.Certificate) bool

func build(certificates []*x509.Certificate, key crypto.PublicKey, now time.Time, linked linkTest) (Chain, error) {
	leaves, err := findLeaves(certificates, key, linked)
	if err != nil {
		return Chain{}, err
	}
	c := Chain{Unused: slices.Clone(certificates)}
	for next := preferred(leaves, now); next != nil; {
		child := next
		c.Path, c.Unused = append(c.Path, child), slices.DeleteFunc(c.Unused, child.Equal)
		if linked(child, child) {
			break
		}
		next = preferred(filter(c.Unused, func(parent *x509.Certificate) bool { return linked(parent, child) }), now)
	}
	return c, nil
}

func findLeaves(certificates []*x509.Certificate, key crypto.PublicKey, linked linkTest) ([]*x509.Certificate, error) {
	if key != nil {
		leaves := filter(certificates, func(c *x509.Certificate) bool {
			public, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
			return ok && public.Equal(key)
		})
		if len(leaves) == 0 {
			return nil, ErrKeyMismatch
		}
		return leaves, nil
	}
	leaves := filter(certificates, func(c *x509.Certificate) bool {
		return !slices.ContainsFunc(certificates, func(other *x509.Certificate) bool {
			return other != c && linked(c, other)
		})
	})
	if len(leaves) > 1 {
		leaves = filter(leaves, func(c *x509.Certificate) bool { return !c.IsCA })
	}
	if len(leaves) != 1 {
		return nil, errors.New("the certificates do not form a single chain; keep one certificate and its issuers")
	}
	return leaves, nil
}

func filter(list []*x509.Certificate, keep func(*x509.Certificate) bool) []*x509.Certificate {
	return slices.DeleteFunc(slices.Clone(list), func(c *x509.Certificate) bool { return !keep(c) })
}

// preferred returns the valid candidate that expires last, or else the first one. It returns nil if there are none.
func preferred(candidates []*x509.Certificate, now time.Time) *x509.Certificate {
	if valid := filter(candidates, func(c *x509.Certificate) bool { return CheckValidity(c, now) == nil }); len(valid) > 0 {
		return slices.MaxFunc(valid, byExpiry)
	}
	if len(candidates) == 0 {
		return nil
	}
	return candidates[0]
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// issued reports whether parent signed child in a way that Go clients accept. Verify checks whether it was allowed to.
func issued(parent, child *x509.Certificate) bool {
	if !bytes.Equal(parent.RawSubject, child.RawIssuer) {
		return false
	}
	var err error
	fips140.WithoutEnforcement(func() { // this only orders the chain; under fips140=only, Go would panic on SHA-1
		err = parent.CheckSignature(child.SignatureAlgorithm, child.RawTBSCertificate, child.Signature)
	})
	_, insecure := errors.AsType[x509.InsecureAlgorithmError](err)
	return err == nil || insecure
}

// Leaf returns the first certificate of the path.
func (c Chain) Leaf() *x509.Certificate { return c.Path[0] }

// Top returns the last certificate of the path.
func (c Chain) Top() *x509.Certificate { return c.Path[len(c.Path)-1] }

// HasRoot reports whether the path ends with a self-signed certificate.
func (c Chain) HasRoot() bool { return issued(c.Top(), c.Top()) }

// FirstToExpire returns the certificate that limits the lifetime of the path.
func (c Chain) FirstToExpire() *x509.Certificate { return slices.MinFunc(c.Path, byExpiry) }

// Alternatives returns the unused certificates that are valid at now and continue the path toward another root, such as
// a cross-signed version of its root. A peer that trusts only that other root needs them.
func (c Chain) Alternatives(now time.Time) []*x509.Certificate {
	return c.alternatives(now, issued)
}

func (c Chain) alternatives(now time.Time, linked linkTest) []*x509.Certificate {
	reached := slices.Clone(c.Path)
	for i := 0; i < len(reached); i++ {
		for _, parent := range c.Unused {
			if !slices.ContainsFunc(reached, parent.Equal) && CheckValidity(parent, now) == nil && linked(parent, reached[i]) {
				reached = append(reached, parent)
			}
		}
	}
	return reached[len(c.Path):]
}

// TLS returns the chain for a handshake. Unused certificates follow the path unless they have expired, because a peer
// may need a cross-signed certificate to reach the root that it trusts.
func (c Chain) TLS(key crypto.PrivateKey, now time.Time) *tls.Certificate {
	t := &tls.Certificate{PrivateKey: key, Leaf: c.Leaf()}
	unexpired := filter(c.Unused, func(c *x509.Certificate) bool { return !now.After(c.NotAfter) })
	for _, certificate := range slices.Concat(c.Path, unexpired) {
		t.Certificate = append(t.Certificate, certificate.Raw)
	}
	return t
}

// Verify returns the reason why a peer would reject the chain for the given usage. roots holds the CAs that peers
// trust. If it is nil, they are unknown, and peers are assumed to trust the top of the path or its issuer.
func (c Chain) Verify(usage x509.ExtKeyUsage, roots *x509.CertPool, now time.Time) error {
	if err := CheckLeaf(c.Leaf(), usage, now); err != nil {
		return err
	}
	if use := c.Leaf().KeyUsage; use != 0 && use&x509.KeyUsageDigitalSignature == 0 {
		return fmt.Errorf("%s %w; reissue it with the key usage digitalSignature", Describe(c.Leaf()), ErrUsage)
	}
	options := x509.VerifyOptions{
		Roots: roots, Intermediates: Pool(slices.Concat(c.Path[1:], c.Unused)), CurrentTime: now,
		KeyUsages: []x509.ExtKeyUsage{usage},
	}
	for _, certificate := range c.Path {
		if err := c.checkLink(certificate, now); err != nil {
			return err
		}
	}
	if roots == nil {
		if err := c.checkComplete(); err != nil {
			if _, notPublic := c.Leaf().Verify(options); notPublic != nil { // the system roots may complete it
				return c.explainGap(err)
			}
		}
		options.Roots = Pool([]*x509.Certificate{c.Top()})
	}
	_, err := c.Leaf().Verify(options)
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown && roots != nil {
		return c.explainGap(fmt.Errorf("%w: it does not lead to a trusted CA; add the certificate of %q to the chain "+
			"or to the CA file", ErrMissingIssuer, Name(c.Top().RawIssuer)))
	}
	if err != nil {
		return fmt.Errorf("%w: %w; ask the CA for a certificate that its constraints allow", ErrPath, err)
	}
	return nil
}

// explainGap replaces the error for a missing issuer if adding the issuer would not help.
func (c Chain) explainGap(missing error) error {
	top := c.Top()
	if top.SignatureAlgorithm != x509.UnknownSignatureAlgorithm || signed(top, top) {
		return missing
	}
	return fmt.Errorf("%w: Go clients do not support the signature algorithm of %s; reissue it with RSA or ECDSA and "+
		"SHA-256, SHA-384 or SHA-512, and for PSS with a salt as long as the digest", ErrPath, Describe(top))
}

// checkLink checks one certificate of the path, with more specific errors than x509.Certificate.Verify returns.
func (c Chain) checkLink(link *x509.Certificate, now time.Time) error {
	if err := errors.Join(CheckValidity(link, now), checkKeySize(link)); err != nil {
		return err
	}
	root := link == c.Top() && c.HasRoot() // peers ignore a root's signature, and a version 1 root has no extensions
	weak := []x509.SignatureAlgorithm{x509.MD5WithRSA, x509.SHA1WithRSA, x509.ECDSAWithSHA1}
	switch {
	case !root && slices.Contains(weak, link.SignatureAlgorithm):
		return fmt.Errorf("%s %w: it is signed with %s; reissue it with SHA-256", Describe(link), ErrWeak,
			link.SignatureAlgorithm)
	case link == c.Leaf(), root && link.Version < 3:
	case !link.IsCA, link.KeyUsage != 0 && link.KeyUsage&x509.KeyUsageCertSign == 0:
		return fmt.Errorf("%s %w: an issuer needs the basic constraint CA:TRUE and the key usage keyCertSign",
			Describe(link), ErrUsage)
	}
	return nil
}

// checkComplete detects a gap in a path whose root is unknown. A path may omit its root, so the only signs of a gap are
// a root that the path does not reach, and other certificates that do not include the leaf's issuer.
func (c Chain) checkComplete() error {
	for _, other := range c.Unused {
		sameSubject := func(link *x509.Certificate) bool { return bytes.Equal(link.RawSubject, other.RawSubject) }
		if !c.HasRoot() && !slices.ContainsFunc(c.Path, sameSubject) && (len(c.Path) == 1 || issued(other, other)) {
			return fmt.Errorf("%w: %s was not signed by %s or any other certificate in the file; add the certificate "+
				"of its issuer, %q", ErrMissingIssuer, Describe(c.Top()), Describe(other), Name(c.Top().RawIssuer))
		}
	}
	return nil
}

// CheckLeaf checks the validity period, key size and extended key usage of a leaf certificate. usage is
// x509.ExtKeyUsageServerAuth or x509.ExtKeyUsageClientAuth.
func CheckLeaf(c *x509.Certificate, usage x509.ExtKeyUsage, now time.Time) error {
	if err := errors.Join(CheckValidity(c, now), checkKeySize(c)); err != nil {
		return err
	}
	server, name := usage == x509.ExtKeyUsageServerAuth, "clientAuth"
	if server {
		name = "serverAuth"
	}
	switch {
	case server && c.IsCA:
		return fmt.Errorf("%s %w: it is a CA certificate, not a server certificate", Describe(c), ErrUsage)
	case !AllowsUsage(c, usage):
		return fmt.Errorf("%s %w; reissue it with the extended key usage %s", Describe(c), ErrUsage, name)
	case server && len(c.DNSNames)+len(c.IPAddresses) == 0:
		return fmt.Errorf("%s %w: it has no subject alternative names; reissue it with the names in the signing "+
			"request", Describe(c), ErrUsage)
	}
	return nil
}

// AllowsUsage reports whether the extended key usage of c is absent or permits usage (RFC 5280 section 4.2.1.12).
func AllowsUsage(c *x509.Certificate, usage x509.ExtKeyUsage) bool {
	return len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 || slices.Contains(c.ExtKeyUsage, usage) ||
		slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// CheckValidity returns an error if c has expired or is not valid yet.
func CheckValidity(c *x509.Certificate, now time.Time) error {
	problem, limit := "expired at", c.NotAfter
	if now.Before(c.NotBefore) {
		problem, limit = "is not valid until", c.NotBefore
	} else if !now.After(c.NotAfter) {
		return nil
	}
	return fmt.Errorf("%s %w: it %s %s, and this host's clock reads %s; get a current certificate from the CA",
		Describe(c), ErrValidity, problem, limit.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
}

func checkKeySize(c *x509.Certificate) error {
	if key, ok := c.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() < minRSABits {
		return fmt.Errorf("%s %w: its RSA key has %d bits, and peers require at least %d", Describe(c), ErrWeak,
			key.N.BitLen(), minRSABits)
	}
	return nil
}

// Pool returns a pool of the given certificates.
func Pool(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool
}
