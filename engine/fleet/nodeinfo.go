package fleet

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cryptoserve/engine/clock"
	"cryptoserve/engine/record/directory"
)

// NodeInfo is what a node tells of itself that is not replicated.
type NodeInfo struct {
	ID string
	// HSMID tells the node's token from others; nodes with the same one share it. Check is of the keys in it.
	HSMID        string
	Check        directory.KeyCheckValues
	Certificates []Certificate
	// MasterKeyProblem is why the node has not got a master key, or could not give it to another one.
	MasterKeyProblem string
	// Installed is the version of the program on its machine.
	Installed string
	// HSM is how its token is; nil when the node does not say.
	HSM *HSMState
	// Activity is what it did with data in each minute of the last hour, the oldest first.
	Activity []MinuteActivity
	// Clock is the reading of its clock guard; nil if the node runs an older version.
	Clock *clock.Reading
	// Generations are the master key generations in its HSM, including those that the cluster does not know.
	Generations []uint32
}

// HSMState is how the token of a node is.
type HSMState struct {
	Profile     string   `json:"profile"` // of its module
	Keys        string   `json:"keys"`    // full or derive-only
	Responsive  bool     `json:"answers"`
	Busy        int      `json:"busy"` // of the Sessions
	Open        int      `json:"sessions"`
	Unsupported []string `json:"lacks"` // algorithms whose keys it cannot keep
}

// Certificate says how long a certificate is good.
type Certificate struct {
	Use                 string // cluster-ca, former-cluster-ca, api-ca, cluster or api
	NotBefore, NotAfter time.Time
}

// clusterRecord returns the record of the cluster with the newest certificate of its CA; nil before there is one.
func (f *Fleet) clusterRecord() *directory.Cluster {
	record := f.replica.View().Cluster()
	if record == nil || f.config.Authority == nil {
		return record
	}
	if newest := f.config.Authority(); newest != nil {
		next := *record
		next.CACertificate = newest
		return &next
	}
	return record
}

// HSMRedundancy says in words whether a token besides this node's is known to open the backups of the cluster. Without one, safe is false.
func (f *Fleet) HSMRedundancy(ctx context.Context) (summary string, safe bool) {
	if f.config.NodeInfo == nil {
		return f.hsmRedundancy(nil)
	}
	return f.hsmRedundancy(f.config.NodeInfo(ctx))
}

func (f *Fleet) hsmRedundancy(facts []NodeInfo) (summary string, safe bool) {
	const lost = ". A backup is worth nothing without a token that opens it: let a node with a token of its own join, or copy the token and keep " +
		"the copy elsewhere, as the manual's page on backups says"
	if c := f.replica.View().Custodians(); c != nil {
		return fmt.Sprintf("%d of the %d custodians of ceremony %s bring a token back that opens the backups made since %s", c.Needed, c.Shares, c.ID,
			time.UnixMilli(c.MadeAt).UTC().Format(time.DateOnly)), true
	}
	i := slices.IndexFunc(facts, func(n NodeInfo) bool { return n.ID == f.config.NodeID })
	if i < 0 || facts[i].HSMID == "" {
		return "the token of this node does not answer, so it is not known who could open the backups", false
	}
	own := &facts[i]
	hsms, nodes := map[string]bool{}, 0
	for i := range facts {
		if n := &facts[i]; n.HSMID != "" && n.Check.Equal(&own.Check) {
			hsms[n.HSMID] = true
			nodes++
		}
	}
	switch {
	case len(hsms) > 1:
		return fmt.Sprintf("%d tokens of the cluster open its backups; if all of them can be lost at once, keep a copy of one elsewhere", len(hsms)), true
	case nodes > 1:
		return fmt.Sprintf("%d nodes share one token, and no copy of it is known", nodes) + lost, false
	default:
		return "only the token of this node is known to open the backups" + lost, false
	}
}
