package systemtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/tools/dev/testenv"
)

// testCA is an external CA with a root and an issuing intermediate.
type testCA struct {
	t            *testing.T
	key          *ecdsa.PrivateKey
	root, issuer *x509.Certificate
}

func newTestCA(t *testing.T) *testCA {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	ca := &testCA{t: t, key: key}
	ca.must(err)
	of := func(name string) *x509.Certificate {
		return &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign, NotAfter: time.Now().Add(365 * 24 * time.Hour),
			SubjectKeyId: []byte(name),
		}
	}
	root := of("Company Root")
	ca.root = ca.sign(root, root, &key.PublicKey)
	ca.issuer = ca.sign(of("Company Issuer"), ca.root, &key.PublicKey)
	return ca
}

func (ca *testCA) must(err error) {
	ca.t.Helper()
	if err != nil {
		ca.t.Fatal(err)
	}
}

func (ca *testCA) sign(c, by *x509.Certificate, key any) *x509.Certificate {
	ca.t.Helper()
	c.SerialNumber, c.NotBefore = big.NewInt(time.Now().UnixNano()), time.Now().Add(-time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, c, by, key, ca.key)
	ca.must(err)
	signed, err := x509.ParseCertificate(der)
	ca.must(err)
	return signed
}

// issue signs a CSR for its DNS names only, and returns the certificate followed by the intermediate.
func (ca *testCA) issue(request []byte, life time.Duration) []byte {
	ca.t.Helper()
	block, _ := pem.Decode(request)
	if block == nil {
		ca.t.Fatalf("no request:\n%s", request)
	}
	r, err := x509.ParseCertificateRequest(block.Bytes)
	ca.must(err)
	ca.must(r.CheckSignature())
	leaf := ca.sign(&x509.Certificate{
		Subject: r.Subject, DNSNames: r.DNSNames, NotAfter: time.Now().Add(life), KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}, ca.issuer, r.PublicKey)
	return append(encodePEM(leaf), encodePEM(ca.issuer)...)
}

func encodePEM(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}

// TestCompanyCertificate follows the five steps in docs/operate/tls.md, renews the certificate, and checks that an
// invalid certificate is rejected.
func TestCompanyCertificate(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	blocks := codeBlocks(t, "operate/tls.md", "Use a corporate CA")
	if len(blocks) != 8 {
		t.Fatalf("%d blocks", len(blocks))
	}
	f, ca := newFreshHost(t), newTestCA(t)
	d, lines := f.serve("unprovisioned")
	record := f.init()
	f.awaitState(d, lines, "ready")
	f.requireSignIn(&record, 0)
	port := record.Server[strings.LastIndex(record.Server, ":"):]
	steps, _ := f.run("", "cluster", "certificate", "status", "--output", "json")
	node := regexp.MustCompile(`node_[0-9a-f]+`).FindString(steps)
	if node == "" {
		t.Fatalf("got no node: %s", steps)
	}
	here := strings.NewReplacer("/etc/cryptoserve/config.yaml", f.config, "node-1.example.com:8443", "localhost"+port,
		"[node-1.example.com, keys.example.com]", "[localhost, 127.0.0.1]",
		" node-1 ", " "+node+" ", "/etc/cryptoserve/", "")
	types := func(line string) (string, error) {
		c := exec.Command("sh", "-c", here.Replace(line))
		c.Dir = f.dir
		c.Env = append(os.Environ(), "CRYPTOSERVE_HOME="+f.home, "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
		out, err := c.CombinedOutput()
		return string(out), err
	}
	follow := func(block []string) {
		t.Helper()
		for _, line := range block {
			if out, err := types(line); err != nil {
				t.Fatalf("%s: %v\n%s", here.Replace(line), err, out)
			}
		}
	}
	file := func(name string) string { return filepath.Join(f.dir, name) }

	config, err := os.ReadFile(f.config)
	ca.must(err)
	f.write(f.config, string(config)+here.Replace(blocks[0][0])+"\n")
	if blocks[1][0] != "systemctl reload cryptoserve" {
		t.Fatalf("got documented commands %q, want 'systemctl reload cryptoserve' first", blocks[1])
	}
	ca.must(d.cmd.Process.Signal(syscall.SIGHUP))
	waitFor(t, "the request", func() bool {
		_, err := types(blocks[2][0])
		return err == nil
	})
	request, err := os.ReadFile(file("node-1.csr"))
	ca.must(err)
	f.write(file("node-1.pem"), string(ca.issue(request, 20*24*time.Hour)))
	f.write(file("company-ca.pem"), string(encodePEM(ca.root)))
	follow(blocks[3])
	install, status := blocks[7][1], blocks[5][0]
	follow(blocks[4][:1])
	out, err := types(blocks[4][1] + " --yes")
	if err == nil || !strings.Contains(out, "requires a second approver") || !strings.Contains(out, "not valid for 127.0.0.1") {
		t.Fatalf("install: got %v, want a warning and a request for a second approver:\n%s", err, out)
	}
	out, _ = types("cryptoserve approval list")
	f.requireSignIn(&record, 1)
	follow(blocks[3])
	out, err = types("cryptoserve approval approve --yes " + regexp.MustCompile(`certificate_\w+`).FindString(out))
	if err != nil || !strings.Contains(out, "clients must trust CN=Company Root") {
		t.Fatalf("approve: %v\n%s", err, out)
	}
	waitFor(t, "the certificate of the company", func() bool {
		_, err := types(status)
		return err == nil
	})

	// A client that trusts both CAs can use every name. A client that trusts only the cluster CA can use the names that
	// the external certificate does not cover.
	follow([]string{strings.Replace(status, "company-ca.pem", "ca.pem", 1), "cryptoserve status"})
	if out, err := types("cryptoserved doctor --config " + f.config); !strings.Contains(out, " is running version ") {
		t.Errorf("doctor: %v\n%s", err, out)
	}
	if out, code := f.run("", "unseal", "--setup", d.dir+"/setup.json"); code != 0 {
		t.Errorf("the command line does not reach the node of this machine:\n%s", out)
	}

	// Issue a short-lived certificate for the same CSR, on the host.
	follow(blocks[6][:1])
	f.write(file("node-1.pem"), string(ca.issue(request, 15*time.Minute)))
	follow([]string{install})
	waitFor(t, "certificate-ends", func() bool {
		out, _ := types(status)
		return strings.Contains(out, "certificate-ends")
	})
	other := newTestCA(t)
	f.write(file("node-1.pem"), string(encodePEM(other.issuer)))
	if out, err := types(install); err == nil || !strings.Contains(out, "matches the private key") {
		t.Errorf("a certificate of another key: %v\n%s", err, out)
	}
	follow([]string{status})
	if out, _ := types("cryptoserve cluster certificate undo --yes " + node); !strings.Contains(out, "requires a second approver") {
		t.Errorf("an undo needs no second approver:\n%s", out)
	}
	d.stop()
	d, _ = f.serve("ready")
	follow([]string{status})
	d.stop()
}
