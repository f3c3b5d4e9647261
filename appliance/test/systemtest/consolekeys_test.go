//go:build !race

package systemtest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// keyPages is an owner's browser and API client.
type keyPages struct {
	*browser

	owner *caller
}

// do submits a form, and returns the page that follows.
func (p keyPages) do(operation, next string, changes ...string) string {
	p.t.Helper()
	text, rejection := p.submit("/console/do/"+operation, changes...)
	if rejection != "" {
		p.t.Errorf("%s: %s", operation, rejection)
	}

	_, following := p.open("/console/"+next, nil)
	return text + following
}

func (p keyPages) expect(text, pattern string) {
	p.t.Helper()
	if !regexp.MustCompile("(?s)" + pattern).MatchString(text) {
		_, content, _ := strings.Cut(text, "<main")
		p.t.Errorf("no match for %s in %.3000s", pattern, content)
	}
}

func (p keyPages) shows(path, pattern string) {
	p.t.Helper()
	_, text := p.open("/console/"+path, nil)
	p.expect(text, pattern)
}

func TestConsoleKeys(t *testing.T) {
	testenv.Slow(t)
	d := dev(t, filepath.Join(t.TempDir(), "D"), "--audit", "relaxed")
	p := keyPages{browse(t, d, d.file("owner.token")), d.as("owner.token")}

	p.checkNamedKey()
	p.checkContextEdits()
	p.checkDeletedSecret()
}

func (p keyPages) checkNamedKey() {
	const page = "keys/web"
	k := postCreated[wire.Key](p.owner, "/api/v1/keys", wire.CreateKeyRequest{Name: "web", Context: "general", Algorithm: "Ed25519"})
	first := "versions/" + k.KeyID

	template := &x509.Certificate{NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().AddDate(1, 0, 0)}
	template.Subject.CommonName = "shop"
	issuerKey := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.CreateCertificate(rand.Reader, template, template, ed25519.PublicKey(k.Versions[0].PublicKey), issuerKey)
	noError(p.t, err)
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	p.do("store-certificate/web", page, "pem", certificate)

	// A replaced version keeps its downloads.
	p.expect(p.do("rotate-key/web", page), "rotated to version 2")
	p.shows(first, `>usable<.*keeps signing.*download="web-v1.pem"`)
	_, text := p.open("/console/"+first, nil)
	link := regexp.MustCompile(`contexts/general/certificates/cert_\w+`).FindString(text)
	p.shows(link, "^"+regexp.QuoteMeta(certificate)+"$")

	// Settings are visible, and so is their effect.
	p.do("key-rotation/web", page, "days", "45")
	p.do("key-minimum/web", page, "version", "2")
	p.shows(page, "after 45 days.*Minimum key version.*>unusable<.*below the minimum version")
	p.shows("do/key-rotation/web", `value="45"`)
	p.shows("do/key-minimum/web", `name="version" type="number" value="2"`)
	p.shows(first, "cannot sign now: below the minimum version")
	p.shows("inventory", ">State<.*below the minimum version")

	p.expect(p.do("key-minimum/web", page), "Nothing changed")
	p.expect(p.do("key-minimum/web", page, "version", "0"), "no longer blocks any version")
	p.expect(p.do("destroy-version/"+k.KeyID, first, "reason", "old", "force", "yes", "confirm", k.KeyID), "scheduled for destruction on")
	p.shows("inventory", "scheduled for destruction")
}

func (p keyPages) checkContextEdits() {
	const page, edit = "contexts/records", "change-context/records"
	layers := wire.Layers{
		DataIdentity: wire.DataIdentity{Category: "health", Sensitivity: "high", PHI: true, PCI: true},
		ThreatModel:  wire.ThreatModel{ProtectionLifetimeDays: 400},
	}
	c := postCreated[wire.Context](p.owner, "/api/v1/contexts",
		wire.CreateContextRequest{Name: "records", Layers: &layers, RotateAfter: math.MaxUint32})

	p.shows(page, `\(PHI\).*\(PCI\).*400 days`)
	p.expect(p.do(edit, page), "Nothing changed")
	p.expect(p.do(edit, page, "description", "edited"), `edited.*4,294,967,295.*\(PHI\).*\(PCI\).*400 days`)
	p.expect(p.do(edit, page, "kinds", "pii", "years", "3"), `\(PII\)<.*3 years`)

	p.do("suspend-version/"+c.KeyID, page, "reason", "test")
	for _, path := range []string{page, "contexts", "keys"} {
		p.shows(path, ">unusable<.*current version: suspended")
	}
}

func (p keyPages) checkDeletedSecret() {
	p.do("create-secret-store/", "secret-stores", "name", "vault")
	imported := wire.SecretImportRequest{Path: "db", CurrentVersion: 1}
	requestOK[wire.SecretImportResponse](p.owner, http.MethodPost, "/api/v1/secret-stores/vault/import", imported)
	p.shows("secret-stores/vault", `class="state [a-z]+">(deleted|destroyed)<`)
}
