package periodic

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/sys/seam"
)

const (
	// roundBudget is how long a round starts new tasks. Usage flushes and the backup schedule run between rounds.
	roundBudget = 15 * time.Second
	// A round has one more worker for every itemsPerWorker items. Concurrent proposals share their disk syncs, and
	// maxTaskWorkers leaves some of the default eight HSM sessions to requests.
	itemsPerWorker = 32
	maxTaskWorkers = 6
	// After maxRoundFailures failures in a round, each queue stops at its next failure. An outage therefore does not
	// write an audit record for every key that is due.
	maxRoundFailures = 100
)

// taskRetryDelay is how long to wait before retrying a failed task, so that repeated failures neither fill the
// audit log nor delay other tasks.
var taskRetryDelay = seam.Interval(10*time.Minute, 200*time.Millisecond)

// taskType is a class of tasks that takes turns with the others.
type taskType int

const (
	destroyTasks taskType = iota
	rotateTasks
	slowRotateTasks // key generation occupies a CPU or an HSM session for long
	resealTasks
	taskTypes
)

// serial reports whether only one task of the type may run at a time.
func (t taskType) serial() bool { return t == slowRotateTasks || t == resealTasks }

// task is a unit of work that proposes about one command.
type task struct {
	name string // identifies the task across rounds
	// run returns the number of items that it completed, and the record to continue with, if any.
	run func() (done int, next any, err error)
}

// taskQueue holds the tasks of one type and tenant.
type taskQueue struct {
	kind    taskType
	tenant  string
	records []any // converted to tasks on demand, because there may be millions
	task    func(record any) task
	after   *taskQueue // if not nil, must finish first
	running int
	// pending and delayed count items; see nodes.Backlog.
	pending, delayed int
}

func (q *taskQueue) finished() bool { return q == nil || len(q.records) == 0 && q.running == 0 }

// delay accounts for a task that waits for a retry.
func (q *taskQueue) delay() {
	if q.delayed++; q.kind == resealTasks { // its only task covers all items
		q.delayed = q.pending
	}
}

// taskRound is one round of the leader's tasks. It alternates between task types, and within a type between tenants.
type taskRound struct {
	service *Service
	now     time.Time
	clock   clock.Reading
	spent   func() bool     // reports whether the budget is used up
	held    map[string]bool // IDs of the versions whose rotations wait; read-only after the scan
	// waitingRotations counts the rotations that wait because of rotationRisks. Both are read-only after the scan.
	waitingRotations rotationWaits
	rotationRisks    loss.Risks

	mu      sync.Mutex // protects the remaining fields, the queues and the engine's taskState while workers run
	queues  []*taskQueue
	waiting [taskTypes][]*taskQueue // in the order of their turns
	running [taskTypes]int
	done    [taskTypes]int
	retryAt map[string]time.Time
	deposed bool
	errs    []error

	waits    map[any]erasureWait  // by record
	newWaits map[string]*newWaits // by tenant
	openWait string               // the first report of missing evidence
}

// add adds a queue unless it is empty. Tasks that failed recently are left out. Those that failed earlier go last,
// oldest failure first, so that keys that always fail block no others.
func (r *taskRound) add(q *taskQueue) *taskQueue {
	if len(q.records) == 0 {
		return nil
	}
	q.pending = max(q.pending, len(q.records))
	if previous := r.service.tasks.retryAt; len(previous) > 0 {
		var retries []any
		due := map[any]time.Time{}
		q.records = slices.DeleteFunc(q.records, func(record any) bool {
			name := q.task(record).name
			at, failed := previous[name]
			if !failed {
				return false
			}
			r.retryAt[name] = at
			if wait := at.Sub(r.now); wait > 0 && wait <= taskRetryDelay { // longer if the clock was set back
				q.delay()
			} else {
				retries, due[record] = append(retries, record), at
			}
			return true
		})
		slices.SortStableFunc(retries, func(a, b any) int { return due[a].Compare(due[b]) })
		q.records = append(q.records, retries...)
	}
	r.queues, r.waiting[q.kind] = append(r.queues, q), append(r.waiting[q.kind], q)
	return q
}

// run runs tasks until none is left or the budget is used up, and reports whether another round should follow promptly.
func (r *taskRound) run(ctx context.Context) (unfinished bool) {
	items := 0
	for _, q := range r.queues {
		items += q.pending - q.delayed
	}
	for kind, list := range r.waiting { // sorted by tenant; resume where the previous round stopped
		last := r.service.tasks.lastTenant[kind]
		first := max(0, slices.IndexFunc(list, func(q *taskQueue) bool { return q.tenant > last }))
		r.waiting[kind] = slices.Concat(list[first:], list[:first])
	}
	var workers sync.WaitGroup
	for range min(maxTaskWorkers, 1+items/itemsPerWorker) {
		workers.Go(func() {
			for q, record := r.next(ctx); q != nil; q, record = r.next(ctx) {
				t := q.task(record)
				done, next, err := t.run()
				r.finish(q, t.name, done, next, err)
			}
		})
	}
	workers.Wait()
	for _, q := range r.queues {
		unfinished = unfinished || !q.finished()
		q.records, q.task = nil, nil // only the counts are still needed
	}
	return unfinished && !r.deposed
}

// next starts the task whose turn it is, or returns nil. A task that must wait for another is started by the worker that
// finishes the other.
func (r *taskRound) next(ctx context.Context) (*taskQueue, any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.deposed || ctx.Err() != nil || r.spent() {
		return nil, nil
	}
	s := &r.service.tasks
	for i := range taskTypes {
		kind := (s.nextType + i) % taskTypes
		if q := r.nextQueue(kind); q != nil {
			record := q.records[0]
			q.records, s.nextType, s.lastTenant[kind] = q.records[1:], kind+1, q.tenant
			q.running++
			r.running[kind]++
			return q, record
		}
	}
	return nil, nil
}

func (r *taskRound) nextQueue(kind taskType) *taskQueue {
	if kind.serial() && r.running[kind] > 0 {
		return nil
	}
	for range len(r.waiting[kind]) {
		q := r.waiting[kind][0]
		if r.waiting[kind] = r.waiting[kind][1:]; q.finished() {
			continue
		}
		if r.waiting[kind] = append(r.waiting[kind], q); len(q.records) > 0 && q.after.finished() {
			return q
		}
	}
	return nil
}

// finish records the result of a task. A conflict with a concurrent write is not an error. A rotation that is rejected
// again in the next round has failed, for example at the limit of resident keys.
func (r *taskRound) finish(q *taskQueue, name string, done int, next any, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	q.running--
	r.running[q.kind]--
	r.done[q.kind] += done
	q.pending = max(0, q.pending-done)
	_, retried := r.retryAt[name]
	rotation := q.kind == rotateTasks || q.kind == slowRotateTasks
	switch kind := fault.Of(err); {
	case err == nil, (kind == fault.Conflict || kind == fault.NotFound) && (!rotation || !retried):
		delete(r.retryAt, name)
		if err != nil {
			r.retryAt[name] = time.Time{} // without a delay
		}
		if next != nil {
			q.records = append(q.records, next)
			q.pending = max(q.pending, q.delayed+q.running+len(q.records))
		} else if q.finished() && len(r.errs) < maxRoundFailures {
			q.pending = q.delayed // the rest turned out to be unnecessary
		}
	case kind == fault.NotLeader:
		r.deposed = true
	default:
		r.retryAt[name] = r.now.Add(taskRetryDelay)
		q.delay()
		if len(r.errs) < maxRoundFailures {
			r.errs = append(r.errs, fmt.Errorf("%s: %w", name, err))
		} else {
			q.records = nil
		}
	}
}

var backlogNames = [taskTypes]string{
	destroyTasks: "destruction", rotateTasks: "rotation", slowRotateTasks: "rotation", resealTasks: "re-encryption",
}

// backlog returns the types of work that have pending or waiting items. r may be nil.
func (r *taskRound) backlog() (list []nodes.Backlog) {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var row [taskTypes]int
	for kind, name := range backlogNames {
		if len(list) == 0 || list[len(list)-1].Type != name {
			list = append(list, nodes.Backlog{Type: name})
		}
		row[kind] = len(list) - 1
		list[row[kind]].Done += r.done[kind]
	}
	for _, q := range r.queues {
		list[row[q.kind]].Pending += q.pending
		list[row[q.kind]].Delayed += q.delayed
	}
	list[row[rotateTasks]].Pending += len(r.held)
	list[row[rotateTasks]].Waiting = r.waitingRotations.total()
	list[row[rotateTasks]].Reason = r.rotationRisks.String()
	list[row[destroyTasks]].Waiting = len(r.waits)
	list[row[destroyTasks]].Reason = r.waitReason()
	return slices.DeleteFunc(list, func(b nodes.Backlog) bool { return b.Pending == 0 && b.Waiting == 0 })
}
