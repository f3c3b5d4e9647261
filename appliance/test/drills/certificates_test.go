package drills

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// certificates recovers a site whose trusted CA certificate expired while it was shut down.
func certificates(s *site) *outcome {
	trusted := filepath.Join(s.hosts[0].dir, "ca.pem")
	for _, m := range s.hosts {
		s.stop(m)
	}
	s.expireCA(trusted)
	o := &outcome{began: time.Now()}
	for _, m := range s.hosts[1:] {
		s.launch(m, "serve", "--config", m.config())
	}
	s.target = s.hosts[1]
	s.until(func() bool {
		return s.tryRun("cryptoserve status") != nil && strings.Contains(s.output, "cryptoserved cluster ca")
	})
	o.symptom = regexp.MustCompile("certificate has expired or is not yet valid").FindString(s.output)
	s.placeholders["CA"] = trusted
	s.followRunbook("expired-certificate", s.hosts[0])
	s.awaitHealthy()
	o.recoveryTime = time.Since(o.began)
	return o
}

// expireCA gives the stopped nodes and their clients a cluster CA certificate that expired an hour ago.
func (s *site) expireCA(trusted string) {
	s.t.Helper()
	var ended []byte
	for _, m := range s.hosts {
		raw, err := os.ReadFile(filepath.Join(m.dir, "node.json"))
		s.must(err)
		var node struct {
			Certificate []byte `json:"ca_certificate"`
			Key         []byte `json:"ca_key"`
		}
		s.must(json.Unmarshal(raw, &node))
		if ended == nil {
			ended = s.expiredCertificate(m, node.Certificate, node.Key)
		}
		before, err := json.Marshal(node.Certificate)
		s.must(err)
		after, err := json.Marshal(ended)
		s.must(err)
		s.write(m, "node.json", string(bytes.Replace(raw, before, after, 1)))
	}
	s.must(os.WriteFile(trusted, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ended}), 0o600))
}

// expiredCertificate uses a host's HSM to sign a CA certificate backdated by ten years.
func (s *site) expiredCertificate(m *host, certificate, wrapped []byte) []byte {
	s.t.Helper()
	store, err := softhsm.Open(filepath.Join(m.dir, "token"))
	s.must(err)
	library, err := softhsm.Library()
	s.must(err)
	pin, err := os.ReadFile(filepath.Join(m.dir, "token.pin"))
	s.must(err)
	token, err := hsm.Open(s.t.Context(), hsm.Config{
		Module: library, Env: store.Env(), TokenLabel: "cryptoserve", PIN: sensitive.New(bytes.TrimSpace(pin)),
	})
	s.must(err)
	defer func() { s.must(token.Close(s.t.Context())) }()
	s.must(token.Load(s.t.Context()))
	ca, err := x509.ParseCertificate(certificate)
	s.must(err)
	ca.NotBefore, ca.NotAfter = time.Now().AddDate(-10, 0, 0), time.Now().Add(-time.Hour)
	public, ok := ca.PublicKey.(*ecdsa.PublicKey)
	if !ok {
		s.t.Fatalf("the CA has a %T", ca.PublicKey)
	}
	der, err := x509.CreateCertificate(rand.Reader, ca, ca, public, token.WrappedSigner(public, wrapped))
	s.must(err)
	return der
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
