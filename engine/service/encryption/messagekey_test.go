package encryption_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"strings"
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/policies"
)

// clientCipher is the cipher that a client builds from a message key.
type clientCipher struct {
	t      *testing.T
	gcm    cipher.AEAD
	head   []byte
	prefix []byte
}

func newClientCipher(t *testing.T, head, key []byte) clientCipher {
	t.Helper()
	block, err := aes.NewCipher(key)
	if err != nil {
		t.Fatal(err)
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		t.Fatal(err)
	}
	return clientCipher{t, gcm, head, head[:2+binary.BigEndian.Uint16(head)]}
}

func (c clientCipher) seal(plaintext, associated string) []byte {
	return c.gcm.Seal(bytes.Clone(c.head), nil, []byte(plaintext), append(bytes.Clone(c.prefix), associated...))
}

func (c clientCipher) open(frame []byte, associated string) string {
	c.t.Helper()
	out, err := c.gcm.Open(nil, nil, frame[len(c.head):], append(bytes.Clone(c.prefix), associated...))
	if err != nil {
		c.t.Fatal(err)
	}
	return string(out)
}

// The node can decrypt what a client encrypts with a message key, and vice versa.
func TestMessageKeys(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "quantum", Algorithm: algs.X25519MLKEM768AES256GCM, ClientKeySeconds: 60})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "small", Algorithm: algs.AES128GCM, ClientKeySeconds: 60})
	app := testbed.Subject(w.NewApplication(w.Tenant, "many", "user-pii", "quantum", "small"))
	for _, name := range []string{"user-pii", "quantum", "small"} {
		lent, err := w.Engine.Encryption.MessageKey(t.Context(), testbed.CallOf(app), &encryption.MessageKeyRequest{Context: name, Messages: 7})
		if err != nil {
			t.Fatal(err)
		}
		if r := w.Audit.Last.Load(); lent.Messages != 7 || r.Action != "crypto.message-key" || r.KeyID != lent.KeyID ||
			!strings.HasPrefix(r.Resource, "7 messages in ") {
			t.Errorf("%s: %d messages, and the record is %+v", name, lent.Messages, r)
		}
		mine := newClientCipher(t, lent.Head, lent.Key)
		for _, text := range []string{"", "first", "second"} {
			out, err := w.Engine.Encryption.Decrypt(t.Context(), testbed.CallOf(app), &encryption.DecryptRequest{
				Context: name, Ciphertext: mine.seal(text, "row"), AssociatedData: []byte("row"),
			})
			if err != nil || string(out.Plaintext) != text || out.Rewrap {
				t.Errorf("%s: got %q, rewrap %v, %v, want %q and no rewrap", name, out.Plaintext, out.Rewrap, err, text)
			}
		}
		theirs, err := w.Engine.Encryption.Encrypt(t.Context(), testbed.CallOf(app), &encryption.EncryptRequest{
			Context: name, Plaintext: []byte("from the node"), AssociatedData: []byte("row"),
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, frame := range [][]byte{theirs.Ciphertext, mine.seal("from the node", "row")} {
			key, err := w.Engine.Encryption.OpenMessageKey(t.Context(), testbed.CallOf(app), &encryption.MessageKeyRequest{Context: name, Head: testbed.HeadOf(frame)})
			if err != nil || key.Messages != 1000 || key.Rewrap || len(key.Head) != 0 {
				t.Fatalf("%s: got %d messages, rewrap %t, a %d-byte head, %v, want 1000 messages, no rewrap, no head",
					name, key.Messages, key.Rewrap, len(key.Head), err)
			}
			if got := newClientCipher(t, testbed.HeadOf(frame), key.Key).open(frame, "row"); got != "from the node" {
				t.Errorf("%s: got plaintext %q, want 'from the node'", name, got)
			}
		}
	}
}

// Message keys are denied if a grant is missing or if the node must see each message.
func TestMessageKeysRefused(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ctx, e := t.Context(), w.Engine
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "off"})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "chacha", Algorithm: algs.ChaCha20Poly1305, ClientKeySeconds: 60})
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "watched", ClientKeySeconds: 60})
	grants := []entity.Grant{
		{Context: "off", Encrypt: true, Decrypt: true}, {Context: "chacha", Encrypt: true, Decrypt: true},
		{Context: "watched", Encrypt: true, Decrypt: true},
		{Context: "user-pii", Encrypt: true, Decrypt: true, Budget: &entity.Budget{Records: 10, Seconds: 60}},
	}
	granted := func(name string, grants ...entity.Grant) *rbac.Subject {
		app, err := e.Applications.CreateApplication(ctx, w.Appliance(w.Tenant), applications.ApplicationSpec{Name: name, Grants: grants})
		if err != nil {
			t.Fatal(err)
		}
		return testbed.Subject(app)
	}
	bounded := granted("bounded", grants...)
	reader := granted("reader", entity.Grant{Context: "user-pii", Decrypt: true})
	writer := granted("writer", entity.Grant{Context: "user-pii", Encrypt: true})
	_, err := e.Policies.CreatePolicy(ctx, w.Owner(), policies.PolicySpec{
		Name: "watch", Expression: "data.size < 100", Operations: []string{"crypto.encrypt"}, Contexts: []string{"watched"},
	})
	if err != nil {
		t.Fatal(err)
	}
	head := testbed.HeadOf(w.MustEncrypt("user-pii", "secret", "").Ciphertext)

	for _, c := range []struct {
		who     *rbac.Subject
		context string
		want    fault.Kind
		detail  string
	}{
		{bounded, "off", fault.Forbidden, "client_key_seconds"},
		{bounded, "chacha", fault.AlgorithmDisallowed, "AES-GCM"},
		{bounded, "watched", fault.Forbidden, "policy watch"},
		{bounded, "user-pii", fault.Forbidden, "decryption budget"},
		{reader, "user-pii", fault.Forbidden, ""},
		{testbed.Subject(w.App), "legacy", fault.Forbidden, ""},
		{testbed.Subject(w.App), "closed", fault.Forbidden, ""},
	} {
		out, err := e.Encryption.MessageKey(ctx, testbed.CallOf(c.who), &encryption.MessageKeyRequest{Context: c.context})
		if !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.detail) || out.Key != nil {
			t.Errorf("MessageKey in %s: got %v, want no key and %v containing %q", c.context, err, c.want, c.detail)
		}
	}
	// With IfAvailable, only a caller who may not use the context at all is denied.
	for _, c := range []struct {
		who     *rbac.Subject
		context string
		head    []byte
		want    audit.Result
	}{
		{bounded, "off", nil, audit.Success},
		{bounded, "chacha", nil, audit.Success},
		{bounded, "watched", nil, audit.Success},
		{bounded, "user-pii", head, audit.Success},
		{reader, "user-pii", head, audit.Success},
		{reader, "user-pii", nil, audit.Denied},
		{writer, "user-pii", head, audit.Denied},
		{writer, "off", nil, audit.Denied},
	} {
		issue := e.Encryption.MessageKey
		if c.head != nil {
			issue = e.Encryption.OpenMessageKey
		}
		records := w.Records(func() {
			out, err := issue(ctx, testbed.CallOf(c.who), &encryption.MessageKeyRequest{Context: c.context, Head: c.head, IfAvailable: true})
			if (err == nil) != (c.want == audit.Success) || out.Key != nil || out.Messages != 0 {
				t.Errorf("%s in %s: %d messages, %v", c.who.ID, c.context, out.Messages, err)
			}
		})
		if len(records) != 1 || records[0].Result != c.want || records[0].KeyID != "" {
			t.Errorf("%s in %s: audit records %+v, want one with result %v", c.who.ID, c.context, records, c.want)
		}
	}
	if _, err := e.Encryption.MessageKey(ctx, testbed.CallOf(writer), &encryption.MessageKeyRequest{Context: "user-pii"}); err != nil {
		t.Errorf("who may encrypt: %v", err)
	}
	// A message key can both encrypt and decrypt, so the caller needs both grants.
	for _, s := range []*rbac.Subject{reader, writer, bounded} {
		if out, err := e.Encryption.OpenMessageKey(ctx, testbed.CallOf(s), &encryption.MessageKeyRequest{Context: "user-pii", Head: head}); !errors.Is(err, fault.Forbidden) || out.Key != nil {
			t.Errorf("OpenMessageKey as %s: got %v, want no key and forbidden", s.ID, err)
		}
	}
}

// Any invalid frame head produces the same error as a failed decryption.
func TestOpenMessageKeyFailures(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ctx, e := t.Context(), w.Engine
	frame := w.MustEncrypt("user-pii", "secret", "").Ciphertext
	head := testbed.HeadOf(frame)
	changed := func(old, by string) []byte { return bytes.Replace(head, []byte(old), []byte(by), 1) }
	f, err := envelope.Parse(frame)
	if err != nil {
		t.Fatal(err)
	}
	other := bytes.Clone(head)
	at := bytes.Index(other, []byte(`"kc":"`)) + 6
	other[at] ^= 2 // a different base64 character
	for name, head := range map[string][]byte{
		"empty": nil, "a byte too many": append(bytes.Clone(head), 0), "a whole frame": frame, "another commitment": other,
		"another key": changed(f.KeyID, strings.Repeat("x", len(f.KeyID))), "another algorithm": changed("AES-256-GCM", "AES-128-GCM"),
		"another format": testbed.HeadOf(w.MustEncrypt("legacy", "secret", "").Ciphertext),
		"a stream":       w.EncryptStream("user-pii", testbed.Pattern(10), "")[:len(head)+12],
	} {
		out, err := e.Encryption.OpenMessageKey(ctx, w.Call(), &encryption.MessageKeyRequest{Context: "user-pii", Head: head})
		if !errors.Is(err, fault.DecryptFailed) || out.Key != nil {
			t.Errorf("%s: got %v, want no key and decrypt-failed", name, err)
		}
	}
	if _, err := e.Encryption.MessageKey(ctx, w.Call(), &encryption.MessageKeyRequest{Context: "user-pii", Messages: -1}); !errors.Is(err, fault.Malformed) {
		t.Errorf("a negative number: %v", err)
	}
}

// Revoking a grant or disabling a version immediately stops new message keys. Keys already issued last until they
// expire.
func TestMessageKeysEndWithTheRight(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ctx, e := t.Context(), w.Engine
	frame := w.MustEncrypt("user-pii", "secret", "")
	ask := func() (seal, open error) {
		_, seal = e.Encryption.MessageKey(ctx, w.Call(), &encryption.MessageKeyRequest{Context: "user-pii"})
		_, open = e.Encryption.OpenMessageKey(ctx, w.Call(), &encryption.MessageKeyRequest{Context: "user-pii", Head: testbed.HeadOf(frame.Ciphertext)})
		return seal, open
	}
	if seal, open := ask(); seal != nil || open != nil {
		t.Fatalf("MessageKey and OpenMessageKey: got %v and %v, want no errors", seal, open)
	}
	suspend := command.SetVersionState{Tenant: w.Tenant, Key: frame.KeyID, State: keys.Suspended, At: 1}
	w.Propose(suspend)
	if seal, open := ask(); !errors.Is(seal, fault.KeyState) || !errors.Is(open, fault.DecryptFailed) {
		t.Errorf("a suspended version: %v, %v", seal, open)
	}
	suspend.State = keys.Active
	w.Propose(suspend)
	if _, err := e.Contexts.SetContextDisabled(ctx, w.Owner(), "user-pii", true); err != nil {
		t.Fatal(err)
	}
	if seal, open := ask(); !errors.Is(seal, fault.Forbidden) || !errors.Is(open, fault.Forbidden) {
		t.Errorf("a disabled context: %v, %v", seal, open)
	}
}
