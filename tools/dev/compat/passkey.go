package compat

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"cryptoserve/api/server/passkey/passkeytest"
)

const passkeyOrigin = "https://keys.example.org" // #nosec G101 -- a URL

// Passkey is the authenticator's side of a registered passkey. A login signs a new challenge, so it cannot be a
// recorded Request.
type Passkey struct {
	Key        []byte `json:"key"` // P-256 private key
	Credential []byte `json:"credential"`
	User       []byte `json:"user"`
}

// recorderTB lets the recorder use a test helper that calls only these methods.
type recorderTB struct{ testing.TB }

func (recorderTB) Helper()                           {}
func (recorderTB) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (recorderTB) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

// userWithPasskey creates a user with a session and a passkey.
func (m *populator) userWithPasskey(name string) *Passkey {
	m.userWithOwnPassword(name, object{"roles": []string{"viewer"}})
	begun := m.do(name, http.MethodPost, "/api/v1/passkeys/begin", object{"password": password})
	if m.err != nil {
		return nil
	}
	a := passkeytest.New(recorderTB{}, passkeyOrigin)
	m.do(name, http.MethodPost, "/api/v1/passkeys",
		object{"name": "phone", "state": begun["state"], "answer": a.Make(recorderTB{}, stringAt(begun, "options"))})
	key, err := a.Key.Bytes()
	m.check(err)
	return &Passkey{Key: key, Credential: a.Credential, User: a.User}
}

// CheckPasskey fails the test unless the recorded passkey logs in.
func (m *Manifest) CheckPasskey(tb testing.TB, c *http.Client, url string) {
	tb.Helper()
	post := func(path string, body object) (response object) {
		q := &Request{Method: http.MethodPost, Path: path, Body: encode(body)}
		status, raw, err := m.Send(tb.Context(), c, url, q)
		if err != nil || status != http.StatusOK || json.Unmarshal(raw, &response) != nil {
			tb.Fatalf("%s: status %d: %.300s %v", path, status, raw, err)
		}
		return response
	}
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), m.Passkey.Key)
	if err != nil {
		tb.Fatal(err)
	}
	a := passkeytest.New(tb, passkeyOrigin)
	a.Key, a.Credential, a.User = key, m.Passkey.Credential, m.Passkey.User
	begun := post("/api/v1/auth/passkey/begin", object{})
	post("/api/v1/auth/passkey", object{"state": begun["state"], "answer": a.Show(tb, stringAt(begun, "options"))})
}
