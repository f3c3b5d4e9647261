package hsm

import (
	"errors"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
)

// newTokenWith returns a provisioned HSM that uses a built-in profile.
func newTokenWith(t *testing.T, profile string) *rig {
	t.Helper()
	r := newRig(t)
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
	r := newTokenWith(t, "luna")
	for code, row := range ckrs {
		if row.class == classGone { // starts recovery, which TestGenerationIsCutOff covers
			continue
		}
		r.faults.Set("C_GenerateKey", p11.Fault{Err: code})
		_, err := r.MakeGeneration(t.Context(), 2)
		r.faults.Clear()
		if got := detailOf(err); !strings.Contains(got, row.name) || !strings.Contains(got, "cs-master-2") {
			t.Errorf("%s: %v", row.name, err)
		}
	}
	if _, err := r.MakeGeneration(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
}

func TestVendorKeyIsRequiredForEveryGeneration(t *testing.T) {
	r := newTokenWith(t, "luna")
	profile := *r.module.profile
	profile.Made, profile.Mend = []string{LabelMaster}, "addkey --label=cs-master-1"
	r.module.profile = &profile
	r.faults.Set("C_GenerateKey", p11.Fault{Err: pkcs11.Error(pkcs11.CKR_FUNCTION_NOT_SUPPORTED)})
	for _, generation := range []uint32{2, 11, 21} {
		_, err := r.MakeGeneration(t.Context(), generation)
		want := "--label=" + LabelOf(LabelMaster, generation)
		if !errors.Is(err, ErrNotProvisioned) || !strings.HasSuffix(detailOf(err), want) {
			t.Errorf("generation %d: %v", generation, err)
		}
	}
}
