package health

import (
	"fmt"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/cluster"
)

// Diverged describes a node that has stopped because of its state digest.
const Diverged = "This node has stopped serving because its replicated state differs from the majority's."

// addDigests reports the result of the digest comparisons. It reports nothing unless a difference was found.
func (r *Report) addDigests(s cluster.DigestStatus) {
	names := strings.Join(s.Differing, ", ")
	switch {
	case s.DivergedAt != 0:
		r.addCode(wire.StateFailed, "state-diverged",
			fmt.Sprintf("%s The digests differed at Raft index %d.", Diverged, s.DivergedAt),
			"Stop the node, run 'cryptoserved cluster rebuild --config FILE' on its host, and start it again. The "+
				"command keeps the diverged state, which may hold keys that the other nodes lack; see "+
				"runbooks/failed-node.md.")
	case s.NoMajority:
		r.addCode(wire.StateDegraded, "state-conflict",
			"This node's replicated state differs from that of "+names+", and no majority of the voters agrees. Keys "+
				"and revocations may differ between nodes.",
			"Start any stopped voter. If all are running, choose the state to keep and replace the other nodes; see "+
				"CryptoServeStateConflict in runbooks/alerts.md.")
	case len(s.Differing) > 0: // does not affect this node's state
		r.Reasons = append(r.Reasons, wire.Reason{
			Code: "peer-diverged", Detail: "The replicated state of " + names + " differs from the majority's.",
			NextStep: "Run 'cryptoserve status' there, and then rebuild the node; see runbooks/failed-node.md.",
		})
	}
}
