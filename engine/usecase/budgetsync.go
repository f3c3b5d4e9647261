package usecase

import (
	"sync"
	"time"
)

// Spent is the amount that an application has decrypted in a context on one node. Nodes exchange it to enforce
// decryption budgets cluster-wide.
type Spent struct {
	Application string        `json:"application"`
	Context     string        `json:"context"`
	Window      time.Duration `json:"window"`
	Records     int64         `json:"records"`
	Bytes       int64         `json:"bytes"`
}

// unreportedSpending accumulates this node's decryption budget usage until it is sent to the other nodes.
type unreportedSpending struct {
	mu    sync.Mutex
	list  map[budgetKey]*Spent
	ready chan struct{} // signaled when list is not empty
}

func newUnreportedSpending() unreportedSpending {
	return unreportedSpending{list: map[budgetKey]*Spent{}, ready: make(chan struct{}, 1)}
}

func (u *unreportedSpending) add(key budgetKey, window time.Duration, records, bytes int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	s := u.list[key]
	if s == nil {
		s = &Spent{Application: key.application, Context: key.context}
		u.list[key] = s
	}
	s.Window, s.Records, s.Bytes = window, s.Records+records, s.Bytes+bytes
	select {
	case u.ready <- struct{}{}:
	default:
	}
}

// SpentReady returns a channel that is signaled when TakeSpent has usage to report.
func (a *Admission) SpentReady() <-chan struct{} { return a.base.limits.unreported.ready }

// TakeSpent returns the decryption budget usage that this node has accumulated since the last call, for sending to the
// other nodes.
func (a *Admission) TakeSpent() []Spent {
	u := &a.base.limits.unreported
	u.mu.Lock()
	defer u.mu.Unlock()
	list := make([]Spent, 0, len(u.list))
	for _, s := range u.list {
		list = append(list, *s)
	}
	clear(u.list)
	return list
}

// BudgetUsed returns the highest utilization of any decryption budget, where 1 means exhausted.
func (a *Admission) BudgetUsed() float64 { return a.base.limits.budgets.MaxUtilization(a.base.Now()) }

// AddSpent charges decryptions reported by another node to this node's copy of the decryption budgets.
func (a *Admission) AddSpent(list []Spent) {
	now := a.base.Now()
	for _, s := range list {
		a.base.limits.budgets.Charge(budgetKey{s.Application, s.Context}, s.Window, s.Records, s.Bytes, now)
	}
}
