package entity

import "slices"

// dualControlGraceMillis is how long dual control stays in force after an operator removes the last second approver.
const dualControlGraceMillis = 24 * 60 * 60 * 1000

// DualControl evaluates dual control for operations that expose every tenant's data. Examples are a join, which
// transfers the master key to a new node, and a restore, which can change any tenant. If dual control is enabled,
// such an operation requires two operators whenever two independent operators exist.
type DualControl struct {
	Cluster *Cluster
	// Operators lists the active operators of all tenants. The First function returns a tenant's first user.
	Operators []*User
	First     func(tenant string) string
	// At is the time of the evaluation.
	At int64
}

// independent reports whether user "b" qualifies as a second approver for user "a". It returns false if "a" created the
// other account or could have signed in to it. Unlike CommonController, it makes no exception for the tenant's first
// user. A service user never qualifies. If "a" is a service user, CommonController excludes the users who may hold its
// credentials and the accounts that they control. As for any two accounts, an invitation by the first user does not
// count: that user usually sets up both the automation and the other operators.
func (p DualControl) independent(a, b *User) bool {
	if b.Service {
		return false
	}
	_, made := b.controlOf(a.ID)
	return !made && CommonController(a, b, p.First(b.Tenant)) == ""
}

// SecondApprovers returns the operators who qualify as second approvers for u.
func (p DualControl) SecondApprovers(u *User) []*User {
	return slices.DeleteFunc(slices.Clone(p.Operators), func(o *User) bool { return !p.independent(u, o) || o.Recovered(p.At) != 0 })
}

// Satisfied reports whether approver may complete an operation that initiator began. If dual control is enabled, the
// two must be independent operators. That requirement is waived if no operator qualifies as a second approver for the
// approving user, except during the grace period after Cluster.OperatorEnded. A nil initiator, such as a deleted user,
// does not count as independent. Under dual control, a service user can begin an operation but never complete one. From
// cluster protocol version 5 on, both users must be active.
func (p DualControl) Satisfied(initiator, approver *User) bool {
	if p.Cluster == nil || !p.Cluster.TwoPeople || !p.Cluster.Since3() {
		return true
	}
	counts := func(u *User) bool { return u != nil && (u.Active() || !p.Cluster.Since5()) }
	if approver.Service || !counts(approver) {
		return false
	}
	if counts(initiator) && p.independent(initiator, approver) && initiator.Recovered(p.At) == 0 && approver.Recovered(p.At) == 0 {
		return true
	}
	ended := p.Cluster.OperatorEnded
	return len(p.SecondApprovers(approver)) == 0 && (ended == 0 || ended+dualControlGraceMillis <= p.At)
}
