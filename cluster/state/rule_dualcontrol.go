package state

import (
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
)

// operators returns the active operators of all enabled tenants.
func operators(txn *memdb.Txn) []*entity.User {
	return slices.DeleteFunc(all[entity.User](txn, tableUsers, indexOperator), func(u *entity.User) bool {
		return !maySignIn(txn, u)
	})
}

// dualControl returns the inputs for deciding whether an operation needs a second approver, and who qualifies as one.
func dualControl(txn *memdb.Txn, at int64) entity.DualControl {
	p := entity.DualControl{
		Cluster: first[entity.Cluster](txn, tableCluster, indexID, ""),
		First:   func(tenant string) string { return firstUser(txn, tenant) },
		At:      at,
	}

	enabled := p.Cluster != nil && (p.Cluster.TwoPeople || p.Recorded())
	if enabled {
		p.Operators = operators(txn)
	}
	return p
}

// countOtherApprovers returns the number of operators who qualify as second approvers for a user. A service
// user may act for any operator, so its result is the sum over all operators.
func countOtherApprovers(txn *memdb.Txn, user string, at int64) int {
	p := dualControl(txn, at)
	u := first[entity.User](txn, tableUsers, indexID, user)
	if u == nil || len(p.Operators) == 0 {
		return 0
	}
	if !u.Service {
		return len(p.SecondApprovers(u))
	}

	sum := 0
	for _, o := range p.Operators {
		sum += len(p.SecondApprovers(o))
	}
	return sum
}

// recordOperatorRemoval sets Cluster.OperatorEnded if a user's command has reduced the number of operators who could be
// that user's second approver. Dual control then stays in force for a grace period, so an operator cannot bypass it by
// removing the other operators. The "by" argument is the user's ID, and "before" is the number of such operators before
// the command.
func recordOperatorRemoval(txn *memdb.Txn, by string, before int, at int64) {
	if before <= countOtherApprovers(txn, by, at) {
		return
	}

	next := *first[entity.Cluster](txn, tableCluster, indexID, "")
	next.OperatorEnded = at
	put(txn, tableCluster, &next)
}

// secondedOperators returns the IDs of the operators who have a second approver.
func secondedOperators(txn *memdb.Txn, at int64) (ids []string) {
	p := dualControl(txn, at)
	for _, o := range p.Operators {
		if len(p.SecondApprovers(o)) > 0 {
			ids = append(ids, o.ID)
		}
	}
	return ids
}

// recordLostSeconds sets Cluster.OperatorEnded if a command has left an operator without a second approver. The
// "seconded" argument is the result of secondedOperators before the command.
func recordLostSeconds(txn *memdb.Txn, seconded []string, at int64) {
	if len(seconded) == 0 {
		return
	}

	p := dualControl(txn, at)
	leftAlone := func(o *entity.User) bool { return slices.Contains(seconded, o.ID) && len(p.SecondApprovers(o)) == 0 }
	if slices.ContainsFunc(p.Operators, leftAlone) {
		replace(txn, tableCluster, p.Cluster, func(n *entity.Cluster) { n.OperatorEnded = max(n.OperatorEnded, at) })
	}
}

// recordOperatorDeparture sets Cluster.OperatorEnded if a user who is about to depart is a second approver for any
// operator, because that operator may also administer the directory.
func recordOperatorDeparture(txn *memdb.Txn, u *entity.User, at int64) {
	p := dualControl(txn, at)
	approvesFor := func(o *entity.User) bool { return slices.Contains(p.SecondApprovers(o), u) }
	if slices.ContainsFunc(p.Operators, approvesFor) {
		replace(txn, tableCluster, p.Cluster, func(n *entity.Cluster) { n.OperatorEnded = max(n.OperatorEnded, at) })
	}
}

// recentlyRecovered reports whether a user obtained access through the emergency access recovery procedure less than
// entity.RecoveryNoticePeriod ago.
func recentlyRecovered(txn *memdb.Txn, user string, at int64) bool {
	u := first[entity.User](txn, tableUsers, indexID, user)
	return u != nil && u.Recovered(at) != 0
}
