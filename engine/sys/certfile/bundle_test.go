package certfile

import (
	"crypto/x509"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestBundleAcceptsOtherAlgorithms reads certificates from OpenSSL. Each CA is followed by its leaves, which are named
// after their signature algorithms. All CAs have the same name, and only the Ed448 CA's leaf has a key identifier.
func TestBundleAcceptsOtherAlgorithms(t *testing.T) {
	all := must(Certificates(must(os.ReadFile("testdata/algorithms.pem")), nil))
	impostor := issue("ca", nil, nil).certificate

	var ca *certificate
	for _, c := range all {
		if c.IsCA {
			ca = c
			continue
		}

		kept, skipped, err := Bundle(list{impostor, ca, c}, c.NotBefore)
		if !slices.Equal(kept, list{c, ca}) || len(skipped) != 1 {
			t.Errorf("%s: kept %d certificates, want the leaf and its CA; skipped %q, %v", c.Subject, len(kept), skipped, err)
		}
		for issuer, want := range map[*certificate]bool{ca: true, impostor: false} {
			if _, err := ParseOutlines(EncodePEM(c, issuer), MaxBundle, 1<<14); (err == nil) != want {
				t.Errorf("%s: got %v, want success only with the real issuer", c.Subject, err)
			}
		}

		for _, roots := range []*x509.CertPool{nil, Pool(list{ca})} {
			err := must(Build(list{c, ca}, c.PublicKey, c.NotBefore)).Verify(x509.ExtKeyUsageClientAuth, roots, c.NotBefore)
			if !errors.Is(err, ErrPath) {
				t.Errorf("%s for TLS: got %v, want the algorithm as the reason", c.Subject, err)
			}
		}
	}
}

func TestBundleKeepsCrossSignedIssuers(t *testing.T) {
	root, other := issue("root", nil, nil), issue("other", nil, nil)
	issuing := issue("issuing", root, nil)
	leaf, cross := issue("leaf", issuing, nil), reissue(issuing.key, "issuing", other, nil)
	want := list{leaf.certificate, issuing.certificate, root.certificate, cross.certificate, other.certificate}
	if _, err := ParseOutlines(EncodePEM(want...), MaxBundle, 1<<14); err != nil {
		t.Errorf("a node would reject the bundle: %v", err)
	}

	future := func(c *certificate) { c.NotBefore = now.Add(time.Hour) }
	for reason, extra := range map[string]*pair{
		"expired at":              reissue(issuing.key, "issuing", root, expired),
		"not valid until":         reissue(issuing.key, "issuing", root, future),
		"not the key that signed": issue("issuing", root, nil),
		"not part of the chain":   issue("unrelated", nil, nil),
	} {
		kept, skipped, err := Bundle(append(list{extra.certificate}, want...), now)
		if !slices.Equal(kept, want) || !strings.Contains(strings.Join(skipped, ""), reason) {
			t.Errorf("kept %d certificates and skipped %q, %v; want %d and %q", len(kept), skipped, err, len(want), reason)
		}
	}

	for len(want) <= MaxBundle {
		want = append(want, reissue(issuing.key, "issuing", root, nil).certificate)
	}
	if kept, skipped, err := Bundle(want, now); len(kept) != MaxBundle || len(skipped) != 1 {
		t.Errorf("kept %d certificates and skipped %q, %v; want %d and one", len(kept), skipped, err, MaxBundle)
	}
}
