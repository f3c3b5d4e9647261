package usecase

import (
	"context"
	"maps"
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/diff"
	"cryptoserve/engine/redact"
)

// This file puts old and new values in the audit log. The state machine reports the writes of each command that a call
// commits, and the call's next outcome record lists the fields that they changed. Use cases take no part in this,
// unless they change something outside the replicated state or call TraceAlso.

// effects is what a call has changed since its last outcome record.
type effects struct {
	changes []diff.Change
	// backlog holds the writes that follow changes, once there are more than a batch. Their changes would take several
	// times the memory of the records, and a restore writes millions.
	backlog []command.Write
	index   uint64 // log index of the last write
	unknown bool   // a write may have been applied, but its effects are not known
}

const changeBatch = 1000

// batches yields the changes in order, a part at a time. A part is valid only until yield returns.
func (e *effects) batches(yield func([]diff.Change) bool) {
	if !yield(e.changes) {
		return
	}

	var part []diff.Change
	for writes := range slices.Chunk(e.backlog, changeBatch) {
		part = diff.Append(part[:0], writes)
		if !yield(part) {
			return
		}
	}
}

// TraceAlso adds the changes that describe derives from each of the call's writes to its audit record. It is for values
// that package diff hides, if an operation would otherwise lose them. They must belong to the caller's tenant, and
// are redacted like free text.
func (c *Call) TraceAlso(describe func(command.Write) []audit.Change) { c.describe = describe }

func (c *Call) effectsSoFar() *effects {
	if c.effects == nil {
		c.effects = new(effects)
	}
	return c.effects
}

// Traced runs a function that makes one write to the replicated state with the given context, and keeps the old and new
// values for the call's audit record. Commit does this for commands.
func (c *Call) Traced(ctx context.Context, write func(context.Context) error) error {
	ctx, trace := command.WithTrace(ctx)
	err := write(ctx)
	e := c.effectsSoFar()
	e.index = trace.Index
	if len(e.backlog) > 0 || len(e.changes)+len(trace.Writes) > changeBatch {
		e.backlog = append(e.backlog, trace.Writes...)
	} else {
		e.changes = append(e.changes, diff.Of(trace.Writes)...)
	}
	if c.describe != nil {
		for _, w := range trace.Writes {
			for _, ch := range c.describe(w) {
				ch.Field, ch.Old, ch.New = redact.Text(ch.Field), redact.Text(ch.Old), redact.Text(ch.New)
				e.changes = append(e.changes, diff.Change{Change: ch, Tenant: c.Tenant()})
			}
		}
	}
	e.unknown = e.unknown || trace.Index == 0
	return err
}

// Changed adds a change of the appliance that is not a write to the replicated state to the call's audit record.
func (c *Call) Changed(change audit.Change) {
	e := c.effectsSoFar()
	e.changes = append(e.changes, diff.Change{Change: diff.WithoutCredentials(change)})
}

// attachChanges moves the call's effects into its outcome record r. Changes that do not fit, and changes that the
// readers of r may not see, are written first as rbac.ChangeValues records in the log of the tenant that they belong
// to. If any values are lost, r gets no commit index, which is how readers of the log can tell.
func (b *Base) attachChanges(c *Call, r *audit.Record) {
	e, mutating := c.effects, rbac.Action(r.Action).Mutating()
	c.effects = nil
	if e.unknown {
		e.index = 0
	}
	w := &changeWriter{log: b.appendValues, outcome: r, index: e.index}
	for changes := range e.batches {
		if !mutating {
			changes = slices.DeleteFunc(changes, func(ch diff.Change) bool { return ch.Routine })
		}
		w.add(changes)
	}
	if w.count > 0 || mutating && r.Result != audit.Denied {
		w.finish()
	}
}

func (b *Base) appendValues(r *audit.Record) error {
	_, err := b.appendCopy(r)
	if err != nil {
		b.Log.Error("failed to write old and new values to the audit log", "request", r.RequestID, "error", err)
	}
	return err
}

// changeWriter divides changes between an outcome record and the rbac.ChangeValues records before it.
type changeWriter struct {
	log     func(*audit.Record) error
	outcome *audit.Record
	index   uint64
	count   int
	own     []audit.Change   // those that the readers of the outcome record may see
	written map[string]error // the result of each tenant's latest record
}

// private reports whether the outcome record may describe what is in its tenant. Operators see the appliance's records.
func (w *changeWriter) private() bool {
	return w.outcome.Tenant != "" && !audit.ConcernsAppliance(w.outcome.Action)
}

func (w *changeWriter) add(changes []diff.Change) {
	w.count += len(changes)
	separate := map[string][]audit.Change{}
	private := w.private()
	for i := range changes {
		ch := &changes[i]
		if ch.Tenant == "" || ch.Shared || private && ch.Tenant == w.outcome.Tenant {
			w.own = append(w.own, ch.Change)
		}
		if ch.Tenant != "" && (ch.Tenant != w.outcome.Tenant || !private && !ch.Shared) {
			if len(separate) == 0 { // most batches belong to one tenant
				separate[ch.Tenant] = make([]audit.Change, 0, len(changes)-i)
			}
			separate[ch.Tenant] = append(separate[ch.Tenant], ch.Change)
		}
	}
	for _, tenant := range slices.Sorted(maps.Keys(separate)) {
		w.write(tenant, separate[tenant])
	}
}

func (w *changeWriter) finish() {
	if parts := audit.SplitChanges(w.own); len(parts) > 1 {
		tenant := ""
		if w.private() {
			tenant = w.outcome.Tenant
		}
		w.write(tenant, w.own[len(parts[0]):])
		w.own = parts[0]
	}
	w.outcome.Changes, w.outcome.CommitIndex = w.own, w.index
}

// write appends records to a tenant's log, until one fails.
func (w *changeWriter) write(tenant string, changes []audit.Change) {
	if w.written == nil {
		w.written = map[string]error{}
	}
	r := w.outcome
	for _, part := range audit.SplitChanges(changes) {
		err, begun := w.written[tenant]
		if err != nil {
			return
		}
		more := audit.Record{
			Time: r.Time, RequestID: r.RequestID, Tenant: tenant, Subject: r.Subject, Kind: r.Kind, Source: r.Source,
			Action: string(rbac.ChangeValues), Result: audit.Success, Cause: r.Action, CommitIndex: w.index,
			Changes: part,
		}
		if !begun { // a restore must not use up the reserve
			more.Reserve = r.Reserve
		}
		if r.Tenant != "" && tenant != "" && tenant != r.Tenant && r.Kind != rbac.KindAppliance.String() {
			more.Kind = audit.ExternalUserKind
		}
		if err = w.log(&more); err != nil {
			w.index = 0
		}
		w.written[tenant] = err
	}
}
