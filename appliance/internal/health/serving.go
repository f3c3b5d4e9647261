package health

import (
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/cluster"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/hsm"
)

// diskAdvice returns the next step for a cluster.Status.DiskProblem.
func diskAdvice(diskProblem string) string {
	if diskProblem == cluster.DiskFull {
		return "Enlarge the data disk or delete other files on it; see runbooks/disk-full.md. The node resumes automatically."
	}
	return "Check the data disk and other workloads that use it. The node resumes automatically."
}

// HSMFailure returns the detail with which Evaluate reports a node as failed because of its HSM, or "".
func HSMFailure(token hsm.Status, grace time.Duration, now time.Time) string {
	var r Report
	r.addHSM(token, grace, now)
	return r.failure()
}

// AuditFailure is like HSMFailure for the audit log.
func AuditFailure(records audit.Status) string {
	var r Report
	r.addAudit(records)
	return r.failure()
}

// failure returns the detail of a report about one component, if that has failed.
func (r *Report) failure() string {
	if r.State != wire.StateFailed {
		return ""
	}
	return r.Reasons[0].Detail
}

// NoLease describes a node without a lease, given cluster.Status.DiskProblem.
func NoLease(diskProblem string) string {
	if diskProblem == "" {
		return NoQuorum
	}
	return "On this node, " + diskProblem + ", so it cannot keep up with the cluster and has stopped serving."
}

// addUncommitted describes a node that still holds a lease, but cannot commit.
func (r *Report) addUncommitted(diskProblem string) {
	detail := "Writes cannot be committed. In a cluster, encryption and decryption stop 15 seconds after the last commit."
	next := "Check that the other nodes are running and reachable, and the free space, health and latency of the " +
		"data disks. See the node's log for the cause."

	if diskProblem != "" {
		detail = "On this node, " + diskProblem + ". " + detail
		next = diskAdvice(diskProblem)
	}
	r.add(wire.StateDegraded, fault.LedgerUnavailable, detail, next)
}
