package keyuse_test

import (
	"fmt"
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/policies"
)

// BenchmarkDecide measures the policy overhead of a key operation with no policies, with static policies, and with a
// policy that is evaluated on every call.
func BenchmarkDecide(b *testing.B) {
	const fixed = "context.sensitivity != 'critical' || algorithm.key_bits >= 256"
	const dynamic = "data.size <= 1048576 || algorithm.key_bits >= 256"
	for _, c := range []struct {
		name, expression string
		policies         int
	}{{"none", fixed, 0}, {"fixed", fixed, 1}, {"fixed", fixed, 100}, {"dynamic", dynamic, 1}} {
		b.Run(fmt.Sprintf("%s=%d", c.name, c.policies), func(b *testing.B) {
			w := testbed.New(b)
			for i := range c.policies {
				w.PutPolicy(policies.PolicySpec{Name: fmt.Sprintf("p-%d", i), Expression: c.expression})
			}
			p, err := testbed.KeyUse(w.Engine).Authorize(w.Call(), rbac.Encrypt, "user-pii")
			w.Check(err)
			row, _ := algs.Lookup(algs.AES256GCM)
			var r audit.Record
			b.ReportAllocs()
			for b.Loop() {
				if _, err := testbed.KeyUse(w.Engine).CheckPolicies(p, keys.Protect, row, 1024, &r); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
