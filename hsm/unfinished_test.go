package hsm

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/tools/dev/testenv"
)

// destroyFromPair deletes one key of a key pair.
func destroyFromPair(t *testing.T, r *fixture, label string, class uint) {
	t.Helper()
	withSession(t, r, func(s *session) {
		found, err := r.module.Find(s.handle, []*pkcs11.Attribute{
			pkcs11.NewAttribute(pkcs11.CKA_LABEL, label), pkcs11.NewAttribute(pkcs11.CKA_CLASS, class),
		})
		if err != nil || len(found) != 1 {
			t.Fatalf("find %s: %v, %v", label, found, err)
		}

		if err := r.module.DestroyObject(s.handle, found[0]); err != nil {
			t.Fatal(err)
		}
	})
}

// withPartialNodeKey returns a token that has cluster keys, none of them loaded, and lacks one key of the node key pair.
func withPartialNodeKey(t *testing.T, missing uint) (*fixture, KCVs) {
	t.Helper()
	r := newToken(t)
	kcvs := r.KeyCheckValues()
	destroyFromPair(t, r, LabelNode, missing)
	r.closeNow(t)

	return r.open(t), kcvs
}

func TestUnfinishedNodeKeyIsReplacedInJoin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := openJoiner(t)
	destroyLabel(t, r, LabelJoin)
	destroyFromPair(t, r, LabelNode, pkcs11.CKO_PRIVATE_KEY)

	if _, err := r.PrepareJoin(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestUnfinishedNodeKeyIsReplacedInRecovery(t *testing.T) {
	t.Parallel()
	r, kcvs := withPartialNodeKey(t, pkcs11.CKO_PRIVATE_KEY)
	if err := r.Load(t.Context()); !errors.Is(err, fault.Conflict) {
		t.Fatalf("Load: got %v, want Conflict", err)
	}

	if err := r.Recover(t.Context(), 1, Transfer{KeyCheckValues: kcvs}, nil); err != nil {
		t.Fatal(err)
	}
	r.mustExpand(t)
}

func TestUnfinishedNodeKeyWithoutKeyMaterialIsReplaced(t *testing.T) {
	t.Parallel()
	r, kcvs := withPartialNodeKey(t, pkcs11.CKO_PRIVATE_KEY)
	withSession(t, r, func(s *session) {
		template := append(r.nodeSpec().private.template(LabelNode),
			pkcs11.NewAttribute(pkcs11.CKA_EC_PARAMS, []byte{}), pkcs11.NewAttribute(pkcs11.CKA_VALUE, []byte{}))
		if _, err := r.module.unchecked().CreateObject(s.handle, template); err != nil {
			t.Fatal(err)
		}
	})

	if err := r.AdoptKeys(t.Context(), kcvs); err != nil {
		t.Fatal(err)
	}
}

func TestUnfinishedNodeKeyKeepsPrivateKey(t *testing.T) {
	t.Parallel()
	r, kcvs := withPartialNodeKey(t, pkcs11.CKO_PUBLIC_KEY)

	err := r.AdoptKeys(t.Context(), kcvs)
	if !errors.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "vendor utility") {
		t.Errorf("AdoptKeys: got %v, want Conflict with a fix", err)
	}
	if left := r.has(t, LabelNode); len(left) != 1 {
		t.Errorf("the token has %v, want the private key", left)
	}
}

func TestUnfinishedJoinKeyDeletionIsResumed(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, class := range []uint{pkcs11.CKO_PUBLIC_KEY, pkcs11.CKO_PRIVATE_KEY} {
		r := openJoiner(t)
		withSession(t, r, func(s *session) {
			if err := r.unwrapKeys("test", s, &transferTemplate.transfer, &joinSpec, r.generationSpecs(1)); err != nil {
				t.Fatal(err)
			}
		})
		destroyFromPair(t, r, LabelJoin, class)

		r.mustReceive(t)
	}
}

// Without a login, a search finds only the public key of a complete pair.
func TestUnfinishedNodeKeyIsNotAssumedAfterLostLogin(t *testing.T) {
	t.Parallel()
	r := provisionedFixture(t).open(t)
	withSession(t, r, func(s *session) {
		if err := r.module.Logout(s.handle); err != nil {
			t.Fatal(err)
		}
	})

	if err := r.DiscardUnfinishedNodeKey(t.Context()); err != nil {
		t.Fatal(err)
	}

	r.closeNow(t)
	r.load(t)
}

func TestUnfinishedJoinKeepsKeysAfterFailedSync(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := openJoiner(t)
	r.Token.cfg.AfterLogin = func() error {
		if r.keys.Load() != nil { // cs-join is already deleted
			return os.ErrPermission
		}
		return nil
	}

	if err := r.ReceiveKeys(t.Context(), transferTemplate.transfer); !errors.Is(err, os.ErrPermission) {
		t.Fatalf("got %v, want a failed sync", err)
	}

	r.closeNow(t)
	r.open(t).mustReceive(t)
}
