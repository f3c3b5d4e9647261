package wire

// FenceHeader gives, in the answer to a revocation, how many microseconds it took until no node of the cluster
// honoured the right any more. Answers to other changes, and those of a cluster of one, do not have it.
const FenceHeader = "Fence-Microseconds"

// The states of a node.
const (
	StateUnprovisioned = "unprovisioned" // waits for its first run
	StateSealed        = "sealed"        // waits for the PIN of its token
	StateOperational   = "operational"
	StateDegraded      = "degraded" // serves, and something needs a person
	StateFailed        = "failed"   // serves nothing
)

// PlanHeader can bring the digest of the plan that whoever wants an act has seen. The act is refused with the new plan if that has changed.
const PlanHeader = "Act-Plan"

// NoCustodians is the answer that there is no recovery key: a cluster whose tokens are all lost then is lost.
const NoCustodians = "none, I accept the loss"

// The states of a join.
const (
	JoinAsking  = "asking"
	JoinWaiting = "waiting" // for an operator
	JoinJoined  = "joined"
)

// NodeSocket is the local socket of a node installed from the package. Only root and the service account can open it.
const NodeSocket = "/run/cryptoserve/node.sock"
