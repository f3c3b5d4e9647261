//go:build !race

package systemtest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"html"
	"net/http"
	"regexp"
	"strings"
	"time"

	"cryptoserve/api/wire"
)

// certifyKey takes a key version from a certificate request to its withdrawal, and edits an application's signing grant.
func (b *browser) certifyKey(owner *caller, app string) {
	t := b.t
	accepted := func(path string, changes ...string) string {
		t.Helper()
		text, rejection := b.submit("/console/do/"+path, changes...)
		if rejection != "" {
			t.Fatalf("%s: %s", path, rejection)
		}
		return text
	}
	shows := func(path, pattern string, want bool) {
		t.Helper()
		resp, text := b.open("/console/"+path, nil)
		if resp.StatusCode != http.StatusOK || regexp.MustCompile("(?s)"+pattern).MatchString(text) != want {
			t.Errorf("%s: %s, want a match for %s to be %t: %s", path, resp.Status, pattern, want, text)
		}
	}
	accepted("grant-signing/"+app, "context", "general")
	accepted("grant/"+app, "context", "general")
	shows("applications/"+app, "Signing grants.*100 keys.*signing:general", true)
	accepted("revoke-grant/" + app + "%2Fsigning:general")
	shows("applications/"+app, "Signing grants", false)

	k := postCreated[wire.Key](owner, "/api/v1/keys", wire.CreateKeyRequest{Name: "web", Context: "general", Algorithm: "Ed25519"})
	download := downloadLinks.FindStringSubmatch(accepted("request-certificate/web", "subject", "CN=shop"))
	file, err := base64.StdEncoding.DecodeString(html.UnescapeString(download[1]))
	noError(t, err)
	block, _ := pem.Decode(file)
	request, err := x509.ParseCertificateRequest(block.Bytes)
	noError(t, err)
	template := &x509.Certificate{
		RawSubject: request.RawSubject, NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(0, 0, -1),
	}
	issuerKey := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.CreateCertificate(rand.Reader, template, template, request.PublicKey, issuerKey)
	noError(t, err)
	chain := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	text, rejection := b.submit("/console/do/store-certificate/web", "pem", chain+"PRIVATE KEY hunter2")
	if rejection == "" || strings.Contains(text, "hunter2") {
		t.Errorf("a private key was accepted or repeated: %s", text)
	}
	accepted("store-certificate/web", "pem", chain)
	accepted("rotate-key/web")
	for _, path := range []string{"keys/web", "versions/" + k.KeyID, "contexts/general/certificates"} {
		shows(path, `CN=shop.*>expired<.*/do/delete-certificate/general%2Fcert_`, true)
	}
	shows("keys/web", ">certified<", true)
	shows("versions/"+k.KeyID, "withdraw-version", true)
	shows("do/rotate-master-key/", "web v1", true)
	shows("master-keys", "web v1", true)

	accepted("withdraw-version/" + k.KeyID)
	shows("master-keys", "web v1", false)
	stored := requestOK[wire.Key](owner, http.MethodGet, "/api/v1/keys/web", nil).Versions[1].Certificates[0]
	accepted("delete-certificate/general%2F" + stored.ObjectID)
	shows("keys/web", "CN=shop|>certified<", false)
}
