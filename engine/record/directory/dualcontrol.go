package directory

import "slices"

// dualControlGraceMillis is how long, in milliseconds, acts still need two operators after somebody has removed the last other one.
const dualControlGraceMillis = 24 * 60 * 60 * 1000

// DualControl decides about acts that open the data of all tenants: a node that joins gets the keys, a restore may bring back any state. On an
// appliance that asks for it they need two operators, as long as there are two who are different people.
type DualControl struct {
	Cluster *Cluster
	// Operators are the enabled ones of all tenants, First the first user of a tenant.
	Operators []*User
	First     func(tenant string) string
	// At is when it is asked for.
	At int64
}

// independent reports whether b counts as a second person beside a. An account over which a has any control does not, even if a is
// the first user of the tenant.
func (p DualControl) independent(a, b *User) bool {
	_, made := b.controlOf(a.ID)
	return !made && CommonController(a, b, p.First(b.Tenant)) == ""
}

// SecondApprovers returns the operators whose word counts beside a user's.
func (p DualControl) SecondApprovers(u *User) []*User {
	return slices.DeleteFunc(slices.Clone(p.Operators), func(o *User) bool { return !p.independent(u, o) || o.Recovered(p.At) != 0 })
}

// Satisfied reports whether approver may complete what initiator began. A nil initiator, such as a deleted user, counts as
// the same person.
func (p DualControl) Satisfied(initiator, approver *User) bool {
	if p.Cluster == nil || !p.Cluster.TwoPeople || !p.Cluster.Since3() {
		return true
	}
	if initiator != nil && p.independent(initiator, approver) && initiator.Recovered(p.At) == 0 && approver.Recovered(p.At) == 0 {
		return true
	}
	ended := p.Cluster.OperatorEnded
	return len(p.SecondApprovers(approver)) == 0 && (ended == 0 || ended+dualControlGraceMillis <= p.At)
}
