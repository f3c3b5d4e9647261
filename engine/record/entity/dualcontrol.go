package entity

import "slices"

// dualControlGraceMillis is how long dual control stays in force after an operator removes the last second approver.
const dualControlGraceMillis = 24 * 60 * 60 * 1000

// DualControl evaluates dual control for operations that expose every tenant's data. Examples are a join, which
// transfers the master key to a new node, and a restore, which can change any tenant. Such an operation requires
// two recorded approvers; see approvers.go. If the cluster records none and Cluster.TwoPeople is set, it requires two
// operators whenever two independent operators exist.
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
	return slices.DeleteFunc(slices.Clone(p.Operators), func(o *User) bool { return !p.seconds(u, o) })
}

// seconds reports whether operator o qualifies as a second approver for u.
func (p DualControl) seconds(u, o *User) bool {
	if p.Recorded() {
		return o.ID != u.ID && p.IsApprover(o)
	}

	// An account from an initial password never counts, so nobody waits for it. It still stops another such account, which
	// must not gain the waiver.
	neverCounts := o.FromInitialPassword() && !u.FromInitialPassword()
	return !neverCounts && p.independent(u, o) && o.Recovered(p.At) == 0
}

// Enabled reports whether any rule applies. Apply rules call it, so it checks the version for the replay of old
// log entries.
func (p DualControl) Enabled() bool {
	return p.Recorded() || p.Cluster != nil && p.Cluster.TwoPeople && p.Cluster.Since3()
}

// ActingAlone returns the operators who can log in and complete a guarded operation without anyone else.
func (p DualControl) ActingAlone() []*User {
	return slices.DeleteFunc(slices.Clone(p.Operators), func(o *User) bool {
		return !o.Service && !o.HasCredential() || !p.Satisfied(nil, o)
	})
}

// After returns the rule that would apply once the waiting period after disabling an operator has passed.
func (p DualControl) After(disabled *User) DualControl {
	p.Operators = slices.DeleteFunc(slices.Clone(p.Operators), func(o *User) bool { return o.ID == disabled.ID })
	p.At += dualControlGraceMillis
	return p
}

// SatisfiedFor is like Satisfied, but also counts the stored consents to a request.
func (p DualControl) SatisfiedFor(request string, initiator, approver *User) bool {
	return p.Satisfied(initiator, approver) || slices.ContainsFunc(p.Cluster.Consents, func(c Consent) bool {
		i := slices.IndexFunc(p.Operators, func(o *User) bool { return o.ID == c.By })
		return c.Request == request && c.Open(p.At) && i >= 0 && p.Satisfied(p.Operators[i], approver)
	})
}

// Satisfied reports whether approver may complete an operation that initiator began. Without recorded approvers, the
// two must be independent operators. That requirement is waived if no operator qualifies as a second approver for the
// approving user, except during the grace period after Cluster.OperatorEnded. A nil initiator, such as a deleted user,
// does not count as independent. Under dual control, a service user can begin an operation but never complete one. From
// cluster protocol version 5 on, both users must be active. A user for whom Counts is false is never one of the two,
// but prevents the waiver for the others if choosing a password would make the user count.
func (p DualControl) Satisfied(initiator, approver *User) bool {
	if !p.Enabled() {
		return true
	}

	bothCount := initiator != nil && p.Counts(initiator) && p.Counts(approver)
	if !bothCount {
		initiator = nil
	}
	if p.Recorded() {
		return p.Counts(approver) && p.satisfiedByApprovers(initiator, approver)
	}

	// Apply rules call this, and must replay the log entries of earlier versions unchanged.
	counts := func(u *User) bool { return u != nil && (u.Active() || !p.Cluster.Since5()) }
	if approver.Service || !counts(approver) {
		return false
	}
	if counts(initiator) && p.independent(initiator, approver) && initiator.Recovered(p.At) == 0 && approver.Recovered(p.At) == 0 {
		return true
	}
	ended := p.Cluster.OperatorEnded
	alone := !slices.ContainsFunc(p.Operators, func(o *User) bool { return p.seconds(approver, o) })
	return alone && (ended == 0 || ended+dualControlGraceMillis <= p.At)
}
