package entity

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

// MaxOperatorApprovers limits the number of recorded approvers.
const MaxOperatorApprovers = 32

// Approvers records the operators who enforce dual control.
type Approvers struct {
	Users []string `cbor:"1,keyasint,omitempty"` // sorted IDs
	// Revoked lists the users who recently stopped being approvers without the consent of two, for example because they
	// were disabled. RevokedAt is when that last happened. If the command had no timestamp, RevokedAt is 0 until the
	// next write by a user.
	Revoked   []string `cbor:"2,keyasint,omitempty"`
	RevokedAt int64    `cbor:"3,keyasint,omitempty"`
}

// Has reports whether a user is recorded. The receiver may be nil.
func (a *Approvers) Has(user string) bool { return a != nil && slices.Contains(a.Users, user) }

// RecentlyRevoked reports whether a revocation is still a finding. The receiver may be nil.
func (a *Approvers) RecentlyRevoked(now int64) bool {
	return a != nil && a.revokedWithin(RecoveryNoticePeriod, now)
}

func (a *Approvers) revokedWithin(period, now int64) bool {
	return len(a.Revoked) > 0 && (a.RevokedAt == 0 || now < a.RevokedAt+period)
}

// ApproverChange adds or removes approvers, or stops recording them. Exactly one field is set. Adding the first
// approvers turns the mode on.
type ApproverChange struct {
	Add     []string `cbor:"1,keyasint,omitempty"` // sorted user IDs
	Remove  []string `cbor:"2,keyasint,omitempty"` // likewise
	Disable bool     `cbor:"3,keyasint,omitempty"`
}

// String describes the change. ID depends on it, so it is part of the cluster protocol.
func (c *ApproverChange) String() string {
	switch {
	case c.Disable:
		return "disable"
	case len(c.Remove) > 0:
		return "remove " + strings.Join(c.Remove, " ")
	default:
		return "add " + strings.Join(c.Add, " ")
	}
}

// ID returns the request ID, which is the same for equal changes.
func (c *ApproverChange) ID() string {
	sum := sha256.Sum256([]byte(c.String()))
	return "approvers_" + hex.EncodeToString(sum[:8])
}

// Consent is one operator's consent to a request that awaits a second approver. It is valid for a day.
type Consent struct {
	// Request is the ID of a join, a settings request or an ApproverChange, or an ID that spells out another request.
	Request string `cbor:"1,keyasint"`
	By      string `cbor:"2,keyasint"`
	At      int64  `cbor:"3,keyasint"`
	// Change is set if the request is an ApproverChange.
	Change *ApproverChange `cbor:"4,keyasint,omitempty"`
}

// Expiry returns when the consent expires.
func (c *Consent) Expiry() int64 { return c.At + dualControlGraceMillis }

// Open reports whether the consent is valid at the given time.
func (c *Consent) Open(now int64) bool { return ValidAt(c.At, c.Expiry(), now) }

// MayApprove reports whether the account of a user in an enabled tenant qualifies as a recorded approver's.
func (u *User) MayApprove() bool {
	return u.Active() && u.Has(Operator) && !u.Service && u.HasCredential()
}

// Recorded reports whether the cluster records its approvers.
func (p DualControl) Recorded() bool { return p.Cluster != nil && p.Cluster.Approvers != nil }

// Approvers returns the recorded approvers.
func (p DualControl) Approvers() []*User {
	return slices.DeleteFunc(slices.Clone(p.Operators), func(o *User) bool { return !p.IsApprover(o) })
}

// IsApprover reports whether u, who may be nil, is a recorded approver.
func (p DualControl) IsApprover(u *User) bool {
	return u != nil && p.Recorded() && p.Cluster.Approvers.Has(u.ID) && u.MayApprove()
}

// satisfiedByApprovers is Satisfied for a cluster that records its approvers. Two of them always suffice. After the
// waiting period that follows a revocation, so does the only approver or, if there is none, a recovered operator.
func (p DualControl) satisfiedByApprovers(initiator, approver *User) bool {
	if p.IsApprover(approver) && initiator != nil && p.standsForAnother(initiator, approver) {
		return true
	}
	if p.Cluster.Approvers.revokedWithin(dualControlGraceMillis, p.At) {
		return false
	}
	if list := p.Approvers(); len(list) > 0 {
		return len(list) == 1 && p.IsApprover(approver)
	}
	return approver.MayApprove() && approver.Recovered(p.At) != 0
}

// standsForAnother reports whether the initiator's request counts as the consent of a different recorded approver. A
// service user stands for those who issued its credentials.
func (p DualControl) standsForAnother(initiator, approver *User) bool {
	if !initiator.Service {
		return initiator.ID != approver.ID && p.IsApprover(initiator)
	}
	issuers := slices.DeleteFunc(slices.Clone(initiator.Controls), func(c Control) bool { return c.Made })
	outsider := func(c Control) bool { return c.User == approver.ID || !p.Cluster.Approvers.Has(c.User) }
	return initiator.Active() && len(issuers) > 0 && !slices.ContainsFunc(issuers, outsider) &&
		p.independent(initiator, approver)
}
