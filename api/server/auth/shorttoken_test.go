package auth

import (
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"testing"

	"cryptoserve/engine/redact"
)

func TestShortTokenFitsAPINBuffer(t *testing.T) {
	token, hash := NewShortToken()
	if size := len(token + "\n\x00"); size > 32 {
		t.Errorf("the line needs %d bytes, want at most 32", size)
	}
	if url.QueryEscape(token) != token {
		t.Error("the token needs escaping, want only unreserved characters")
	}
	if got, ok := HashOpaqueToken(token); !ok || got != hash {
		t.Errorf("got hash %x, %v, want %x", got, ok, hash)
	}
}

func TestShortTokenFormat(t *testing.T) {
	const body = "AAECAwQFBgcICQoLDA0ODxA"
	want := sha256.Sum256([]byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16})
	if got, ok := HashOpaqueToken("cs_pin_" + body); !ok || got != want {
		t.Errorf("got hash %x, %v, want %x", got, ok, want)
	}

	long, _ := NewOpaqueToken()
	for name, malformed := range map[string]string{
		"truncated":       ShortPrefix + body[:22],
		"extended":        ShortPrefix + body + "A",
		"line break":      ShortPrefix + body[:21] + "A\n",
		"unused bits set": ShortPrefix + body[:22] + "B",
		"long prefix":     OpaquePrefix + body,
		"long body":       ShortPrefix + long[len(OpaquePrefix):],
	} {
		if _, ok := HashOpaqueToken(malformed); ok {
			t.Errorf("%s: accepted, want it rejected", name)
		}
	}
}

func TestOpaqueTokensAreRedacted(t *testing.T) {
	for format, generate := range map[string]func() (string, [32]byte){"long": NewOpaqueToken, "short": NewShortToken} {
		token, hash := generate()
		want := "[token withheld: " + hex.EncodeToString(hash[:4]) + "]"
		if redact.Text(token) != want || redact.Credentials(token) != want {
			t.Errorf("%s: want %s in both texts and names", format, want)
		}
	}

	const name = "Docs_pin_verification"
	if redact.Text(name) != name || redact.Credentials(name) != name {
		t.Errorf("%s was redacted, want it preserved", name)
	}
}
