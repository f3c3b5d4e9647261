package encryption

import "sync/atomic"

// CountDecoys returns a counter of subsequent decapsulations with decoy keys.
func (s *Service) CountDecoys() *atomic.Int64 {
	n := new(atomic.Int64)
	for name, d := range s.decoys {
		s.decoys[name] = countingDecoy{d, n}
	}
	return n
}

type countingDecoy struct {
	decapsulator
	n *atomic.Int64
}

func (c countingDecoy) Decapsulate(ciphertext []byte) ([]byte, error) {
	c.n.Add(1)
	return c.decapsulator.Decapsulate(ciphertext)
}

// MessageBudgets returns the number of tracked message budgets.
func (s *Service) MessageBudgets() int {
	n := 0
	s.budgets.byKey.Range(func(any, any) bool {
		n++
		return true
	})
	return n
}

// BudgetLeft returns the number of messages left in this node's lease on a key version. It goes negative by one for
// each call that is waiting for the next lease.
func (s *Service) BudgetLeft(keyID string) int64 {
	if m, ok := s.budgets.byKey.Load(keyID); ok {
		return m.(*messageBudget).remaining.Load()
	}
	return 0
}
