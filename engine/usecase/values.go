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
	index   uint64 // log index of the last write
	unknown bool   // a write may have been applied, but its effects are not known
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
	e.changes, e.index = append(e.changes, diff.Of(trace.Writes)...), trace.Index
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
	if !b.Store.View().Cluster().Since4() { // older releases cannot open an audit log with these fields
		return
	}
	if !mutating {
		e.changes = slices.DeleteFunc(e.changes, func(ch diff.Change) bool { return ch.Routine })
	}
	if len(e.changes) == 0 && (!mutating || r.Result == audit.Denied) {
		return
	}
	if e.unknown {
		e.index = 0
	}
	own, separate := divideChanges(r, e.changes)
	for _, tenant := range slices.Sorted(maps.Keys(separate)) {
		for i, part := range audit.SplitChanges(separate[tenant]) {
			more := audit.Record{
				Time: r.Time, RequestID: r.RequestID, Tenant: tenant, Subject: r.Subject, Kind: r.Kind, Source: r.Source,
				Action: string(rbac.ChangeValues), Result: audit.Success, Cause: r.Action, CommitIndex: e.index,
				Changes: part, Administrative: r.Administrative && i == 0, // a restore must not use up the reserve
			}
			if r.Tenant != "" && tenant != "" && tenant != r.Tenant && r.Kind != rbac.KindAppliance.String() {
				more.Kind = audit.ExternalUserKind
			}
			if _, err := b.appendCopy(&more); err != nil {
				b.Log.Error("failed to write old and new values to the audit log", "request", r.RequestID, "error", err)
				e.index = 0
				break
			}
		}
	}
	r.Changes, r.CommitIndex = own, e.index
}

// divideChanges returns the changes to put in r, and the remaining ones by tenant.
func divideChanges(r *audit.Record, changes []diff.Change) (own []audit.Change, separate map[string][]audit.Change) {
	separate = map[string][]audit.Change{}
	// Operators see the appliance's records, so those must not describe what is in a tenant.
	private := r.Tenant != "" && !audit.ConcernsAppliance(r.Action)
	for i := range changes {
		ch := &changes[i]
		if ch.Tenant == "" || ch.Shared || private && ch.Tenant == r.Tenant {
			own = append(own, ch.Change)
		}
		if ch.Tenant != "" && (ch.Tenant != r.Tenant || !private && !ch.Shared) {
			separate[ch.Tenant] = append(separate[ch.Tenant], ch.Change)
		}
	}
	if parts := audit.SplitChanges(own); len(parts) > 1 {
		tenant := ""
		if private {
			tenant = r.Tenant
		}
		own, separate[tenant] = parts[0], append(separate[tenant], own[len(parts[0]):]...)
	}
	return own, separate
}
