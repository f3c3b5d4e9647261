package usecase

import (
	"time"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
)

// Call is one request to the engine: the subject, the request id, the source, the program and the start time. The engine stores the receipt
// of the audit record in it. A Call belongs to one goroutine.
type Call struct {
	Subject   *rbac.Subject // nil until authenticated
	RequestID string
	Source    string // the caller's network address
	UserAgent string // what the caller's program calls itself, as it was sent
	Start     time.Time
	Receipt   audit.Receipt
	// AuditCoalesced means that the call was refused by a limit and has no audit record of its own. The next record for the same action
	// and address gives the number of such calls.
	AuditCoalesced bool
	// FenceWait is how long the revocations of this call waited for the other nodes.
	FenceWait time.Duration
	// lease was read before the records that authorize the call: see fence.go. 0 is none.
	lease int64
	// epoch is that of the oldest records that the call has read for a plan; 0 if it has read none.
	epoch uint64
	// barrierDone means that the call has waited for the log barrier, so its refusals are final.
	barrierDone bool
	// spent is what the call has charged to the limits, prepaid what an earlier run of the same work has charged.
	spent, prepaid charges
	// periodic marks periodic work of the appliance, whose audit records may not use the log's reserve.
	periodic bool
}

// Tenant returns the subject's tenant, empty when there is no subject.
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

// Begin returns the audit record of a use case, and resets what an earlier use case of the call left in it.
func (c *Call) Begin(action rbac.Action) audit.Record {
	c.lease, c.epoch, c.spent, c.prepaid = 0, 0, charges{}, charges{}
	r := audit.Record{RequestID: c.RequestID, Source: c.Source, Action: string(action)}
	if s := c.Subject; s != nil {
		r.Tenant, r.Subject, r.Kind = s.Tenant, s.ID, s.Kind.String()
	}
	return r
}

// periodicRequestID is the request id in the audit records of the appliance's periodic work.
const periodicRequestID = "duty"

// PeriodicCall returns a call for periodic work in a tenant, which may not use the audit log's reserve.
func (b *Base) PeriodicCall(tenant string) *Call {
	return &Call{
		Subject:   &rbac.Subject{Kind: rbac.KindAppliance, ID: "appliance", Tenant: tenant},
		RequestID: periodicRequestID, Start: b.Now(), periodic: true,
	}
}
