package credentials

import (
	"encoding/json"
	"encoding/pem"
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	recordHead = "RECORD OF A FIRST RUN\nowner  alice  first password SECRET\n\n"
	recordTail = "\f\n1234567 1234567 1234567 1234567\n"
	privateKey = "-----BEGIN PRIVATE KEY-----\nSECRETAA\n-----END PRIVATE KEY-----\n"
)

func someCertificate(t *testing.T) string {
	t.Helper()
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
}

func TestCertificatesDropsEverythingElse(t *testing.T) {
	ca := someCertificate(t)
	disguised := strings.ReplaceAll(privateKey, "PRIVATE KEY", "CERTIFICATE")
	if got := Certificates([]byte(recordHead + ca + privateKey + disguised + ca + recordTail)); string(got) != ca+ca {
		t.Errorf("want only the two CA certificates, got:\n%s", got)
	}
	if Certificates([]byte(recordHead)) == nil {
		t.Error("a text without certificates yields nil, which selects the system roots")
	}
}

func TestScrubCredentials(t *testing.T) {
	ca := someCertificate(t)
	for name, c := range map[string]struct {
		stored, warns string
		mode          fs.FileMode
		rewritten     bool
	}{
		"setup record": {recordHead + ca + recordTail, "custodian ceremony", 0o640, true},
		"public":       {recordHead + ca, "custodian ceremony", 0o644, true},
		"shares only":  {ca + recordTail, "custodian ceremony", 0o600, true},
		"private key":  {privateKey + ca, "disclosed private key", 0o600, true},
		"comment":      {"# our CA\n" + ca, "", 0o600, true},
		"clean":        {ca, "", 0o600, false},
		"read-only":    {recordHead + ca, "could not be rewritten", 0o400, false},
	} {
		t.Run(name, func(t *testing.T) {
			path, link := filepath.Join(t.TempDir(), "app.json"), filepath.Join(t.TempDir(), "link.json")
			before, _ := json.Marshal(map[string]string{"ca": c.stored, "refresh_token": "kept"})
			if err := os.WriteFile(path, before, c.mode); err != nil {
				t.Fatal(err)
			}
			if err := os.Chmod(path, c.mode); err != nil {
				t.Fatal(err)
			}
			if err := os.Symlink(path, link); err != nil {
				t.Fatal(err)
			}
			warning := Scrub(t.Context(), link)
			if (warning == "") != (c.warns == "") || !strings.Contains(warning, c.warns) || strings.Contains(warning, "SECRET") {
				t.Errorf("warning %q, want one with %q", warning, c.warns)
			}
			after, err := os.ReadFile(path)
			var members map[string]string
			if err != nil || json.Unmarshal(after, &members) != nil {
				t.Fatalf("want a JSON object of strings, got %v\n%s", err, after)
			}
			if c.rewritten && (members["ca"] != ca || members["refresh_token"] != "kept") ||
				!c.rewritten && string(after) != string(before) {
				t.Errorf("the file holds\n%s", after)
			}
			if info, err := os.Stat(path); err != nil || info.Mode().Perm() != c.mode&^0o007 {
				t.Errorf("the mode changed: %v, %v", info, err)
			}
		})
	}
}
