//go:build !race

package systemtest

import (
	"crypto/tls"
	"encoding/base64"
	"html"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

var downloadLinks = regexp.MustCompile(`href="data:application/octet-stream;base64,([^"]+)" download="([^"]+)"`)

// downloadedFiles returns the files that a page embeds, by name.
func downloadedFiles(page string) map[string][]byte {
	files := map[string][]byte{}
	for _, m := range downloadLinks.FindAllStringSubmatch(page, -1) {
		files[m[2]], _ = base64.StdEncoding.DecodeString(html.UnescapeString(m[1]))
	}
	return files
}

func TestConsoleKMIPClients(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	b := browse(t, d, d.file("owner.token"))
	download := func(path string, changes ...string) map[string][]byte {
		t.Helper()
		text, rejection := b.submit(path, changes...)
		if rejection != "" {
			t.Fatalf("%s: got rejection %q, want success", path, rejection)
		}
		return downloadedFiles(text)
	}
	const enroll, warning = "/console/do/enroll-kmip-client/", "The certificate of NAS 1 expires at"
	first := download(enroll, "name", "NAS 1", "key_type", "p256", "validity_days", "10")
	key := first["NAS-1.key"]
	if _, err := tls.X509KeyPair(first["NAS-1.pem"], key); err != nil || string(first["NAS-1-ca.pem"]) == "" {
		t.Fatalf("%d downloads: %v", len(first), err)
	}
	if text, rejection := b.submit(enroll, "name", "other", "csr", string(key)); !strings.Contains(rejection, "private key") ||
		strings.Contains(text, "BEGIN PRIVATE KEY") {
		t.Errorf("a pasted private key is accepted or shown again: %s", rejection)
	}

	_, page := b.open("/console/kmip-clients", nil)
	renew := regexp.MustCompile(`/console/do/renew-kmip-client/[\w-]+`).FindString(page)
	if !strings.Contains(page, warning) || renew == "" {
		t.Fatalf("no warning or no renewal: %s", page)
	}
	second := download(renew)
	if _, err := tls.X509KeyPair(second["NAS-1.pem"], key); err != nil || second["NAS-1.key"] != nil {
		t.Errorf("renewal for the same key: %v", err)
	}
	if _, page = b.open("/console/kmip-clients", nil); strings.Contains(page, warning) {
		t.Error("the warning remains after the renewal")
	}
	third := download(renew, "new_key", "yes", "key_type", "p256")
	if _, err := tls.X509KeyPair(third["NAS-1.pem"], third["NAS-1.key"]); err != nil {
		t.Errorf("renewal with a new key: %v", err)
	}
}
