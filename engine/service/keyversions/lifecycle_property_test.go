package keyversions_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

// TestInvariant06WhatWasEncryptedStaysReadable applies random key lifecycle operations. After each one, every frame
// written so far must decrypt if and only if its key version allows decryption. Only destruction is irreversible.
func TestInvariant06WhatWasEncryptedStaysReadable(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	w := testbed.New(t, testbed.NoWait)
	w.Owner()
	number := 0
	rapid.Check(t, func(t *rapid.T) {
		number++
		m := &lifecycleModel{w: w, context: fmt.Sprintf("life-%d", number), minimum: 0}
		format := uint8(rapid.SampledFrom([]int{3, 4}).Draw(t, "format"))
		w.NewContext(w.Tenant, contexts.ContextSpec{Name: m.context, Format: format})
		app := w.NewApplication(w.Tenant, m.context, m.context)
		if m.permitted = rapid.Bool().Draw(t, "permitted"); m.permitted {
			w.Propose(command.ChangeApplication{Tenant: w.Tenant, Application: app.ID, Before: app.Grants, Grants: []entity.Grant{
				{Context: m.context, Encrypt: true, Decrypt: true, Compromised: true},
			}})
		}
		m.call = func() *usecase.Call { return testbed.CallOf(testbed.Subject(app)) }
		m.encrypt(t)
		acts := map[string]func(*rapid.T){"": m.check, "encrypt": m.encrypt, "rotate": m.rotate, "minimum": m.setMinimum, "time": m.time}
		for name, act := range w.VersionOperations(w.Owner) {
			acts[name] = func(t *rapid.T) { m.apply(t, act) }
		}
		t.Repeat(acts)
	})
}

// lifecycleModel models one context, its frames, and their expected state.
type lifecycleModel struct {
	w         *testbed.Fixture
	context   string
	call      func() *usecase.Call
	permitted bool
	minimum   uint32
	frames    []modelFrame
	salts     map[string][]byte // by version ID
}

type modelFrame struct {
	ciphertext []byte
	plaintext  string
	keyID      string
}

func (m *lifecycleModel) versions() []*keys.Version {
	return m.w.Store.View().Tenant(m.w.Tenant).ContextVersions(m.context)
}

func (m *lifecycleModel) encrypt(t *rapid.T) {
	plaintext := fmt.Sprintf("%s/%d", m.context, len(m.frames))
	out, err := m.w.Engine.Encryption.Encrypt(m.w.T.Context(), m.call(), &encryption.EncryptRequest{Context: m.context, Plaintext: []byte(plaintext)})
	active := m.w.Version(m.w.ActiveKey(m.context))
	if protects := active.State == keys.Active && active.DestroyAt == 0; (err == nil) != protects {
		t.Fatalf("encrypt with a version that is %s: %v", active.State, err)
	}
	if err == nil {
		m.frames = append(m.frames, modelFrame{out.Ciphertext, plaintext, out.KeyID})
	}
}

func (m *lifecycleModel) rotate(t *rapid.T) {
	if len(m.versions()) > 6 {
		t.Skip("enough versions")
	}
	if _, err := m.w.Engine.Contexts.RotateContext(m.w.T.Context(), m.w.Owner(), m.context); err != nil {
		t.Fatal(err)
	}
	m.encrypt(t)
}

func (m *lifecycleModel) setMinimum(t *rapid.T) {
	minimum := uint32(rapid.IntRange(0, len(m.versions())).Draw(t, "minimum"))
	if _, err := m.w.Engine.KeyVersions.SetContextMinimum(m.w.T.Context(), m.w.Owner(), m.context, minimum); err != nil {
		t.Fatal(err)
	}
	m.minimum = minimum
}

// apply runs a lifecycle operation on a version. Rejection because of the version's state is not a failure.
func (m *lifecycleModel) apply(t *rapid.T, act func(id string) error) {
	all := m.versions()
	v := all[rapid.IntRange(0, len(all)-1).Draw(t, "version")]
	if err := act(v.ID); err != nil && !errors.Is(err, fault.KeyState) && !errors.Is(err, fault.Conflict) {
		t.Fatalf("got %v, want nil, KeyState or Conflict", err)
	}
}

// time runs the tasks that are due and sweeps the caches.
func (m *lifecycleModel) time(t *rapid.T) {
	if m.salts == nil {
		m.salts = map[string][]byte{}
	}
	for _, v := range m.versions() {
		if len(v.Salt) > 0 {
			m.salts[v.ID] = v.Salt
		}
	}
	m.w.Clock.Add(int64(time.Second))
	if err := m.w.Engine.Periodic.RunTasks(m.w.T.Context()); err != nil {
		t.Fatal(err)
	}
	m.w.Engine.Periodic.MaintainCaches()
}

func (m *lifecycleModel) check(t *rapid.T) {
	for _, f := range m.frames {
		v := m.w.Version(f.keyID)
		processes := v.DestroyAt == 0 && v.Number >= m.minimum &&
			(v.State == keys.Active || v.State == keys.Deactivated || v.State == keys.Compromised && m.permitted)
		derived := 0
		m.w.HSM.OnExpand = func([]byte, sensitive.Bytes) { derived++ }
		out, err := m.w.Engine.Encryption.Decrypt(m.w.T.Context(), m.call(), &encryption.DecryptRequest{Context: m.context, Ciphertext: f.ciphertext})
		m.w.HSM.OnExpand = nil
		switch {
		case processes && (err != nil || string(out.Plaintext) != f.plaintext):
			t.Fatalf("a frame of version %d, which is %s: %v", v.Number, v.State, err)
		case !processes && (!errors.Is(err, fault.DecryptFailed) || derived > 0):
			t.Fatalf("a frame of version %d, which is %s: %v, %d keys derived", v.Number, v.State, err, derived)
		}
	}
	for _, v := range m.versions() {
		if v.State != keys.Destroyed {
			continue
		}
		if salt := m.salts[v.ID]; len(salt) > 0 {
			for _, other := range m.versions() {
				if bytes.Equal(other.Salt, salt) {
					t.Fatalf("the salt of version %d, which is destroyed, stands in version %d", v.Number, other.Number)
				}
			}
		}
		if len(v.Salt)+len(v.Sealed)+len(v.Wrapped) > 0 || cachedCopies(m.w.Engine, v.ID) > 0 {
			t.Fatalf("version %d is destroyed and has key material left", v.Number)
		}
	}
}
