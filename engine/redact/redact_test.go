package redact

import (
	"crypto/rand"
	"encoding/base64"
	"strings"
	"testing"
)

// pem assembles a PEM block at run time so that secret scanners do not flag this file.
func pem(kind string) string {
	return "-----BEGIN " + kind + "-----\nMC4CAQAwBQYDK2VwBCIEIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f\n-----END " + kind + "-----"
}

const (
	body = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8"
	jwt  = "eyJhbGciOiJFZERTQSIsInR5cCI6IkpXVCJ9.eyJzdWIiOiJhcHBfMSJ9.c2lnbmF0dXJl"
)

func TestSecretsAreWithheld(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"session token":          {"cs_session_" + body, "[session token withheld: 630dcd29]"},
		"in a path":              {"DELETE /api/v1/session/cs_session_" + body, "DELETE /api/v1/session/[session token withheld: 630dcd29]"},
		"in other letters":       {"CS_SESSION_" + body, "[session token withheld: "},
		"cut":                    {"cs_session_AAECAwQF", "[session token withheld: "},
		"invitation":             {"cs_invite_" + body, "[invitation code withheld: 630dcd29]"},
		"invitation of a node":   {"code csj1_" + body + " is used", "code [invitation code withheld: "},
		"device code":            {"cs_device_" + body, "[device code withheld: 630dcd29]"},
		"access token":           {jwt, "[token withheld: "},
		"with its scheme":        {"Bearer " + jwt, "Bearer [token withheld: "},
		"first part of a token":  {jwt[:30], "[token withheld: "},
		"private key":            {pem("PRIVATE KEY"), "[private key withheld: "},
		"private key, one line":  {strings.ReplaceAll(pem("EC PRIVATE KEY"), "\n", " "), "[private key withheld: "},
		"private key, cut":       {pem("PRIVATE KEY")[:60], "[private key withheld: "},
		"its second line":        {"MC4CAQAwBQYDK2VwBCIEIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f", "[secret withheld: "},
		"key of a cloud":         {"wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", "[secret withheld: "},
		"password in an address": {"https://ann:hunter2@example.org/x", "https://ann:[password withheld]@example.org/x"},
		"password in a query":    {"/login?user=ann&password=hunter2&x=1", "/login?user=ann&password=[secret withheld]&x=1"},
		"password":               {"Tr0ub4dor&3", "[password withheld]"},
		"password without signs": {"xK7mQ2pL9w", "[password withheld]"},
		"password in a path":     {"GET /api/v1/users/Winter2026!", "GET /api/v1/users/[password withheld]"},
	} {
		got := Text(c.text)
		if !strings.HasPrefix(got, c.want) || got == c.text {
			t.Errorf("%s: got %q, want redacted text that starts with %q", name, got, c.want)
		}
		if again := Text(got); again != got {
			t.Errorf("%s: a second look makes %q", name, again)
		}
	}
}

// User-chosen names are not redacted, so that logs stay useful.
func TestNamesStay(t *testing.T) {
	for _, name := range []string{
		"", "x", "default", "user-pii", "session-tokens", "cs_archive", "cs-session-keys", "password-reset", "private-key-backup", "eyJournal",
		"key_user-pii_9b458a719bdc9230", "app_billing-service_0123456789abcdef", "user_0123456789abcdef", "AES-256-GCM", "X25519+ML-KEM-768",
		"AES-256-GCM+ML-KEM-768", "ECDSA-P256-SHA256", "GET /api/v1/contexts/user-pii", "POST /openapi.yaml", "192.0.2.7", "2001:db8::17",
		"9F86D081-884C-7D65-9A2F-EAA0C55AD015", "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08",
		"backup-20261218T033400Z-000000000123", "Ann Smith", "ann.smith@Example.org", "Customer-PII-2026", "MyVeryLongServiceNameForProduction2026",
		"node-1.Example.com:8444", "Root=1-67891233-abcdef012345678912345678", "https://login.example.com/realms/Main", "sha256/RSA-PSS-4096",
		"TestInvariant02NoFileHoldsAKey", "SecP256r1MLKEM768", "X25519MLKEM768", "SHA512-256", "the context name is not valid", "Order66", "Zürich Büro 2026",
	} {
		if got := Text(name); got != name {
			t.Errorf("%q became %q", name, got)
		}
	}
}

// The typical token, 32 random bytes in base64, is redacted.
func TestRandomTextIsWithheld(t *testing.T) {
	missed := 0
	for range 1000 {
		var raw [32]byte
		rand.Read(raw[:])
		if text := base64.RawURLEncoding.EncodeToString(raw[:]); !ContainsSecret(text) {
			missed++
		}
	}
	if missed > 50 { // 5 of 1000 are expected
		t.Errorf("%d of 1000 were not recognised", missed)
	}
}

func TestNotANameIsWithheld(t *testing.T) {
	for text, want := range map[string]string{
		"correct horse battery": "[not a name, withheld]", "hunter2!": "[not a name, withheld]", "User-PII": "User-PII", "ann@example.org": "ann@example.org",
		"cs_session_" + body: "[session token withheld: 630dcd29]",
	} {
		if got := Name(text); got != want {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestPartsOfAPath(t *testing.T) {
	for text, want := range map[string]string{
		"DELETE /api/v1/users/correct horse battery": "DELETE /api/v1/users/[not a name, withheld]", "GET /api/v1/contexts": "GET /api/v1/contexts",
		"key-1": "key-1", "": "", "GET /": "GET /",
	} {
		if got := Path(text); got != want {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func BenchmarkText(b *testing.B) {
	names := []string{"key_user-pii_9b458a719bdc9230", "app_billing-service_0123456789abcdef", "192.0.2.7", "AES-256-GCM", "user-pii", "encrypt"}
	for b.Loop() {
		for _, n := range names {
			Text(n)
		}
	}
}
