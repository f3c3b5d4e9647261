package keyuse_test

import (
	"cmp"
	"fmt"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/keyops"
)

// rotateKey proposes the rotations directly, because RotateKey writes audit records and lists every version each time.
func rotateKey(w *testbed.Fixture, key string, times int) {
	ring := testbed.Keyring(w.Engine)
	for range times {
		o := w.Store.View().Tenant(w.App.Tenant).NamedKey(key)
		v := w.Engine.NamedKeys.NewNamedKeyVersion(o, o.NextVersion())
		w.Check(ring.GenerateKeyMaterial(w.T.Context(), o, v))
		w.Propose(command.RotateKey{Version: *v})
	}
}

// newSignature signs with the active version, and returns a request that does not select it.
func newSignature(w *testbed.Fixture, key, format string) (_ keyops.VerifyRequest, keyID string) {
	in := keyops.SignRequest{Key: key, Message: []byte("invoice"), Format: format}
	out, err := w.Engine.KeyOps.Sign(w.T.Context(), w.Call(), &in)
	w.Check(err)
	return keyops.VerifyRequest{SignRequest: in, Signature: out.Signature, JWS: out.JWS}, out.KeyID
}

// newMAC is like newSignature for a MAC.
func newMAC(w *testbed.Fixture, key string) keyops.MACVerifyRequest {
	in := keyops.MACRequest{Key: key, Message: []byte("invoice")}
	out, err := w.Engine.KeyOps.MAC(w.T.Context(), w.Call(), &in)
	w.Check(err)
	return keyops.MACVerifyRequest{MACRequest: in, MAC: out.MAC}
}

// BenchmarkVerifyNewest measures verifications that select no key version and match the newest, without audit writes.
func BenchmarkVerifyNewest(b *testing.B) {
	for _, versions := range []int{1, 2, 100} {
		for _, format := range []string{"", "jws", "mac"} {
			b.Run(fmt.Sprintf("%s/versions=%d", cmp.Or(format, "signature"), versions), func(b *testing.B) {
				w := testbed.New(b, func(c *engine.Config) { c.AuditLog = testbed.InstantLog{} })
				verify := newestVerifier(w, format, versions)

				b.ReportAllocs()
				for b.Loop() {
					if got, err := verify(); err != nil || !got.Valid {
						b.Fatalf("got %+v, %v", got, err)
					}
				}
			})
		}
	}
}

func newestVerifier(w *testbed.Fixture, format string, versions int) func() (keyops.VerifyResult, error) {
	ctx, app := w.T.Context(), w.Call().Subject
	if format == "mac" {
		key := w.NewKey(algs.HMACSHA256, keys.Host)
		rotateKey(w, key, versions-1)
		in := newMAC(w, key)
		return func() (keyops.VerifyResult, error) { return w.Engine.KeyOps.VerifyMAC(ctx, testbed.CallOf(app), &in) }
	}

	key := w.NewKey(algs.Ed25519, keys.Host)
	rotateKey(w, key, versions-1)
	in, _ := newSignature(w, key, format)
	return func() (keyops.VerifyResult, error) { return w.Engine.KeyOps.Verify(ctx, testbed.CallOf(app), &in) }
}
