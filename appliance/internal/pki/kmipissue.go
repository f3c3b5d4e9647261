package pki

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net"
	"reflect"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/clock"
	"cryptoserve/engine/sys/certfile"
)

const (
	kmipLifetime      = 5 * 365 * 24 * time.Hour
	kmipRenewal       = 30 * 24 * time.Hour // before expiry
	kmipRenewalNotice = 30 * 24 * time.Hour // before renewal
	kmipRSABits       = 2048                // the size that old firmware supports
)

// KMIPEndpoint describes how clients reach the KMIP port.
type KMIPEndpoint struct {
	Names   []string // DNS names and IP addresses
	Service string   // the one of Names that all nodes share, or ""
	Bound   string   // the host part of the listen address
	Port    string
}

func (e *KMIPEndpoint) equal(other *KMIPEndpoint) bool { return reflect.DeepEqual(e, other) }

// hostName returns the name that best identifies this host to a remote client, or "" if none fits in a common name.
func (e *KMIPEndpoint) hostName() string {
	rank := func(name string) int {
		switch ip := net.ParseIP(name); {
		case name == "localhost" || ip.IsLoopback():
			return 3
		case name == e.Service && name != e.Names[0]:
			return 2
		case ip != nil:
			return 1
		}
		return 0
	}
	names := slices.DeleteFunc(slices.Clone(e.Names), func(name string) bool {
		return len(name) > certfile.MaxCommonName || strings.HasPrefix(name, "*")
	})
	if len(names) == 0 {
		return ""
	}
	return slices.MinFunc(names, func(a, b string) int { return rank(a) - rank(b) })
}

// crlURLs returns the CRL distribution points. The most direct one comes first, because OpenSSL tries no other.
func (e *KMIPEndpoint) crlURLs(ca *x509.Certificate) (urls []string) {
	for _, name := range []string{e.Bound, cmp.Or(e.hostName(), e.Names[0]), e.Service} {
		url := "http://" + net.JoinHostPort(name, e.Port) + crlPath(ca)
		if slices.Contains(e.Names, name) && !strings.HasPrefix(name, "*") && !slices.Contains(urls, url) {
			urls = append(urls, url)
		}
	}
	return urls
}

func (e *KMIPEndpoint) describedBy(leaf, ca *x509.Certificate) bool {
	dns, addresses := splitNames(e.Names)
	return slices.Equal(leaf.DNSNames, dns) && slices.EqualFunc(leaf.IPAddresses, addresses, net.IP.Equal) &&
		slices.Equal(leaf.CRLDistributionPoints, e.crlURLs(ca))
}

// Indexes of a kmipPair.
const (
	kmipECDSA = iota
	kmipRSA   // for clients without an ECDSA cipher suite, such as many storage arrays
	kmipKeyTypes
)

// kmipPair holds a certificate for each key type. They are issued together and never modified.
type kmipPair [kmipKeyTypes]tls.Certificate

func (p *kmipPair) leaf() *x509.Certificate { return p[kmipECDSA].Leaf }
func (p *kmipPair) renewAt() time.Time      { return p.leaf().NotAfter.Add(-kmipRenewal) }

// due reports whether the certificates are from another CA or expire soon.
func (p *kmipPair) due(ca *x509.Certificate, now clock.Reading) bool {
	return !bytes.Equal(p.leaf().AuthorityKeyId, ca.SubjectKeyId) || now.Earliest().After(p.renewAt())
}

// notYetValid reports whether the certificates were issued while the clock was ahead.
func (p *kmipPair) notYetValid(now clock.Reading) bool {
	return now.Postdated(p.leaf().NotBefore.Add(caBackdate))
}

// kmipValidity returns a validity period that still applies after a wrong clock is corrected.
func kmipValidity(ca *x509.Certificate, now clock.Reading, lifetime time.Duration) (notBefore, notAfter time.Time) {
	issued := now.Timestamp()
	notBefore = now.Earliest().Add(-caBackdate)
	if notBefore.Before(ca.NotBefore) && ca.NotBefore.Before(issued) { // the reference time may be clock.Unknown
		notBefore = ca.NotBefore
	}
	return notBefore, issued.Add(lifetime)
}

func (p *kmipPair) withChain(ca *x509.Certificate) *kmipPair {
	next := *p
	for i := range next {
		next[i].Certificate = [][]byte{next[i].Leaf.Raw, ca.Raw}
	}
	return &next
}

// issueKMIPPair issues a node's pair with the given number. It keeps the keys of previous, unless that is nil.
func issueKMIPPair(
	ca *issuer, e *KMIPEndpoint, nodeID string, number int, previous *kmipPair, now clock.Reading, lifetime time.Duration,
) (*kmipPair, error) {
	if now.Wall.Before(ca.certificate.NotBefore) || now.Wall.After(ca.certificate.NotAfter) {
		return nil, errors.New("the CA certificate is not valid now; check the node's clock")
	}

	notBefore, notAfter := kmipValidity(ca.certificate, now, lifetime)
	var pair kmipPair
	for keyType := range pair {
		key, err := previous.keyOrNew(keyType)
		if err != nil {
			return nil, err
		}
		t := &x509.Certificate{
			SerialNumber:          kmipSerial(nodeID, number*kmipKeyTypes+keyType),
			Subject:               pkix.Name{Organization: []string{"CryptoServe"}, CommonName: cmp.Or(e.hostName(), nodeID)},
			NotBefore:             notBefore,
			NotAfter:              notAfter,
			KeyUsage:              x509.KeyUsageDigitalSignature,
			ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
			BasicConstraintsValid: true,
			CRLDistributionPoints: e.crlURLs(ca.certificate),
		}
		if keyType == kmipRSA { // always set, so that enabling RSA key exchange does not change the certificate
			t.KeyUsage |= x509.KeyUsageKeyEncipherment
		}
		t.DNSNames, t.IPAddresses = splitNames(e.Names)
		der, err := x509.CreateCertificate(rand.Reader, t, ca.certificate, key.Public(), ca.signer)
		if err != nil {
			return nil, err
		}
		pair[keyType].PrivateKey = key
		if pair[keyType].Leaf, err = x509.ParseCertificate(der); err != nil {
			return nil, err
		}
	}
	return pair.withChain(ca.certificate), nil
}

// generateRSAKey is replaced in tests.
var generateRSAKey = func() (crypto.Signer, error) { return rsa.GenerateKey(rand.Reader, kmipRSABits) }

func (p *kmipPair) keyOrNew(keyType int) (crypto.Signer, error) {
	switch {
	case p != nil:
		return p[keyType].PrivateKey.(crypto.Signer), nil
	case keyType == kmipRSA:
		return generateRSAKey()
	}
	return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
}
