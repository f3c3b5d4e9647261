package engine

import "sync/atomic"

// LimitTasks replaces the time budget with one that lasts for n checks. A round checks it before each task and before
// each key that it re-encrypts.
func (e *Engine) LimitTasks(n int64) {
	var checks atomic.Int64
	e.tasks.spent = func() bool { return checks.Add(1) > n }
}
