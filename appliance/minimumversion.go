package appliance

import (
	"context"
	"errors"
	"time"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/service/nodes"
)

// minimumVersionPoll is how often a node below the minimum cluster protocol version checks its state.
const minimumVersionPoll = 50 * time.Millisecond

// reachMinimumVersion returns once the cluster has finalized command.MinimumVersion, or ctx is canceled. The node must
// have applied all committed entries.
func (n *node) reachMinimumVersion(ctx context.Context) {
	if !n.engine.Admission.BelowMinimumVersion() {
		return
	}
	n.log.Info("upgrading the cluster protocol version", "from", n.clusterRecord().ProtocolVersion(), "to", command.MinimumVersion)

	logged := ""
	for n.engine.Admission.BelowMinimumVersion() {
		pause := minimumVersionPoll

		err := n.engine.Membership.ReachMinimumVersion(ctx, n.memberRecord())
		if err != nil {
			pause = announceRetry
		}
		if n.isNewFailure("minimum version", err) && ctx.Err() == nil {
			n.log.Warn("failed to upgrade the cluster protocol version; retrying", "error", err)
		}

		if problem := n.minimumVersionProblem(); problem != nil && problem.Detail != logged {
			logged = problem.Detail
			n.log.Warn("waiting for the cluster protocol version", "detail", problem.Detail, "next_step", problem.NextStep)
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
	n.log.Info("upgraded the cluster protocol version", "version", command.MinimumVersion)
}

// awaitMinimumVersion waits until this node's state has reached command.MinimumVersion, and returns false if ctx is
// canceled first.
func (n *node) awaitMinimumVersion(ctx context.Context) bool {
	for tick := time.Tick(minimumVersionPoll); !n.engine.Admission.AtMinimumVersion(); {
		select {
		case <-ctx.Done():
			return false
		case <-tick:
		}
	}
	return true
}

// minimumVersionProblem returns nil unless the cluster is known to be below command.MinimumVersion. An old state proves
// that only if it is up to date: a node that starts from an old snapshot lacks nothing but a quorum.
func (n *node) minimumVersionProblem() *nodes.Problem {
	engineOpen := n.pki.Server() != nil
	if !engineOpen || !n.engine.Admission.BelowMinimumVersion() {
		return nil
	}

	upToDate := n.cluster.Current() || n.cluster.Replicating()
	if !upToDate || !n.engine.Admission.BelowMinimumVersion() { // the replay may have ended meanwhile
		return nil
	}
	return n.engine.Membership.MinimumVersionProblem()
}

// whyNotServing returns the error of an offline command for which awaitQuorum did not finish in time.
func (n *node) whyNotServing(noQuorum string) error {
	if problem := n.minimumVersionProblem(); problem != nil {
		return errors.New(problem.Detail + " " + problem.NextStep)
	}
	return errors.New(noQuorum)
}
