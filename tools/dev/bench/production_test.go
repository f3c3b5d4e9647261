package bench

import "testing"

// Policy rules that every benchmark request satisfies. The plan caches the result of the first, but not of the second.
const (
	staticRule = "algorithm.security_bits >= 112"
	sizeRule   = "data.size <= 1099511627776"
)

// prepareAsProduction gives a new node what a production node always has: policies and a backup.
func (s *server) prepareAsProduction(b *testing.B) {
	s.addPolicy(b, "strength", staticRule)
	s.addPolicy(b, "size", sizeRule)
	s.createBackup(b)
}

// addPolicy enforces a rule in the given contexts, or in all of them.
func (s *server) addPolicy(b *testing.B, name, rule string, contexts ...string) {
	policy := object{"name": name, "expression": rule, "enforcement": "enforce"}
	if len(contexts) > 0 {
		policy["contexts"] = contexts
	}
	fatalIf(b, s.call(s.owner, "/api/v1/policies", policy, nil))
}

func (s *server) createBackup(b *testing.B) {
	fatalIf(b, s.call(s.owner, "/api/v1/backups", object{}, nil))
}
