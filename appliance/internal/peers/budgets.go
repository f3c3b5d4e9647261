package peers

import (
	"context"
	"errors"
	"slices"
	"time"

	"cryptoserve/engine/usecase"
)

const (
	// budgetBatchDelay is how long a node collects decryption budget usage before reporting it to the other nodes.
	// Their counts lag by this long.
	budgetBatchDelay = 100 * time.Millisecond
	// budgetBatchSize is the maximum number of decryption budget counters in one report to a peer.
	budgetBatchSize = 1000
)

// ShareBudgets reports this node's use of decryption budgets to the other members, until ctx is canceled. It must be
// called after SetEngine. A report that fails to reach a member is not resent, because an unreachable member stops
// serving requests anyway.
func (s *Service) ShareBudgets(ctx context.Context) {
	if s.Standalone() {
		return
	}
	e := s.engine.Load()
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.Admission.SpentReady():
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(budgetBatchDelay):
		}
		for batch := range slices.Chunk(e.Admission.TakeSpent(), budgetBatchSize) {
			for _, m := range s.Primaries() {
				go s.reportSpent(ctx, m, batch) // an unreachable member must not delay the others
			}
		}
	}
}

func (s *Service) reportSpent(ctx context.Context, to Member, batch []usecase.Spent) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if _, err := methodSpent.Call(ctx, s, to, batch); err != nil {
		s.log.Debug("failed to report decryption budget usage to peer", "member", to.ID, "error", err)
	}
}

// handleSpent adds the decryptions that another member reports to this node's decryption budget counts.
func (s *Service) handleSpent(_ context.Context, _ string, batch []usecase.Spent) (None, error) {
	e := s.engine.Load()
	if e == nil {
		return None{}, errors.New("this node is starting")
	}
	e.Admission.AddSpent(batch)
	return None{}, nil
}
