package checkpoint

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit/treetest"
)

// grow returns a log in memory and the head of its tree.
func grow(size int64) (*treetest.Tree, tlog.Tree) {
	tree := &treetest.Tree{}
	return tree, tree.Grow(size)
}

func newEd25519(t testing.TB) ed25519.PrivateKey {
	t.Helper()
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func newP256(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func newSigner(t testing.TB, node string) *Signer {
	t.Helper()
	s, err := NewSigner(Origin("bank", node), newEd25519(t), newP256(t))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func newCosigner(t testing.TB, name string) *Cosigner {
	t.Helper()
	c, err := NewCosigner(name, newEd25519(t))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func sign(t testing.TB, s *Signer, tree tlog.Tree) []byte {
	t.Helper()
	signed, err := s.Sign(t.Context(), tree)
	if err != nil {
		t.Fatal(err)
	}
	return signed
}

func cosign(t testing.TB, signed []byte, by ...*Cosigner) []byte {
	t.Helper()
	signed = bytes.Clone(signed)
	for _, c := range by {
		line, err := c.Cosign(signed)
		if err != nil {
			t.Fatal(err)
		}
		signed = append(signed, line...)
	}
	return signed
}

func verifiers(t testing.TB, keys ...string) []note.Verifier {
	t.Helper()
	var all []note.Verifier
	for _, key := range keys {
		v, err := NewVerifier(key)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, v)
	}
	return all
}

func TestCheckpointHasALineOfEachKey(t *testing.T) {
	s := newSigner(t, "node-1")
	_, head := grow(5)
	signed := sign(t, s, head)

	want := fmt.Sprintf("cryptoserve/bank/node-1\n5\n%s\n\n— cryptoserve/bank/node-1 ", head.Hash)
	if !strings.HasPrefix(string(signed), want) || bytes.Count(signed, []byte("\n— ")) != 2 {
		t.Errorf("checkpoint:\n%s\nwant two signatures, and the beginning:\n%s", signed, want)
	}
	// Each key is enough for who knows only that one.
	for i, v := range verifiers(t, s.Keys()...) {
		c, err := Open(signed, v)
		if err != nil || c.Origin != s.Origin() || c.Tree != head {
			t.Errorf("with key %d: %+v, %v", i, c, err)
		}
	}
	// The Go project's own package knows the first.
	v, err := note.NewVerifier(s.Keys()[0])
	if err != nil {
		t.Fatal(err)
	}
	if _, err := note.Open(signed, note.VerifierList(v)); err != nil {
		t.Error(err)
	}
}

func TestEachChangedByteOfACheckpointIsFound(t *testing.T) {
	s := newSigner(t, "node-1")
	_, head := grow(3)
	signed := sign(t, s, head)
	keys := verifiers(t, s.Keys()...)
	for i := range signed {
		changed := bytes.Clone(signed)
		changed[i] ^= 1
		c, err := Open(changed, keys...)
		// A change of one line's name or key id makes it the signature of a key that nobody knows; the other still stands.
		if err == nil && (c.Tree != head || c.Origin != s.Origin()) {
			t.Errorf("byte %d changed: opened as %+v", i, c)
		}
	}
}

func TestOpenRefuses(t *testing.T) {
	s, other := newSigner(t, "node-1"), newSigner(t, "node-2")
	_, head := grow(3)
	signed := string(sign(t, s, head))
	hash := head.Hash.String()
	tests := []struct{ name, signed, want string }{
		{"nothing", "", "no empty line"},
		{"no signature", "a\n3\n" + hash + "\n", "no empty line"},
		{"two lines", "a\n3\n\n— a AAAA\n", "origin, size and root hash"},
		{"zero before the size", strings.Replace(signed, "\n3\n", "\n03\n", 1), "leading zeros"},
		{"negative size", strings.Replace(signed, "\n3\n", "\n-3\n", 1), "leading zeros"},
		{"short hash", strings.Replace(signed, hash, hash[4:], 1), "32-byte hash"},
		{"other size", strings.Replace(signed, "\n3\n", "\n4\n", 1), "invalid signature"},
		{"carriage returns", strings.ReplaceAll(signed, "\n", "\r\n"), "no empty line"},
		{"another log's key", string(sign(t, other, head)), `any known key of log "cryptoserve/bank/node-2"`},
		{"too long", strings.Repeat("a", MaxBytes+1), "exceeds the limit"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := Open([]byte(tt.signed), verifiers(t, s.Keys()...)...); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error %v, want one with %q", err, tt.want)
			}
		})
	}
}

// TestNoLogSpeaksForAnother has a node sign the head of another node's log.
func TestNoLogSpeaksForAnother(t *testing.T) {
	s, other := newSigner(t, "node-1"), newSigner(t, "node-2")
	_, head := grow(3)
	forged, err := note.Sign(&note.Note{Text: Checkpoint{Origin: other.Origin(), Tree: head}.text()}, s.memory)
	if err != nil {
		t.Fatal(err)
	}
	_, err = Open(forged, verifiers(t, append(s.Keys(), other.Keys()...)...)...)
	if unsigned, ok := errors.AsType[*UnsignedError](err); !ok || unsigned.Origin != other.Origin() {
		t.Errorf("error %v, want an UnsignedError", err)
	}
}

// remote is a key that is elsewhere: each signature waits until the test lets it go on.
type remote struct {
	*ecdsa.PrivateKey
	answers chan error
}

func (r remote) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	if err := <-r.answers; err != nil {
		return nil, err
	}
	return r.PrivateKey.Sign(random, digest, opts)
}

func TestHSMFailsOrIsSlow(t *testing.T) {
	hsmKey := remote{newP256(t), make(chan error)}
	s, err := NewSigner("cryptoserve/bank/node-1", newEd25519(t), hsmKey)
	if err != nil {
		t.Fatal(err)
	}
	_, head := grow(3)

	away := errors.New("CKR_DEVICE_REMOVED")
	go func() { hsmKey.answers <- away }()
	if signed, err := s.Sign(t.Context(), head); !errors.Is(err, away) || signed != nil {
		t.Errorf("a token that fails: %q, %v", signed, err)
	}

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for range 2 { // the second does not call the token: it is busy with the first
		if _, err := s.Sign(ended, head); !errors.Is(err, context.Canceled) {
			t.Errorf("a token that does not answer: %v", err)
		}
	}
	go func() {
		for range 2 {
			hsmKey.answers <- nil
		}
	}()
	if _, err := s.Sign(t.Context(), head); err != nil {
		t.Errorf("after the token answered: %v", err)
	}
}

// badSigner is a token whose signatures are wrong.
type badSigner struct{ *ecdsa.PrivateKey }

func (l badSigner) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	return l.PrivateKey.Sign(random, make([]byte, len(digest)), opts)
}

func TestBadHSMSignatureIsNotPublished(t *testing.T) {
	s, err := NewSigner("cryptoserve/bank/node-1", newEd25519(t), badSigner{newP256(t)})
	if err != nil {
		t.Fatal(err)
	}
	_, head := grow(3)
	if signed, err := s.Sign(t.Context(), head); err == nil || !strings.Contains(err.Error(), "HSM returned an invalid signature") {
		t.Errorf("got %q, %v, want an invalid signature error", signed, err)
	}
}

func TestNewSignerRefuses(t *testing.T) {
	p384, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	tests := []struct {
		name, origin string
		memory       ed25519.PrivateKey
		hsmKey       crypto.Signer
		want         string
	}{
		{"space in the name", "cryptoserve/my bank/node-1", newEd25519(t), newP256(t), "spaces or plus signs"},
		{"no key", "a", nil, newP256(t), "not an Ed25519 key"},
		{"another curve", "a", newEd25519(t), p384, "P-256"},
		{"another algorithm", "a", newEd25519(t), newEd25519(t), "P-256"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := NewSigner(tt.origin, tt.memory, tt.hsmKey); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error %v, want one with %q", err, tt.want)
			}
		})
	}
}
