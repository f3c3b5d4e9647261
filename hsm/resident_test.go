package hsm

import (
	"crypto/ecdh"
	"crypto/rand"
	"errors"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/tools/dev/testenv"
)

// residentFixture is a provisioned derive-only HSM.
type residentFixture struct {
	*fixture
	cluster Cluster
	full    bool // key generation creates its object and then fails with CKR_DEVICE_MEMORY
}

type fullModule struct {
	p11.Module
	full *bool
}

func (m fullModule) GenerateKey(s pkcs11.SessionHandle, how p11.Mechanism, a []*pkcs11.Attribute) (
	pkcs11.ObjectHandle, error) {
	h, err := m.Module.GenerateKey(s, how, a)
	if *m.full {
		return 0, pkcs11.Error(pkcs11.CKR_DEVICE_MEMORY)
	}
	return h, err
}

func newResidentFixture(t *testing.T) *residentFixture {
	r := &residentFixture{fixture: newFixture(t), cluster: Cluster{ID: "cluster_1"}}
	r.cfg.Profile = &Profile{Name: "test", Keys: KeysDeriveOnly}
	r.cfg.Cluster = func() Cluster { return r.cluster }
	r.cfg.AfterLogin = r.store.Sync
	r.cfg.wrapModule = func(m p11.Module) p11.Module { return fullModule{m, &r.full} }
	if err := r.open(t).Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *residentFixture) newResident(t *testing.T, name algs.Name) (public, blob []byte, label string) {
	t.Helper()
	public, blob, err := r.GenerateKey(t.Context(), "", name)
	if err != nil {
		t.Fatal(err)
	}
	return public, blob, keys.ResidentLabel(blob)
}

// change modifies the HSM as another application would, without updating the key cache.
func (r *residentFixture) change(t *testing.T, f func(*session) error) {
	t.Helper()
	if err := r.do(t.Context(), "test", f); err != nil {
		t.Fatal(err)
	}
}

func (r *residentFixture) addUnder(t *testing.T, name algs.Name, label string) (h pkcs11.ObjectHandle) {
	t.Helper()
	r.change(t, func(s *session) error {
		made, err := r.generate(s, r.residentSpec(keyKindsByName[name], label))
		if err == nil {
			h = made[len(made)-1]
		}
		return err
	})
	return h
}

func (r *residentFixture) requireCreator(t *testing.T, label string, want keys.Creator) {
	t.Helper()
	if listed, err := r.ResidentKeys(t.Context()); err != nil || listed[label] != want {
		t.Errorf("the creator of %s is %d, want %d: %v", label, listed[label], want, err)
	}
}

func TestResidentKeyFailures(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	r := newResidentFixture(t)
	peer, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	for name, use := range map[algs.Name]func(public, blob []byte) error{
		algs.ECDSAP256: func(public, blob []byte) error {
			_, err := r.SignDigest(ctx, algs.ECDSAP256, blob, public, algs.SHA256, 0, []byte(strings.Repeat("d", 32)))
			return err
		},
		algs.ECDHP256: func(_, blob []byte) error {
			_, err := r.Agree(ctx, algs.ECDHP256, blob, peer.PublicKey().Bytes())
			return err
		},
		algs.HMACSHA256: func(_, blob []byte) error { _, err := r.MAC(ctx, algs.HMACSHA256, blob, nil); return err },
		algs.AES256GCM:  func(_, blob []byte) error { _, err := r.EncryptGCM(ctx, blob, []byte("x"), nil); return err },
	} {
		t.Run(string(name), func(t *testing.T) {
			public, blob, label := r.newResident(t, name)
			require := func(want error) {
				t.Helper()
				for _, err := range []error{use(public, blob), r.CheckKey(ctx, name, blob, public)} {
					if !errors.Is(err, want) || fault.Of(err) != fault.KeyState || !strings.Contains(err.Error(), label) {
						t.Errorf("got %v, want %v", err, want)
					}
				}
			}
			// A cached handle that now belongs to another key must not produce a result.
			other := r.addUnder(t, name, label)
			held := r.ring.find(residentID(label))
			held.handle = other
			r.ring.release(held)
			require(ErrDuplicateLabel)

			r.change(t, func(s *session) error { return r.deleteLabel(s, label) })
			r.addUnder(t, name, label)
			require(ErrKeyReplaced)

			r.change(t, func(s *session) error { return r.deleteLabel(s, label) })
			require(ErrKeyMissing)
			r.mustExpand(t)
		})
	}
}

func TestFullHSMRejectsResidentKey(t *testing.T) {
	t.Parallel()
	r := newResidentFixture(t)
	r.full = true
	if _, _, err := r.GenerateKey(t.Context(), "", algs.HMACSHA256); !errors.Is(err, ErrFull) || fault.Of(err).Retryable() {
		t.Errorf("got %v, want ErrFull", err)
	}
	if left, err := r.ResidentKeys(t.Context()); err != nil || len(left) > 0 {
		t.Errorf("the failed generation left %v: %v", left, err)
	}
}

func TestOnlyMarkedKeysAreDropped(t *testing.T) {
	t.Parallel()
	r := newResidentFixture(t)
	ctx := t.Context()
	for unmark, want := range map[bool]keys.Creator{false: keys.NoObjects, true: keys.ThisCluster} {
		_, blob, err := r.GenerateRecordedKey(ctx, "", algs.ECDSAP256, func(string) error { return nil })
		label := keys.ResidentLabel(blob)
		if unmark {
			err = errors.Join(err, r.UnmarkKey(ctx, label))
		}
		if err := errors.Join(err, r.DropMarkedKey(ctx, label)); err != nil {
			t.Fatal(err)
		}
		r.requireCreator(t, label, want)
		r.change(t, func(s *session) error {
			markers, err := r.findLabel(s, markerLabel(label))
			if len(markers) > 0 {
				t.Errorf("got %d markers, want none", len(markers))
			}
			return err
		})
	}
}

func TestInvariant14OnlyOwnResidentKeysAreDeleted(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	r := newResidentFixture(t)
	ctx := t.Context()
	for _, c := range []struct {
		creator, dropper Cluster
		want             keys.Creator
	}{
		{Cluster{ID: "a"}, Cluster{ID: "a"}, keys.NoObjects},
		{Cluster{ID: "a"}, Cluster{ID: "b"}, keys.OtherCluster},
		{Cluster{}, Cluster{ID: "a"}, keys.NoObjects},
		{Cluster{}, Cluster{ID: "a", Inherited: true}, keys.UnknownCreator},
	} {
		r.cluster = c.creator
		_, _, label := r.newResident(t, algs.ECDSAP256)
		r.cluster = c.dropper
		if err := r.DropKey(ctx, label); err != nil {
			t.Fatal(err)
		}
		if err := r.DropOrphan(ctx, label, false); errors.Is(err, ErrNotOwner) != (c.want != keys.NoObjects) {
			t.Errorf("%+v: DropOrphan returned %v", c, err)
		}
		r.requireCreator(t, label, c.want)
		if err := r.DropOrphan(ctx, label, true); err != nil {
			t.Fatal(err)
		}
		r.requireCreator(t, label, keys.NoObjects)
	}
	if err := r.DropOrphan(ctx, LabelMaster, true); !errors.Is(err, fault.Malformed) {
		t.Errorf("deleting the master key as an orphan: %v", err)
	}
}

func TestResidentKeyOnFullProfile(t *testing.T) {
	t.Parallel()
	r := &residentFixture{fixture: newToken(t)}
	blob := keys.NewResident()
	r.addUnder(t, algs.HMACSHA256, keys.ResidentLabel(blob))
	if err := r.CheckKey(t.Context(), algs.HMACSHA256, blob, nil); err != nil {
		t.Error(err)
	}
}
