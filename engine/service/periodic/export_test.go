package periodic

import (
	"context"
	"sync/atomic"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/usecase"
)

// CanDestroy reports whether a periodic task destroys records of the given kind.
func (s *Service) CanDestroy(ctx context.Context, record any) bool {
	_, known := new(destructionJob).task(ctx, record)
	return known
}

// LimitTasks replaces the time budget with one that lasts for n checks. A round checks it before each task and before
// each key that it re-encrypts.
func (s *Service) LimitTasks(n int64) {
	var checks atomic.Int64
	s.tasks.spent = func() bool { return checks.Add(1) > n }
}

// Risks returns the loss guard's verdict on a command.
func (s *Service) Risks(ctx context.Context, c *usecase.Call, cmd command.Command) string {
	return s.base.Risks(ctx, c, cmd).String()
}
