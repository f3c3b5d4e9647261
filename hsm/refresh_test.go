package hsm

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/tools/dev/testenv"
)

// cachingModule hides objects until the next C_Initialize, like a module that caches the token's content.
type cachingModule struct {
	p11.Module
	hidden []pkcs11.ObjectHandle
}

func (m *cachingModule) Initialize() error {
	m.hidden = nil
	return m.Module.Initialize()
}

func (m *cachingModule) Find(s pkcs11.SessionHandle, template []*pkcs11.Attribute) ([]pkcs11.ObjectHandle, error) {
	found, err := m.Module.Find(s, template)
	return slices.DeleteFunc(found, func(h pkcs11.ObjectHandle) bool { return slices.Contains(m.hidden, h) }), err
}

func TestMasterKeyOfAnotherProcessIsFound(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r, cache := newFixture(t), &cachingModule{}
	inject := r.cfg.wrapModule
	r.cfg.Profile = &Profile{Name: "test", Keys: KeysDeriveOnly}
	r.cfg.wrapModule = func(m p11.Module) p11.Module {
		cache.Module = m
		return inject(cache)
	}
	if err := r.open(t).Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	createHidden := func(generation uint32) {
		t.Helper()
		if err := r.do(t.Context(), "test", func(s *session) (err error) {
			cache.hidden, err = r.generate(s, &r.generationSpecs(generation)[0])
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}

	createHidden(2)
	if err := r.FindGeneration(t.Context(), 2); err != nil || !slices.Contains(r.Held(), 2) {
		t.Errorf("FindGeneration: holding %v, error %v", r.Held(), err)
	}

	before := r.faults.Calls("C_Initialize")
	for range 3 {
		if err := r.FindGeneration(t.Context(), 3); err != nil {
			t.Fatal(err)
		}
	}
	if n := r.faults.Calls("C_Initialize") - before; n != 1 {
		t.Errorf("searching for a missing key reinitialized the module %d times, want 1", n)
	}

	createHidden(3) // a rotation must see the key despite the rate limit
	if creator, err := r.Creator(t.Context(), 3); err != nil || creator != keys.ThisCluster {
		t.Errorf("Creator: got %v, %v", creator, err)
	}
}

func TestRefreshLimit(t *testing.T) {
	var l refreshLimit
	now := time.Now()
	for i := range maxFailedRefreshes {
		label := strconv.Itoa(i)
		if !l.allows(label, now) {
			t.Fatalf("refresh %d was denied", i)
		}
		if l.recordFailure(label, now); l.allows(label, now) {
			t.Errorf("refresh %d may be repeated immediately", i)
		}
	}
	if l.allows("another", now) {
		t.Error("the total limit is not enforced")
	}
	if !l.allows(LabelOf(LabelMaster, 2), now) {
		t.Error("the total limit applies to master keys")
	}
	if !l.allows("0", now.Add(refreshWindow)) {
		t.Error("the limit does not expire")
	}
}

// Nodes verify their resident keys every minute. Lost keys must not keep a node from finding their replacements.
func TestLostKeysLeaveRefreshesForNewKeys(t *testing.T) {
	var l refreshLimit
	verifyLostKeys := func(now time.Time) (refreshes int) {
		for i := range 2 * maxFailedRefreshes {
			if label := strconv.Itoa(i); l.allows(label, now) {
				l.recordFailure(label, now)
				refreshes++
			}
		}
		return refreshes
	}
	now := time.Now()
	verifyLostKeys(now)
	now = now.Add(refreshWindow)
	if n := verifyLostKeys(now); n != 1 {
		t.Errorf("the second verification caused %d refreshes, want 1", n)
	}
	if !l.allows("new", now) {
		t.Error("the refresh for a new key was denied")
	}
}
