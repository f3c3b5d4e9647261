package keyuse_test

import (
	"context"
	"reflect"
	"slices"
	"testing"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/tools/dev/testenv"
)

func wantVerdict(t *testing.T, w *testbed.Fixture, in keyops.VerifyRequest, valid bool) {
	t.Helper()
	if got, err := w.Engine.KeyOps.Verify(t.Context(), w.Call(), &in); err != nil || got.Valid != valid {
		t.Errorf("got %+v, %v, want valid = %v", got, err, valid)
	}
}

func TestVerifyFirstOfThousandVersions(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := testbed.New(t)
	key := w.NewKey(algs.Ed25519, keys.Host)
	genuine, first := newSignature(w, key, "")
	jws, _ := newSignature(w, key, "jws")
	forged := genuine
	forged.Message = []byte("another invoice")

	for _, rotations := range []int{999, 24} { // 1,000 versions, and then exactly the limit
		rotateKey(w, key, rotations)
		wantVerdict(t, w, genuine, true)
		wantVerdict(t, w, forged, false)
	}

	rotateKey(w, key, 1)
	for _, in := range []keyops.VerifyRequest{genuine, forged} {
		_, err := w.Engine.KeyOps.Verify(t.Context(), w.Call(), &in)
		testbed.WantError(t, err, fault.KeyState, "stopped after 1024 of 1025")
		if r := w.Audit.Last.Load(); r.Cause == audit.CauseInvalid {
			t.Errorf("an incomplete search was audited as an invalid signature: %+v", r)
		}
	}

	genuine.KeyID = first
	wantVerdict(t, w, genuine, true)
	wantVerdict(t, w, jws, true)
}

func TestSearchLimitsHSMAttempts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := testbed.New(t)
	in := newMAC(w, w.NewKey(algs.HMACSHA256, keys.HSM))

	rotateKey(w, in.Key, 63)
	if got, err := w.Engine.KeyOps.VerifyMAC(t.Context(), w.Call(), &in); err != nil || !got.Valid {
		t.Errorf("first of 64 versions: %+v, %v", got, err)
	}

	rotateKey(w, in.Key, 1)
	_, err := w.Engine.KeyOps.VerifyMAC(t.Context(), w.Call(), &in)
	testbed.WantError(t, err, fault.KeyState, "stopped after 64 of 65")
	testbed.WantError(t, err, fault.KeyState, "by number (version)")

	// Signatures are verified on the host.
	signed, _ := newSignature(w, w.NewKey(algs.ECDSAP256, keys.HSM), "")
	rotateKey(w, signed.Key, 64)
	wantVerdict(t, w, signed, true)
}

func TestSearchDecryptsWithOldVersion(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	ctx, ops := t.Context(), w.Engine.KeyOps
	key := w.NewKey(algs.ECIESP256, keys.Host)
	out, err := ops.KeyEncrypt(ctx, w.Call(), &keyops.KeyEncryptRequest{Key: key, Plaintext: []byte("invoice")})
	w.Check(err)

	wrong := &keyops.KeyDecryptRequest{Key: key, Ciphertext: out.Ciphertext, AssociatedData: []byte("other")}
	_, generic := ops.KeyDecrypt(ctx, w.Call(), wrong)
	rotateKey(w, key, 20)

	got, err := ops.KeyDecrypt(ctx, w.Call(), &keyops.KeyDecryptRequest{Key: key, Ciphertext: out.Ciphertext})
	if err != nil || string(got.Secret) != "invoice" {
		t.Errorf("got %+v, %v", got, err)
	}

	_, err = ops.KeyDecrypt(ctx, w.Call(), wrong)
	if fault.Of(err) != fault.DecryptFailed || err.Error() != generic.Error() {
		t.Errorf("got %v, want %v", err, generic)
	}
}

// searchAll runs a search in which nothing matches, and calls visit with the number of each version that it tries.
func searchAll(ctx context.Context, w *testbed.Fixture, key string, choice keyuse.VersionChoice, visit func(uint32)) error {
	c := w.Call()
	r := c.Begin(rbac.Verify)
	return testbed.KeyUse(w.Engine).ProcessWithKey(ctx, c, &r, rbac.Verify, key, choice, keys.PurposeSign,
		func(_ context.Context, v *keys.Version, _ algs.Row, _ []string) (bool, error) {
			visit(v.Number)
			return false, nil
		}, nil)
}

func TestSearchOrder(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	key := w.NewKey(algs.Ed25519, keys.Host)
	_, foreign := newSignature(w, w.NewKey(algs.ECDSAP256, keys.Host), "")
	_, first := newSignature(w, key, "")
	rotateKey(w, key, 1)
	_, compromised := newSignature(w, key, "")
	rotateKey(w, key, 18)
	_, newest := newSignature(w, key, "")
	w.Check(w.VersionOperations(w.Owner)["compromise"](compromised))

	usable := []uint32{20, 19, 18, 17, 16, 15, 14, 13, 12, 11, 10, 9, 8, 7, 6, 5, 4, 3, 1}
	for name, tt := range map[string]struct {
		hint   string
		number uint32
		want   []uint32
	}{
		"no hint":             {"", 0, usable},
		"unknown ID":          {"2019\x00signing", 0, usable},
		"another key":         {foreign, 0, usable},
		"compromised version": {compromised, 0, usable},
		"newest version":      {newest, 0, usable},
		"oldest version":      {first, 0, append([]uint32{1}, usable[:18]...)},
		"selected version":    {first, 7, []uint32{7}},
	} {
		var got []uint32
		choice := keyuse.VersionChoice{Number: tt.number, Hint: func() string { return tt.hint }}
		err := searchAll(t.Context(), w, key, choice, func(n uint32) { got = append(got, n) })
		if err != nil || !slices.Equal(got, tt.want) {
			t.Errorf("%s: tried %v, %v, want %v", name, got, err, tt.want)
		}
	}
}

// fillSearchQueue replaces the private queue for version searches with one that has no free slot.
func fillSearchQueue(w *testbed.Fixture) {
	field := reflect.ValueOf(testbed.KeyUse(w.Engine)).Elem().FieldByName("searches")
	full := quota.NewQueue(quota.VersionSearches().WithCapacity(0), 0, 1)
	reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(full))
}

func TestInterruptedSearchHasNoVerdict(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	key := w.NewKey(algs.Ed25519, keys.Host)
	old, _ := newSignature(w, key, "")
	jws, _ := newSignature(w, key, "jws")
	rotateKey(w, key, 4)
	recent, _ := newSignature(w, key, "")
	rotateKey(w, key, 15)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := searchAll(ctx, w, key, keyuse.VersionChoice{}, func(n uint32) {
		if n == 3 {
			cancel()
		}
	})
	testbed.WantError(t, err, fault.Unavailable, "stopped after 18 of 20")
	wantVerdict(t, w, old, true)

	// Only older versions need a place in the queue.
	fillSearchQueue(w)
	wantVerdict(t, w, recent, true)
	wantVerdict(t, w, jws, true)

	_, err = w.Engine.KeyOps.Verify(t.Context(), w.Call(), &old)
	testbed.WantError(t, err, fault.Unavailable, "stopped after 16 of 20")
}

func TestSearchRejectsVersionCompromisedMeanwhile(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	key := w.NewKey(algs.Ed25519, keys.Host)
	_, first := newSignature(w, key, "")
	rotateKey(w, key, 19)

	c := w.Call()
	r := c.Begin(rbac.Verify)
	matched := false
	work := func(_ context.Context, v *keys.Version, _ algs.Row, _ []string) (bool, error) {
		if v.ID != first {
			return false, nil
		}

		matched = true
		w.Check(w.VersionOperations(w.Owner)["compromise"](first))
		return true, nil
	}

	// A node that catches up and searches again finds no match instead.
	noMatch := fault.New(fault.KeyState, "test", "no match")
	err := testbed.KeyUse(w.Engine).ProcessWithKey(t.Context(), c, &r, rbac.Verify, key, keyuse.VersionChoice{},
		keys.PurposeSign, work, noMatch)
	if !matched || fault.Of(err) != fault.KeyState {
		t.Errorf("matched = %v, error = %v, want a match that is rejected", matched, err)
	}
}
