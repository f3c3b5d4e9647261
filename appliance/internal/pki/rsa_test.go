package pki

import (
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"path/filepath"
	"testing"
	"time"

	"cryptoserve/tools/testenv"
)

func TestKMIPCertificateForRSAClients(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	r, dir := newCertificates(t), t.TempDir()
	files := Files{Certificate: filepath.Join(dir, "api.pem"), Key: filepath.Join(dir, "api.key"), Optional: true}
	r.external = &externalCertificate{nodeKey: r.nodeKey, files: files, log: r.log}
	get := func(hello *tls.ClientHelloInfo) *tls.Certificate {
		t.Helper()
		c, err := r.GetKMIPCertificate(hello)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	// This client connects by IP address and requests OCSP stapling, for which the API prefers the node's certificate.
	array := &tls.ClientHelloInfo{
		SupportedVersions: []uint16{tls.VersionTLS12}, CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384},
		SignatureSchemes: []tls.SignatureScheme{tls.PKCS1WithSHA256, tls.ECDSAWithP256AndSHA256},
		SupportedCurves:  []tls.CurveID{tls.CurveP256}, Extensions: []uint16{statusRequestExtension},
	}
	if get(hello("unlisted.example.org")).Leaf != r.node.Load().Leaf || r.rsa.key != nil {
		t.Error("a client that supports ECDSA did not get the node certificate")
	}
	first := get(array)
	key, ok := first.PrivateKey.(*rsa.PrivateKey)
	if _, err := first.Leaf.Verify(x509.VerifyOptions{Roots: r.roots, DNSName: "192.0.2.7"}); err != nil || !ok {
		t.Fatalf("got a %T: %v", first.PrivateKey, err)
	}
	if get(array) != first {
		t.Error("the certificate is issued for each handshake")
	}

	rename, err := r.prepareNames([]string{"192.0.2.8"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	rename()
	if r.down.Store(true); get(array) != first {
		t.Error("the certificate is not kept during an HSM outage")
	}
	if r.down.Store(false); get(array).Leaf.VerifyHostname("192.0.2.8") != nil {
		t.Error("the certificate does not follow the names")
	}

	writeText(t, files.Certificate, issueExternal(t, key.Public(), time.Hour, nil))
	writeText(t, files.Key, pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
	if r.external.reload(); get(array).Leaf != r.External() {
		t.Errorf("the operator's RSA certificate is not served: %s", &r.lines)
	}
}
