package peers

import (
	"context"
	"errors"
	"slices"
	"time"

	"cryptoserve/engine/usecase"
)

const (
	// budgetBatchDelay is how long a node batches budget usage before reporting it. Its peers lag by this much.
	budgetBatchDelay = 100 * time.Millisecond
	// budgetBatchSize is the maximum number of budgets in one report.
	budgetBatchSize = 1000
)

// ShareBudgets reports the local use of decryption budgets to the other members, until ctx is canceled. It must follow
// SetEngine. A report to an unreachable member is not repeated: that member has stopped serving by then.
func (s *Service) ShareBudgets(ctx context.Context) {
	if s.Standalone() {
		return
	}
	e := s.engine.Load()
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.SpentReady():
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(budgetBatchDelay):
		}
		for batch := range slices.Chunk(e.TakeSpent(), budgetBatchSize) {
			for _, m := range s.Others() {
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

// handleSpent counts another member's use of budgets.
func (s *Service) handleSpent(_ context.Context, _ string, batch []usecase.Spent) (None, error) {
	e := s.engine.Load()
	if e == nil {
		return None{}, errors.New("this node is starting")
	}
	e.AddSpent(batch)
	return None{}, nil
}
