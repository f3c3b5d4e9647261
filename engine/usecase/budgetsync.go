package usecase

import (
	"sync"
	"time"
)

// Spent is what an application has decrypted in a context on one node, for the budgets that other nodes keep.
type Spent struct {
	Application string        `json:"application"`
	Context     string        `json:"context"`
	Window      time.Duration `json:"window"`
	Records     int64         `json:"records"`
	Bytes       int64         `json:"bytes"`
}

// unreportedSpending is what the other nodes have not been told yet.
type unreportedSpending struct {
	mu    sync.Mutex
	list  map[budgetKey]*Spent
	ready chan struct{} // holds a value while there is something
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

// SpentReady gets a value when TakeSpent has something to tell.
func (a *Admission) SpentReady() <-chan struct{} { return a.base.limits.unreported.ready }

// TakeSpent returns what this node has let pass for budgets since the last call.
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

// BudgetUsed returns how much of its budget for decryption the application has used that is nearest to it; 1 is all.
func (a *Admission) BudgetUsed() float64 { return a.base.limits.budgets.MaxUtilization(a.base.Now()) }

// AddSpent counts what another node has let pass.
func (a *Admission) AddSpent(list []Spent) {
	now := a.base.Now()
	for _, s := range list {
		a.base.limits.budgets.Charge(budgetKey{s.Application, s.Context}, s.Window, s.Records, s.Bytes, now)
	}
}
