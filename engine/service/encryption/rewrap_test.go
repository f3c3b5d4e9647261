package encryption_test

import (
	"errors"
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/encryption"
)

// A change made while a batch is in progress applies to every item.
func TestRewrapBatchRechecksItems(t *testing.T) {
	t.Parallel()
	w, l := testbed.NewFencedFixture(t)
	old := string(w.MustEncrypt("user-pii", "secret", "").Ciphertext)
	rewrap := func() (encryption.BatchResult, error) {
		c := w.Call()
		if err := w.Engine.Admission.CatchUp(t.Context(), c, rbac.RewrapBatch); err != nil { // as the API does
			return encryption.BatchResult{}, err
		}
		return w.Engine.Encryption.RewrapBatch(t.Context(), c, &encryption.BatchRequest{Context: "user-pii", Items: testbed.Items(old, "no frame", old)})
	}
	l.Reset()
	if _, err := rewrap(); err != nil {
		t.Fatal(err)
	}
	last := l.Leases // the check after the work

	l.Reset()
	rotated := ""
	l.AtLease = func(n int) {
		if n == last {
			rotated = w.Rotate("user-pii").Version.ID
		}
	}
	out, err := rewrap()
	if err != nil || out.Items[0].KeyID != rotated || out.Items[2].KeyID != rotated || !errors.Is(out.Items[1].Err, fault.DecryptFailed) {
		t.Fatalf("rotated to %s: %+v, %v", rotated, out.Items, err)
	}
	for _, i := range []int{0, 2} {
		if got, err := w.Decrypt("user-pii", out.Items[i].Data, ""); err != nil || string(got.Plaintext) != "secret" {
			t.Errorf("item %d: got %q, %v, want the original plaintext", i, got.Plaintext, err)
		}
	}

	l.Reset()
	l.AtLease = func(n int) {
		if n == last {
			l.CaughtUp = 0
		}
	}
	l.Edits = &testbed.Edits{Version: func(v *keys.Version) { v.State = keys.Suspended }}
	if out, err := rewrap(); fault.Of(err) == fault.Unknown && (out.Items[0].Err == nil || out.Items[0].Data != nil) {
		t.Errorf("rewrap with a suspended key: got %+v, %v, want an error and no data", out.Items, err)
	}

	l.Reset()
	l.AtLease = func(n int) {
		if n == last {
			l.CaughtUp = 0
		}
	}
	l.Edits = &testbed.Edits{Application: func(a *entity.Application) { a.Grants = nil }}
	if out, err := rewrap(); !errors.Is(err, fault.Forbidden) || out.Items != nil {
		t.Errorf("grants taken: %+v, %v", out.Items, err)
	}
}
