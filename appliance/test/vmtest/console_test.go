//go:build e2e

package vmtest

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"regexp"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/engine/record/entity"
)

var (
	setupCode   = regexp.MustCompile(`Setup code: \S+`)
	setupBanner = regexp.MustCompile(
		`Console URL: https://[\d.]+:8443/\s+Certificate fingerprint:\s+([0-9a-f ]+)\s+Setup code: (\S+)\s`)
	readyBanner = regexp.MustCompile(`This node is set up`)
	bootMessage = regexp.MustCompile(`Welcome to .*Debian`)
)

// awaitConsole waits for new output on the serial console, and returns the submatches.
func (m *machine) awaitConsole(pattern *regexp.Regexp) (match []string) {
	m.t.Helper()
	m.await(func() error {
		text := m.qemu.Output.String()[m.consumed:]
		if match = pattern.FindStringSubmatch(text); match == nil {
			return fmt.Errorf("the serial console does not show %q", pattern)
		}
		m.consumed += pattern.FindStringIndex(text)[1]
		return nil
	})
	return match
}

// setupAccess is what an operator has after reading the console.
type setupAccess struct {
	code   string
	tlsKey string
	client *client.Client
}

// awaitSetup waits for a code other than previous, and verifies the node's certificate against the console.
func (m *machine) awaitSetup(previous string) setupAccess {
	m.t.Helper()
	shown := m.awaitConsole(setupBanner)
	for shown[2] == previous {
		shown = m.awaitConsole(setupBanner)
	}
	fingerprint, code := shown[1], shown[2]
	m.awaitRoot("grep -q " + code + " /dev/vcs1") // the screen

	conn, err := tls.Dial("tcp", m.api, &tls.Config{InsecureSkipVerify: true})
	m.check(err)
	defer conn.Close()
	certificate := conn.ConnectionState().PeerCertificates[0]
	if got := entity.FormatFingerprint(sha256.Sum256(certificate.Raw)); got != fingerprint {
		m.t.Fatalf("the certificate's fingerprint is %s, want the console's %s", got, fingerprint)
	}
	roots := x509.NewCertPool()
	roots.AddCert(certificate)
	c, err := client.New(client.Config{
		Server: "https://" + strings.Replace(m.api, "127.0.0.1", "localhost", 1),
		Roots:  roots, Token: client.StaticToken(code), Timeout: patience,
	})
	m.check(err)
	m.t.Cleanup(c.CloseIdleConnections)
	return setupAccess{code: code, tlsKey: string(certificate.RawSubjectPublicKeyInfo), client: c}
}
