// Package passkeytest simulates a WebAuthn authenticator and browser. It can also produce invalid responses.
package passkeytest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"testing"

	"github.com/fxamacker/cbor/v2"
)

// Authenticator data flags (WebAuthn Level 3, section 6.1).
const (
	UserPresent  = 0x01
	UserVerified = 0x04
	Syncable     = 0x08
	Synced       = 0x10
	withKey      = 0x40
)

// Authenticator holds one passkey. Its fields may be changed between calls.
type Authenticator struct {
	Key          *ecdsa.PrivateKey
	Credential   []byte
	User         []byte
	RelyingParty string // if set, overrides the requested relying party ID
	Origin       string // origin of the requesting page
	Flags        byte
	Counter      uint32
	// Bend is a hook that can modify the client data: "type", "challenge", "origin" and "crossOrigin".
	Bend func(client map[string]any)
}

// New returns an authenticator for the given origin. It has no passkey yet.
func New(tb testing.TB, origin string) *Authenticator {
	tb.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		tb.Fatal(err)
	}
	a := &Authenticator{Key: key, Credential: make([]byte, 32), Origin: origin, Flags: UserPresent | UserVerified}
	rand.Read(a.Credential)
	return a
}

type options struct {
	Challenge string `json:"challenge"`
	RPID      string `json:"rpId"`
	RP        struct {
		ID string `json:"id"`
	} `json:"rp"`
	User struct {
		ID string `json:"id"`
	} `json:"user"`
}

func read(tb testing.TB, text string) (o options) {
	tb.Helper()
	if err := json.Unmarshal([]byte(text), &o); err != nil {
		tb.Fatalf("the options are %q: %v", text, err)
	}
	return o
}

// clientData returns the client data as JSON.
func (a *Authenticator) clientData(tb testing.TB, ceremony, challenge string) []byte {
	tb.Helper()
	client := map[string]any{"type": ceremony, "challenge": challenge, "origin": a.Origin, "crossOrigin": false}
	if a.Bend != nil {
		a.Bend(client)
	}
	return marshal(tb, client)
}

func marshal(tb testing.TB, v any) []byte {
	tb.Helper()
	data, err := json.Marshal(v)
	if err != nil {
		tb.Fatal(err)
	}
	return data
}

// data returns authenticator data.
func (a *Authenticator) data(relyingParty string, flags byte) []byte {
	if a.RelyingParty != "" {
		relyingParty = a.RelyingParty
	}
	hash := sha256.Sum256([]byte(relyingParty))
	return binary.BigEndian.AppendUint32(append(hash[:], flags), a.Counter)
}

// coseKey returns the public key as a COSE_Key (RFC 9052).
func (a *Authenticator) coseKey(tb testing.TB) []byte {
	tb.Helper()
	point, err := a.Key.PublicKey.Bytes() // 4 || x || y
	if err != nil {
		tb.Fatal(err)
	}
	algorithm, curve, n := -7, 1, 32
	if a.Key.Curve == elliptic.P384() {
		algorithm, curve, n = -35, 2, 48
	}
	mode, err := cbor.CTAP2EncOptions().EncMode()
	if err != nil {
		tb.Fatal(err)
	}
	key, err := mode.Marshal(map[int]any{1: 2, 3: algorithm, -1: curve, -2: point[1 : 1+n], -3: point[1+n:]})
	if err != nil {
		tb.Fatal(err)
	}
	return key
}

func url64(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

// Make creates a passkey and returns the registration response.
func (a *Authenticator) Make(tb testing.TB, creation string) string {
	tb.Helper()
	o := read(tb, creation)
	var err error
	if a.User, err = base64.RawURLEncoding.DecodeString(o.User.ID); err != nil {
		tb.Fatal(err)
	}
	data := append(a.data(o.RP.ID, a.Flags|withKey), make([]byte, 16)...) // zero AAGUID: unknown model
	data = binary.BigEndian.AppendUint16(data, uint16(len(a.Credential))) //nolint:gosec // the credential ID is 32 bytes
	data = append(append(data, a.Credential...), a.coseKey(tb)...)
	object, err := cbor.Marshal(map[string]any{"fmt": "none", "attStmt": map[string]any{}, "authData": data})
	if err != nil {
		tb.Fatal(err)
	}
	return a.answer(tb, map[string]any{"clientDataJSON": url64(a.clientData(tb, "webauthn.create", o.Challenge)), "attestationObject": url64(object)})
}

// Show signs a challenge and returns the authentication response.
func (a *Authenticator) Show(tb testing.TB, request string) string {
	tb.Helper()
	o := read(tb, request)
	client, data := a.clientData(tb, "webauthn.get", o.Challenge), a.data(o.RPID, a.Flags)
	hash := sha256.Sum256(client)
	digest := sha256.Sum256(append(append([]byte{}, data...), hash[:]...))
	signature, err := ecdsa.SignASN1(rand.Reader, a.Key, digest[:])
	if err != nil {
		tb.Fatal(err)
	}
	return a.answer(tb, map[string]any{
		"clientDataJSON": url64(client), "authenticatorData": url64(data), "signature": url64(signature), "userHandle": url64(a.User),
	})
}

func (a *Authenticator) answer(tb testing.TB, response map[string]any) string {
	id := url64(a.Credential)
	return string(marshal(tb, map[string]any{"id": id, "rawId": id, "type": "public-key", "response": response, "clientExtensionResults": map[string]any{}}))
}
