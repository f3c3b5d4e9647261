package command

import "cryptoserve/engine/record/entity"

// RequestApproval adds a pending approval request. The requester must be enabled, and their user record must still have
// the revision stored in the request.
//
// The command also drops the tenant's requests that were decided or expired more than 90 days ago. A tenant can have
// 1,000 requests. At that limit, the oldest decided or expired requests are dropped early; if all are pending, the
// command is rejected.
type RequestApproval struct {
	Approval entity.Approval `cbor:"1,keyasint"`
}

// Author implements Authored.
func (r RequestApproval) Author() string { return r.Approval.Requester }

// DecideApproval records a user's decision on an approval request. Each user other than the requester can decide once.
// The final approval executes the request's command, and a rejection closes the request.
//
// If the required number of approvals has changed since the request was created, the higher number applies.
type DecideApproval struct {
	Tenant   string          `cbor:"1,keyasint"`
	ID       string          `cbor:"2,keyasint"`
	Decision entity.Decision `cbor:"3,keyasint"`
}

// Author implements Authored.
func (c DecideApproval) Author() string { return c.Decision.User }

// CancelApproval cancels a pending approval request.
type CancelApproval struct {
	Tenant string `cbor:"1,keyasint"`
	ID     string `cbor:"2,keyasint"`
	User   string `cbor:"3,keyasint"` // must be the requester
	At     int64  `cbor:"4,keyasint"`
}

// Author implements Authored.
func (c CancelApproval) Author() string { return c.User }
