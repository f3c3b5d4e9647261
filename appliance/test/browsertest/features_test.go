//go:build e2e

package browsertest

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"
)

// fillFeatures enables the optional features and stores a secret and a KMIP object, so that their pages can be reached.
func fillFeatures(s *site) {
	must := func(err error) {
		s.t.Helper()
		if err != nil {
			s.t.Fatal(err)
		}
	}
	owner, dir := s.owner(), s.t.TempDir()
	s.runCLI(owner, "", "cluster", "settings", "set", "vault.enabled=true", "kmip.listen=127.0.0.1:0", "--yes")
	ca, err := os.ReadFile(filepath.Join(s.dir, "1", "ca.pem"))
	must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)

	s.runCLI(owner, "", "secret", "store", "create", "shop")
	created := s.runCLI(owner, "", "app", "create", "webshop", "--write", "shop/*", "--output", "json")
	r, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.url(2)+"/v1/shop/data/database", strings.NewReader(`{"data":{"a":"b"}}`))
	must(err)
	r.Header.Set("X-Vault-Token", s.submatch(`"access_token": *"([^"]+)"`, created))
	resp, err := (&http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}).RoundTrip(r)
	must(err)
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		s.t.Errorf("write a secret: %s", resp.Status)
	}

	enrolled := s.runCLI(owner, "", "kmip", "enroll", "nas", "--key-type", "p256", "--out-dir", dir, "--output", "json")
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "nas.pem"), filepath.Join(dir, "nas.key"))
	must(err)
	conn, err := tls.Dial("tcp", "127.0.0.1:"+s.submatch(`"servers":\s*\[\s*"[^"]+:(\d+)"`, enrolled),
		&tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}})
	must(err)
	defer conn.Close()
	stream, request := ttlv.NewStream(conn, 0), kmip.NewRequestMessage(kmip.V1_4, &payloads.CreateRequestPayload{
		ObjectType: kmip.ObjectTypeSymmetricKey, TemplateAttribute: kmip.TemplateAttribute{Attribute: []kmip.Attribute{
			{AttributeName: kmip.AttributeNameCryptographicAlgorithm, AttributeValue: kmip.CryptographicAlgorithmAES},
			{AttributeName: kmip.AttributeNameCryptographicLength, AttributeValue: int32(256)},
		}},
	})
	var response kmip.ResponseMessage
	must(stream.RoundTrip(&request, &response))
	must(response.BatchItem[0].Err())
}

// submatch returns the first group of a pattern in the CLI's output, which may hold credentials and is not logged.
func (s *site) submatch(pattern, output string) string {
	s.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(output)
	if found == nil {
		s.t.Fatalf("the output does not match %s", pattern)
	}
	return found[1]
}
