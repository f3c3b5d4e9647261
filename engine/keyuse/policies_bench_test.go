package keyuse

import (
	"fmt"
	"testing"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/internal/policyeval"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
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
			cache, err := policyeval.NewCache()
			if err != nil {
				b.Fatal(err)
			}
			e := &Service{now: time.Now}
			var list []*entity.Policy
			for i := range c.policies {
				list = append(list, &entity.Policy{Name: fmt.Sprintf("p-%d", i), Expression: c.expression, Status: entity.Enabled})
			}
			context := &entity.Context{Name: "user-pii"}
			p := &Plan{Context: context, protectPolicies: policyeval.NewSet(cache.CompileEnabled(list), context, nil, rbac.Encrypt, keys.Protect)}
			row, _ := algs.Lookup(algs.AES256GCM)
			var r audit.Record
			b.ReportAllocs()
			for b.Loop() {
				if _, err := e.CheckPolicies(p, keys.Protect, row, 1024, &r); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
