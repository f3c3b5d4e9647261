//go:build e2e

package browsertest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"time"
)

// corporateCA is a root CA that issues server certificates.
type corporateCA struct {
	*site

	key  *ecdsa.PrivateKey
	root *x509.Certificate
	pem  []byte
}

func newCorporateCA(s *site) *corporateCA {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.must(err)
	ca := &corporateCA{site: s, key: key, root: &x509.Certificate{
		Subject: pkix.Name{CommonName: "Company Root"}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign,
	}}
	ca.pem = ca.sign(ca.root, key.Public())
	return ca
}

func (ca *corporateCA) sign(c *x509.Certificate, key any) []byte {
	c.NotBefore, c.NotAfter = time.Now().Add(-time.Hour), time.Now().AddDate(0, 6, 0)
	der, err := x509.CreateCertificate(rand.Reader, c, ca.root, key, ca.key)
	ca.must(err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func (ca *corporateCA) issue(request string) string {
	block, _ := pem.Decode([]byte(request))
	if block == nil {
		ca.t.Fatalf("not a certificate request: %s", request)
	}
	r, err := x509.ParseCertificateRequest(block.Bytes)
	ca.must(err)
	return string(ca.sign(&x509.Certificate{
		Subject: r.Subject, DNSNames: r.DNSNames, IPAddresses: r.IPAddresses, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}, r.PublicKey))
}

// serves reports whether a host presents a certificate from the given CA.
func (h *host) serves(ca []byte) bool {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	conn, err := tls.Dial("tcp", h.api, &tls.Config{RootCAs: roots, ServerName: "localhost"})
	return err == nil && conn.Close() == nil
}

// replaceCertificate installs a corporate certificate on another node than the one that serves the page, and undoes it.
func (a *administration) replaceCertificate() {
	b, h, clusterCA := a.owner, a.hosts[1], a.read(a.hosts[0].file("ca.pem"))
	b.openProcedure("Corporate certificate")
	b.chooseInRow(h.name, "Create request")
	b.choose("Create request")
	a.inspect(b, "certificate-request")
	chain := a.ca.issue(b.codeBlock("Certificate signing request"))
	b.choose("Continue")
	b.chooseInRow(h.name, "Install certificate")
	b.fillIn("chain", "nonsense")
	b.fillIn("root", string(a.ca.pem))
	b.choose("Check or install")
	a.requireMarked(b, "chain=nonsense")
	b.fillIn("chain", chain)
	b.choose("Check or install")
	b.requireText("Clients must trust CN=Company Root")
	a.inspect(b, "certificate-check")
	b.check("install", "yes")
	b.choose("Check or install")
	a.approveCertificate(h, clusterCA, a.ca.pem)

	b.open("/console/certificates")
	b.chooseInRow(h.name, "Undo")
	a.inspect(b, "certificate-undo")
	b.choose("Replace certificate")
	a.approveCertificate(h, a.ca.pem, clusterCA)
}

func (a *administration) approveCertificate(h *host, before, after []byte) {
	a.owner.requireText("The certificate has not changed yet.")
	b := a.bob
	b.open("/console/certificates")
	a.inspect(b, "certificates")
	b.chooseInRow(h.name, "Approve")
	a.inspect(b, "certificate-approve")
	if !h.serves(before) {
		a.t.Error("the certificate changed without a second operator")
	}
	b.submit("Approve")
	b.requireText("The certificate was installed.")
	until(a.t, "the new certificate", func() bool { return h.serves(after) })
}
