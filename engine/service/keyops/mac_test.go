package keyops_test

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/policies"
)

func mac(w *testbed.Fixture, key string, version uint32) (keyops.MACResult, error) {
	return w.Engine.KeyOps.MAC(w.T.Context(), w.Call(), &keyops.MACRequest{Key: key, Version: version, Message: []byte("m")})
}

// A MAC under a version that is selected by number does not change with rotations or periodic tasks.
func TestMACVersionSurvivesRotation(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ctx := t.Context()
	for _, protection := range []keys.Protection{keys.Host, keys.HSM} {
		key := w.NewKey(algs.HMACSHA256, protection)
		stored, err := mac(w, key, 1)
		w.Check(err)
		for range 2 {
			w.Check(testbed.Second(w.Engine.NamedKeys.RotateKey(ctx, w.Owner(), key)))
		}
		w.SkipAhead(10 * 365 * 24 * time.Hour)
		w.MustRunTasks()
		if got, err := mac(w, key, 0); err != nil || got.Version != 3 || bytes.Equal(got.MAC, stored.MAC) {
			t.Errorf("%s: active version: %+v, %v", protection, got, err)
		}
		if got, err := mac(w, key, 1); err != nil || got.KeyID != stored.KeyID || !bytes.Equal(got.MAC, stored.MAC) {
			t.Errorf("%s: version 1: %+v, %v", protection, got, err)
		}
		batch, err := w.Engine.KeyOps.MACBatch(ctx, w.Call(), &keyops.MACBatchRequest{Key: key, Version: 1, Items: testbed.Items("", "m")})
		if err != nil || batch.Version != 1 || batch.Failed() != 0 || !bytes.Equal(batch.Items[1].Data, stored.MAC) {
			t.Errorf("%s: batch: %+v, %v", protection, batch, err)
		}
		if r := w.Audit.Last.Load(); r.Resource != key || r.Context != "user-pii" || r.KeyID != stored.KeyID || len(r.Items) != 2 {
			t.Errorf("%s: recorded %+v", protection, r)
		}
		w.Flush()
		if u := w.CommittedUsage(stored.KeyID); u.Protected != 1 || u.Processed != 3 {
			t.Errorf("%s: usage of version 1: %+v", protection, u)
		}
		for version, want := range map[uint32]bool{0: true, 1: true, 2: false} {
			got, err := w.Engine.KeyOps.VerifyMAC(ctx, w.Call(), &keyops.MACVerifyRequest{
				MACRequest: keyops.MACRequest{Key: key, Version: version, Message: []byte("m")}, MAC: stored.MAC,
			})
			if err != nil || got.Valid != want {
				t.Errorf("%s: verify with version %d: %+v, %v", protection, version, got, err)
			}
		}
	}
}

func TestMACVersionStates(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	key := w.NewKey(algs.HMACSHA256, keys.Host)
	first, err := mac(w, key, 1)
	w.Check(err)
	if _, err := mac(w, key, 2); !errors.Is(err, fault.NotFound) {
		t.Errorf("a future version: %v", err)
	}
	change := w.VersionOperations(w.Owner)
	minimum := func(n uint32) func(string) error {
		return func(string) error {
			return testbed.Second(w.Engine.KeyVersions.SetKeyMinimum(t.Context(), w.Owner(), key, n))
		}
	}
	for i, step := range []struct {
		change func(id string) error
		want   fault.Kind
	}{
		{change["suspend"], fault.KeyState},
		{change["resume"], fault.Unknown},
		{func(string) error { return testbed.Second(w.Engine.NamedKeys.RotateKey(t.Context(), w.Owner(), key)) }, fault.Unknown},
		{minimum(2), fault.KeyState},
		{minimum(1), fault.Unknown},
		{func(id string) error {
			return testbed.Second(w.Engine.KeyVersions.DestroyVersion(t.Context(), testbed.Forced(w.Owner()), id, "why", nil))
		}, fault.KeyState},
		{change["cancel"], fault.Unknown},
		{change["compromise"], fault.KeyState},
	} {
		w.Check(step.change(first.KeyID))
		if _, err := mac(w, key, 1); fault.Of(err) != step.want {
			t.Errorf("step %d: %v", i, err)
		}
	}
}

// A small request cannot ask for a response of many megabytes.
func TestMACBatchOutputLimit(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	key := w.NewKey(algs.KMAC128, keys.Host)
	for _, c := range []struct {
		items, bytes int
		want         fault.Kind
	}{
		{4, 64 << 10, fault.Unknown},
		{5, 64 << 10, fault.Malformed},
		{encryption.MaxBatch, 256, fault.Unknown},
		{encryption.MaxBatch, 512, fault.Malformed},
	} {
		in := &keyops.MACBatchRequest{Key: key, OutputBytes: c.bytes, Items: make([]encryption.BatchItem, c.items)}
		if _, err := w.Engine.KeyOps.MACBatch(t.Context(), w.Call(), in); fault.Of(err) != c.want {
			t.Errorf("%d MACs of %d bytes: %v", c.items, c.bytes, err)
		}
	}
}

// A policy for crypto.mac applies to each item of a batch.
func TestMACBatchPolicies(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	key := w.NewKey(algs.HMACSHA256, keys.Host)
	w.PutPolicy(policies.PolicySpec{Name: "small", Expression: "data.size < 3", Operations: []string{"crypto.mac"}})
	out, err := w.Engine.KeyOps.MACBatch(t.Context(), w.Call(), &keyops.MACBatchRequest{Key: key, Items: testbed.Items("long", "a")})
	w.Check(err)
	if denied := out.Items[0]; !errors.Is(denied.Err, fault.Forbidden) || denied.Data != nil || out.Items[1].Data == nil {
		t.Errorf("results %+v", out.Items)
	}
	for want, list := range map[fault.Kind][]encryption.BatchItem{
		fault.Forbidden: testbed.Items("long"), fault.Malformed: nil, fault.TooLarge: make([]encryption.BatchItem, encryption.MaxBatch+1),
	} {
		if _, err := w.Engine.KeyOps.MACBatch(t.Context(), w.Call(), &keyops.MACBatchRequest{Key: key, Items: list}); !errors.Is(err, want) {
			t.Errorf("%d items: %v", len(list), err)
		}
	}
}
