package keyuse_test

import (
	"bytes"
	"testing"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/service/encryption"
)

// operations runs use cases with the same subjects and buffers each time, so that the engine's caches stay warm between
// runs.
type operations struct {
	*testbed.Fixture
	application *rbac.Subject
	owner       *rbac.Subject
	frame       []byte
	refresh     byte // first byte of the hash of the newest refresh token
	dst         []byte
}

func newOperations(w *testbed.Fixture) *operations {
	o := &operations{Fixture: w, application: testbed.Subject(w.App), owner: w.User(entity.Owner), dst: make([]byte, 0, 64)}
	o.frame = w.MustEncrypt("user-pii", "secret", "").Ciphertext
	if err := w.Engine.Authn.StartRefresh(w.T.Context(), w.Appliance(w.Tenant), w.Family(w.App, "fam_1", [32]byte{1})); err != nil {
		w.T.Fatal(err)
	}
	o.refresh = 1
	return o
}

func (o *operations) encryptOnce(t *testing.T) error {
	out, err := o.Engine.Encryption.Encrypt(t.Context(), testbed.CallOf(o.application), &encryption.EncryptRequest{Context: "user-pii", Plaintext: []byte("secret")})
	if (err == nil) != (out.Ciphertext != nil) {
		t.Errorf("a frame of %d bytes with %v", len(out.Ciphertext), err)
	}
	return err
}

// decryptOnce decrypts and checks that no plaintext is left behind in the caller's buffer.
func (o *operations) decryptOnce(t *testing.T) error {
	clear(o.dst[:cap(o.dst)])
	out, err := o.Engine.Encryption.Decrypt(t.Context(), testbed.CallOf(o.application), &encryption.DecryptRequest{Context: "user-pii", Ciphertext: o.frame, Dst: o.dst})
	inBuffer := bytes.HasPrefix(o.dst[:cap(o.dst)], []byte("secret"))
	if (err == nil) != (string(out.Plaintext) == "secret") || (err == nil) != inBuffer {
		t.Errorf("plaintext of %d bytes, in the buffer: %v, with %v", len(out.Plaintext), inBuffer, err)
	}
	return err
}

func (o *operations) contextsOf(s *rbac.Subject) func(t *testing.T) error {
	return func(t *testing.T) error {
		list, err := testbed.ListAll(o.Engine.Contexts.Contexts)(t.Context(), testbed.CallOf(s))
		if (err == nil) != (len(list) > 0) {
			t.Errorf("%d contexts with %v", len(list), err)
		}
		return err
	}
}

func (o *operations) rotateOnce(t *testing.T) error {
	_, err := o.Engine.Contexts.RotateContext(t.Context(), testbed.CallOf(o.owner), "payment-data")
	return err
}

func (o *operations) refreshOnce(t *testing.T) error {
	err := o.Engine.Authn.RotateRefresh(t.Context(), testbed.CallOf(nil), authn.RefreshRotation{
		Family: "fam_1", Presented: [32]byte{o.refresh}, Next: [32]byte{o.refresh + 1}, ExpiresAt: time.Now().Add(time.Hour),
	})
	if err == nil {
		o.refresh++
	}
	return err
}

func (o *operations) sessionOnce(*testing.T) error {
	if o.Engine.Authn.SessionSubject(o.owner.Session) == nil {
		return fault.New(fault.Unauthenticated, "test", "the session has no subject")
	}
	return nil
}

func (o *operations) signerOnce(t *testing.T) error {
	_, _, err := o.Engine.Authn.AccessSigner(t.Context(), o.App.ID)
	return err
}

// TestInvariant04EveryRightLost revokes each permission either before an operation starts or between its first and
// final authorization checks. Operations that do not need the permission must still succeed.
func TestInvariant04EveryRightLost(t *testing.T) {
	t.Parallel()
	w, l := testbed.NewEditedFixture(t)
	o := newOperations(w)
	const gone, forbidden = fault.Unauthenticated, fault.Forbidden
	useCases := []struct {
		name    string
		run     func(*testing.T) error
		moments []testbed.EditTrigger
	}{
		{"encrypt", o.encryptOnce, []testbed.EditTrigger{testbed.Early, testbed.Late}},
		{"decrypt", o.decryptOnce, []testbed.EditTrigger{testbed.Early, testbed.Late}},
		// The remaining operations check authorization only once.
		{"contexts of an application", o.contextsOf(o.application), []testbed.EditTrigger{testbed.Early}},
		{"contexts of a user", o.contextsOf(o.owner), []testbed.EditTrigger{testbed.Early}},
		{"rotate", o.rotateOnce, []testbed.EditTrigger{testbed.Early}},
		{"refresh", o.refreshOnce, []testbed.EditTrigger{testbed.Early}},
		{"session", o.sessionOnce, []testbed.EditTrigger{testbed.Early}},
		{"signer", o.signerOnce, []testbed.EditTrigger{testbed.Early}},
	}
	table := []struct {
		name  string
		edits testbed.Edits
		want  map[string]fault.Kind // by operation; unlisted operations must succeed
	}{
		{
			"tenant disabled",
			testbed.Edits{Tenant: func(r *entity.Tenant) { r.Status = entity.Disabled }},
			map[string]fault.Kind{
				"encrypt": gone, "decrypt": gone, "contexts of an application": gone, "contexts of a user": gone, "rotate": gone,
				"refresh": gone, "session": gone,
			},
		},
		{
			"context disabled",
			testbed.Edits{Context: func(r *entity.Context) { r.Status = entity.Disabled }},
			map[string]fault.Kind{"encrypt": forbidden, "decrypt": forbidden},
		},
		{
			"application disabled",
			testbed.Edits{Application: func(r *entity.Application) { r.Status = entity.Disabled }},
			map[string]fault.Kind{
				"encrypt": gone, "decrypt": gone, "contexts of an application": gone, "refresh": gone, "signer": gone,
			},
		},
		{
			"application moved to another tenant",
			testbed.Edits{Application: func(r *entity.Application) { r.Tenant = "tenant_2" }},
			map[string]fault.Kind{"encrypt": gone, "decrypt": gone, "contexts of an application": gone, "signer": fault.Internal},
		},
		{
			"application's key replaced",
			testbed.Edits{Application: func(r *entity.Application) { r.KeyID = "appkey_2" }},
			map[string]fault.Kind{"encrypt": gone, "decrypt": gone, "contexts of an application": gone, "signer": fault.Internal},
		},
		{
			"grant to encrypt taken",
			testbed.Edits{Application: func(r *entity.Application) { r.Grants = []entity.Grant{{Context: "user-pii", Decrypt: true}} }},
			map[string]fault.Kind{"encrypt": forbidden},
		},
		{
			"grant to decrypt taken",
			testbed.Edits{Application: func(r *entity.Application) { r.Grants = []entity.Grant{{Context: "user-pii", Encrypt: true}} }},
			map[string]fault.Kind{"decrypt": forbidden},
		},
		{
			"user disabled",
			testbed.Edits{User: func(r *entity.User) { r.Status = entity.Disabled }},
			map[string]fault.Kind{"contexts of a user": gone, "rotate": gone, "session": gone},
		},
		{
			"user's role taken",
			testbed.Edits{User: func(r *entity.User) { r.Roles = nil }},
			map[string]fault.Kind{"contexts of a user": forbidden, "rotate": forbidden},
		},
		{
			"session over",
			testbed.Edits{Session: func(r *entity.Session) { r.ExpiresAt = time.Now().UnixMilli() }},
			map[string]fault.Kind{"contexts of a user": gone, "rotate": gone, "session": gone},
		},
		{
			"session of another user",
			testbed.Edits{Session: func(r *entity.Session) { r.User = "user_2" }},
			map[string]fault.Kind{"contexts of a user": gone, "rotate": gone, "session": gone},
		},
		{
			"session of another tenant",
			testbed.Edits{Session: func(r *entity.Session) { r.Tenant = "tenant_2" }},
			map[string]fault.Kind{"contexts of a user": gone, "rotate": gone, "session": gone},
		},
		{
			"refresh family of another application",
			testbed.Edits{Family: func(r *entity.RefreshFamily) { r.Application = "app_2" }},
			map[string]fault.Kind{"refresh": gone},
		},
	}
	for _, right := range table {
		for _, u := range useCases {
			for _, when := range u.moments {
				t.Run(right.name+"/"+u.name+"/"+string(when), func(t *testing.T) {
					if err := u.run(t); err != nil {
						t.Fatalf("before: %v", err)
					}
					l.ApplyEdits(&right.edits, when)
					err := u.run(t)
					l.Restore()
					if want := right.want[u.name]; fault.Of(err) != want {
						t.Errorf("got %v, want %v", err, want)
					}
				})
			}
		}
	}
}

// TestInvariant05KeyStates moves the key version to each state, both before and during an operation.
func TestInvariant05KeyStates(t *testing.T) {
	t.Parallel()
	w, l := testbed.NewEditedFixture(t)
	o := newOperations(w)
	tests := []struct {
		state            keys.State
		encrypt, decrypt fault.Kind
	}{
		{keys.Active, fault.Unknown, fault.Unknown},
		{keys.Deactivated, fault.KeyState, fault.Unknown},
		{keys.Suspended, fault.KeyState, fault.DecryptFailed},
		{keys.Compromised, fault.KeyState, fault.DecryptFailed},
		{keys.Destroyed, fault.KeyState, fault.DecryptFailed},
		{keys.PreActivation, fault.KeyState, fault.DecryptFailed},
		{keys.StateUnknown, fault.KeyState, fault.DecryptFailed},
	}
	for _, tt := range tests {
		for _, when := range []testbed.EditTrigger{testbed.Early, testbed.Late} {
			t.Run(tt.state.String()+"/"+string(when), func(t *testing.T) {
				change := testbed.Edits{Version: func(v *keys.Version) { v.State = tt.state }}
				run := func(operation func(*testing.T) error, want fault.Kind) {
					if err := operation(t); err != nil {
						t.Fatalf("before: %v", err)
					}
					l.ApplyEdits(&change, when)
					err := operation(t)
					l.Restore()
					if fault.Of(err) != want {
						t.Errorf("got %v, want %v", err, want)
					}
				}
				run(o.encryptOnce, tt.encrypt)
				run(o.decryptOnce, tt.decrypt)
				if r := w.Audit.Last.Load(); tt.decrypt != fault.Unknown && r.Cause != "key-state" {
					t.Errorf("recorded the cause %q", r.Cause)
				}
			})
		}
	}
}
