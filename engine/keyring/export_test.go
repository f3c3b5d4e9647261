package keyring

import "cryptoserve/engine/record/keys"

// UsageCounters returns the number of key versions with a usage counter on this node.
func (s *Service) UsageCounters() int {
	n := 0
	s.counters.byKey.Range(func(any, any) bool {
		n++
		return true
	})
	return n
}

// CountUse returns a function that records one use of v, as a request does.
func (s *Service) CountUse(v *keys.Version) func() { return func() { s.CountProcess(v) } }
