package usecase

import (
	"time"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
)

// Call holds the metadata of one request to the engine, which stores the audit receipt in it. A Call is not safe for
// concurrent use.
type Call struct {
	Subject   *rbac.Subject // nil until authenticated
	RequestID string
	Source    string // the caller's network address
	UserAgent string // the User-Agent header, not yet redacted
	Start     time.Time
	Receipt   audit.Receipt
	// AuditCoalesced is set if the call was rate limited and has no audit record of its own. The next record for the
	// same action and address includes the number of such calls.
	AuditCoalesced bool
	// FenceWait is the total time that this call's revocations waited for other nodes to apply them or lose their read
	// lease.
	FenceWait time.Duration
	// lease is the expiry of the node's read lease, as loaded before the records that authorize the call. It is 0 if
	// none was loaded. See fence.go.
	lease int64
	// epoch is the store's epoch when the call was first authorized, or 0. RecordsChanged compares it with the current
	// epoch.
	epoch uint64
	// barrierDone is set once the call has waited for a Raft log barrier. The node's state is then current, so later
	// denials are not retried.
	barrierDone bool
	// spent is the amount charged to limits by the current attempt, and prepaid the amount charged by the previous one.
	spent, prepaid charges
	// periodic marks a periodic task. Its audit records may not use the disk space reserved for administrative
	// operations.
	periodic bool
}

// Tenant returns the subject's tenant, or "" if the call is unauthenticated.
func (c *Call) Tenant() string {
	if c.Subject == nil {
		return ""
	}
	return c.Subject.Tenant
}

// Caller returns the accounts that the call's resources are charged to.
func (c *Call) Caller() quota.Caller {
	s := c.Subject
	if s == nil {
		return quota.Caller{Network: quota.NetworkOf(c.Source)}
	}
	return quota.Caller{Subject: s.ID, Creator: s.Creator, Tenant: s.Tenant, Privileged: s.Privileged}
}

// Begin resets the call's per-use-case state and returns a new audit record for action.
func (c *Call) Begin(action rbac.Action) audit.Record {
	c.lease, c.epoch, c.spent, c.prepaid = 0, 0, charges{}, charges{}
	r := audit.Record{RequestID: c.RequestID, Source: c.Source, Action: string(action)}
	if s := c.Subject; s != nil {
		r.Tenant, r.Subject, r.Kind = s.Tenant, s.ID, s.Kind.String()
	}
	return r
}

// periodicRequestID is the request ID in the audit records of periodic tasks.
const periodicRequestID = "duty"

// PeriodicCall returns a call for a periodic task in a tenant. The call may not use the audit disk reserve.
func (b *Base) PeriodicCall(tenant string) *Call {
	return &Call{
		Subject:   &rbac.Subject{Kind: rbac.KindAppliance, ID: "appliance", Tenant: tenant},
		RequestID: periodicRequestID, Start: b.Now(), periodic: true,
	}
}
