package membership

import (
	"fmt"
	"strings"
	"time"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// describeFaultTolerance describes how many more nodes can fail and what to do about the unhealthy voters.
// finding.CheckCluster splits the result at the first "; " into a problem and a next step.
func describeFaultTolerance(q Quorum, unhealthy []string) string {
	spare := q.Spare()
	names := strings.Join(unhealthy, ", ")

	switch {
	case q.Voters == 0:
		return "cluster membership is unknown; retry shortly or query another node"
	case len(unhealthy) == 0 && q.Voters == 1:
		return "no fault tolerance: this is a single-node cluster; add two nodes"
	case len(unhealthy) == 0 && spare == 0:
		return "no fault tolerance: one node failure stops all requests, including encryption; add a node"
	case len(unhealthy) == 0:
		return fmt.Sprintf("%d of %d nodes can fail", spare, q.Voters)
	case spare < 0:
		return fmt.Sprintf("%d of %d nodes are healthy, which is below quorum: all requests may fail, including "+
			"encryption; start or repair %s, and force a new cluster ('cryptoserved cluster force-new') only if a "+
			"majority is permanently lost",
			q.Healthy, q.Voters, names)
	case spare == 0:
		return fmt.Sprintf("%d of %d nodes are healthy: one more failure stops all requests, including encryption; "+
			"start, repair or replace %s", q.Healthy, q.Voters, names)
	default:
		return fmt.Sprintf("%d of %d nodes are healthy: the cluster tolerates the failure of %d more; start, "+
			"repair or replace %s",
			q.Healthy, q.Voters, spare, names)
	}
}

// describeSharedFault replaces describeFaultTolerance if most voters run but cannot serve, as when their disks are full
// or their HSM is down. Forcing a new cluster would only do harm then.
func describeSharedFault(q Quorum, unhealthy []string) string {
	return fmt.Sprintf("%d of %d nodes are healthy, although a majority is running; fix the problem that "+
		"'cryptoserve status' reports on %s", q.Healthy, q.Voters, strings.Join(unhealthy, ", "))
}

// adviseRepair replaces the advice in a result of describeFaultTolerance if all voters are running. A node without its
// HSM, for example, could not start again.
func adviseRepair(tolerance string, unhealthy []string) string {
	problem, _, _ := strings.Cut(tolerance, "; ")
	return problem + "; fix the problem that 'cryptoserve cluster status' reports for " + strings.Join(unhealthy, ", ")
}

// disruptiveWrite is the duration of a Raft log write that can cost a node its place in the quorum.
const disruptiveWrite = 750 * time.Millisecond

// catchUpPeriod is how long after a join the writes of a node say little about its disk.
const catchUpPeriod = time.Minute

func justJoined(m *entity.Member, now time.Time) bool {
	return now.Sub(time.UnixMilli(m.JoinedAt)).Abs() < catchUpPeriod
}

// slowVoters returns the names of the unhealthy voters whose data disk is slow or stalled.
func slowVoters(view usecase.View, statuses []entity.NodeStatus) (names []string) {
	for i := range statuses {
		node := &statuses[i]
		slow := node.LogWrite >= disruptiveWrite.Microseconds()
		if slow && node.Voter && !node.Healthy {
			names = append(names, nodes.MemberName(view.Member(node.ID), node.ID))
		}
	}
	return names
}

// blameDisks puts slow disks in front of a result of describeFaultTolerance. It replaces the advice if all voters are
// running, because they recover by themselves.
func blameDisks(tolerance string, slow, unreachable []string) string {
	problem, advice, _ := strings.Cut(tolerance, "; ")
	if len(unreachable) == 0 {
		advice = "check the storage and other workloads that use it"
	}
	return "the data disk is slow or stalled on " + strings.Join(slow, ", ") + ", and " + problem + "; " + advice
}
