package certfile

import (
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// MaxBundle is the number of certificates that can be stored with a key in one request.
const MaxBundle = 8

// Bundle selects the certificates to store with a key: the leaf, its path, and the valid issuers on other paths, such as
// cross-signed ones. skipped names each of the others, with the reason.
func Bundle(certificates []*x509.Certificate, now time.Time) (kept []*x509.Certificate, skipped []string, _ error) {
	chain, err := build(certificates, nil, now, signed)
	if err != nil {
		return nil, nil, err
	}

	kept = chain.Path
	alternatives := chain.alternatives(now, signed)
	for _, c := range alternatives {
		if len(kept) < MaxBundle {
			kept = append(kept, c)
		} else {
			skipped = append(skipped, fmt.Sprintf("%s, which exceeds the limit of %d certificates", Describe(c), MaxBundle))
		}
	}

	for _, c := range chain.Unused {
		if !slices.Contains(alternatives, c) {
			skipped = append(skipped, DescribeUnused(c, kept, now))
		}
	}
	return kept, skipped, nil
}

// DescribeUnused names a certificate, and the reason why it is not among the used ones.
func DescribeUnused(c *x509.Certificate, used []*x509.Certificate, now time.Time) string {
	named := filter(used, func(child *x509.Certificate) bool { return sameName(c.RawSubject, child.RawIssuer) })
	children := filter(named, func(child *x509.Certificate) bool { return signed(c, child) })

	var reason string
	switch {
	case len(named) == 0:
		reason = "is not part of the chain: no certificate in the chain names it as its issuer"
	case len(children) == 0:
		reason = "has the issuer's name, but not the key that signed " + Describe(named[0])
	case now.After(c.NotAfter):
		reason = "expired at " + c.NotAfter.UTC().Format(time.RFC3339)
	case now.Before(c.NotBefore):
		reason = "is not valid until " + c.NotBefore.UTC().Format(time.RFC3339)
	default:
		reason = "issued " + Describe(children[0]) + " with an algorithm or name encoding that Go clients cannot verify"
	}
	return Describe(c) + ", which " + reason
}
