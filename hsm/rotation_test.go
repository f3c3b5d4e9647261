package hsm

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11/p11test"
	"cryptoserve/tools/dev/testenv"
)

// newTokenWith returns a provisioned HSM that uses a built-in profile.
func newTokenWith(t *testing.T, profile string) *fixture {
	t.Helper()
	r := newFixture(t)
	var err error
	if r.cfg.Profile, err = ProfileNamed(profile); err != nil {
		t.Fatal(err)
	}
	if err := r.open(t).Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	return r
}

// detailOf returns the part of an error that operators see.
func detailOf(err error) string {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return f.Detail
	}
	return ""
}

func TestFailedKeyGenerationNamesItsCause(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	r := newTokenWith(t, "luna")
	for code, row := range ckrTable {
		if row.class == classUnavailable { // starts recovery, which TestGenerationIsCutOff covers
			continue
		}
		r.faults.Set("C_GenerateKey", p11test.Fault{Err: code})
		_, err := r.MakeGeneration(t.Context(), 2)
		r.faults.Clear()
		if got := detailOf(err); !strings.Contains(got, row.name) || !strings.Contains(got, "cs-master-2") {
			t.Errorf("%s: got %v, want a detail naming the return code and cs-master-2", row.name, err)
		}
	}
	if _, err := r.MakeGeneration(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
}

func TestVendorKeyIsRequiredForEveryGeneration(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newTokenWith(t, "luna")
	profile := *r.module.profile
	profile.Made, profile.Advice = []string{LabelMaster}, "addkey --label=cs-master-1"
	r.module.profile = &profile
	r.faults.Set("C_GenerateKey", p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_FUNCTION_NOT_SUPPORTED)})
	for _, generation := range []uint32{2, 11, 21} {
		_, err := r.MakeGeneration(t.Context(), generation)
		want := "--label=" + LabelOf(LabelMaster, generation)
		if !errors.Is(err, ErrNotProvisioned) || !strings.HasSuffix(detailOf(err), want) {
			t.Errorf("generation %d: %v", generation, err)
		}
	}
}

// as changes the cluster on whose behalf the HSM acts.
func (r *fixture) as(cluster Cluster) { r.Token.cfg.Cluster = func() Cluster { return cluster } }

func (r *fixture) mustMake(t *testing.T, generation uint32) KCVs {
	t.Helper()
	kcvs, err := r.MakeGeneration(t.Context(), generation)
	if err != nil {
		t.Fatal(err)
	}
	return kcvs
}

func (r *fixture) mustDelete(t *testing.T, label string) {
	t.Helper()
	withSession(t, r, func(s *session) {
		if err := r.deleteLabel(s, label); err != nil {
			t.Fatal(err)
		}
	})
}

func TestNewObjectsCarryTheClusterID(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newTokenWith(t, "softhsm2")
	r.mustMake(t, 2)
	r.as(Cluster{})
	r.mustMake(t, 3)
	withSession(t, r, func(s *session) {
		for label, want := range map[string]string{
			LabelMaster: "@cluster_1", LabelWrapPrivate: "@cluster_1", LabelWrapSecret: "@cluster_1", LabelNode: "@cluster_1",
			"cs-master-2": "@cluster_1", "cs-master-3": "", // created without a cluster
		} {
			found, err := r.findLabel(s, label)
			if err != nil || len(found) == 0 {
				t.Fatalf("%s: got %v, want no error and an object with this label", label, err)
			}
			for _, h := range found {
				if id, err := readAttribute(r.module, s, h, pkcs11.CKA_ID); err != nil || string(id) != label+want {
					t.Errorf("%s has CKA_ID %q: %v", label, id, err)
				}
			}
		}
	})
}

func TestAnotherClustersKeysAreLeftAlone(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	r := newTokenWith(t, "softhsm2")
	theirs := r.mustMake(t, 2)
	r.mustMake(t, 3)
	r.mustDelete(t, "cs-wrap-secret-3")
	r.as(Cluster{ID: "cluster_2"})
	r.Token.cfg.CheckValue = func(uint32) []byte { return []byte("another.") }
	for _, generation := range []uint32{2, 3} {
		_, err := r.MakeGeneration(t.Context(), generation)
		if !errors.Is(err, ErrNotOwner) || !errors.Is(r.CanMakeGeneration(t.Context(), generation), ErrNotOwner) {
			t.Errorf("generation %d: %v", generation, err)
		}
		if _, err := r.ExpandWith(t.Context(), generation, nil, 32); !errors.Is(err, ErrNoGeneration) {
			t.Errorf("a key with another check value was used: %v", err)
		}
		err = errors.Join(r.DiscardGeneration(t.Context(), generation), r.DropGeneration(t.Context(), generation))
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := r.ReceiveGeneration(t.Context(), 3, Transfer{}); !errors.Is(err, ErrNotOwner) {
		t.Errorf("receive: %v", err)
	}
	if got := r.has(t, "cs-master-"); len(got) != 3 {
		t.Fatalf("the HSM has %v", got)
	}

	r.Token.cfg.CheckValue = func(uint32) []byte { return theirs.Master } // inherited, and the operator confirmed
	if err := r.DropGeneration(t.Context(), 2); err != nil || len(r.has(t, "cs-master-2")) > 0 {
		t.Errorf("the confirmed deletion: %v", err)
	}
}

func TestVendorKeysAreNeverDeleted(t *testing.T) {
	t.Parallel()
	r := newTokenWith(t, "luna")
	provision := func(generation uint32, verify bool) {
		r.as(Cluster{})
		defer r.as(Cluster{ID: "cluster_1"})
		sp := r.generationSpecs(generation)[0]
		sp.private.attributes = slices.Clone(sp.private.attributes)
		for i, a := range sp.private.attributes {
			if a.typ == pkcs11.CKA_VERIFY {
				sp.private.attributes[i].want = verify
			}
		}
		withSession(t, r, func(s *session) {
			if _, err := r.generate(s, &sp); err != nil {
				t.Fatal(err)
			}
		})
	}
	provision(2, true)
	_, err := r.MakeGeneration(t.Context(), 2)
	for _, err := range []error{err, r.CanMakeGeneration(t.Context(), 2), r.ReceiveGeneration(t.Context(), 2, Transfer{})} {
		if !errors.Is(err, ErrNotOwner) || !strings.Contains(detailOf(err), "CKA_VERIFY") {
			t.Errorf("a wrong attribute: %v", err)
		}
	}
	provision(3, false)
	r.faults.Set("C_GenerateKey", p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_FUNCTION_NOT_SUPPORTED)})
	r.mustMake(t, 3)
	err = errors.Join(r.DiscardGeneration(t.Context(), 2), r.DiscardGeneration(t.Context(), 3))
	if got := r.has(t, "cs-master-"); err != nil || len(got) != 3 {
		t.Errorf("the HSM has %v: %v", got, err)
	}
}

func TestHealthCheckCoversEveryGeneration(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newTokenWith(t, "softhsm2")
	for generation := uint32(2); generation <= 4; generation++ {
		r.mustMake(t, generation)
	}
	r.Token.cfg.Wait, r.Token.cfg.noKeyCheck = time.Minute, false
	cycle := func() {
		for range 16 { // the cycle shrinks as generations are unloaded
			r.runHealthCheck(t.Context())
		}
	}
	r.faults.Set("C_Sign", p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_DEVICE_ERROR), After: 1, Times: 1})
	cycle()
	if held := r.Held(); len(held) != 4 {
		t.Fatalf("a transient error unloaded a generation: %v", held)
	}
	r.mustDelete(t, "cs-master-2")
	r.mustDelete(t, "cs-wrap-secret-4")
	cycle()
	if err := r.Load(t.Context()); err != nil || !slices.Equal(r.Held(), []uint32{3, 1}) {
		t.Fatalf("the HSM holds %v: %v", r.Held(), err)
	}
	r.mustDelete(t, LabelWrapPrivate)
	if cycle(); !r.Status().Down {
		t.Error("the HSM is up without the first generation")
	}
}
