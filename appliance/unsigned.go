package appliance

import (
	"context"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/directory"
)

const (
	// compareEvery is the time between two comparisons of the audit logs with what is signed of them.
	compareEvery = time.Minute
	// unsignedFor is how long a log may differ from its newest checkpoint, and firstSigned that of a node that has signed nothing yet: it may have to
	// read a long log first.
	unsignedFor = 5 * time.Minute
	firstSigned = time.Hour
)

// signing is how far the audit log of a node has come, and how far it is signed, as the numbers of records.
type signing struct{ last, signed uint64 }

// unsigned remembers which logs do not go on being signed, by node.
type unsigned map[string]standstill

type standstill struct {
	signed uint64
	since  time.Time
}

// look takes how the logs are now and returns the nodes whose logs have differed for too long from what is signed of them. A log that is signed,
// however late, is well, and so is one that does not grow. A node that did not answer is as it was.
func (u unsigned) look(now time.Time, logs map[string]signing) (nodes []string) {
	for id, l := range logs {
		before, known := u[id]
		switch {
		case l.last == l.signed:
			delete(u, id)
		case !known || before.signed != l.signed:
			u[id] = standstill{l.signed, now}
		case now.Sub(before.since) >= unsignedFor && (l.signed > 0 || now.Sub(before.since) >= firstSigned):
			nodes = append(nodes, id)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// signedUpTo returns the last record that a log's newest checkpoint has.
func signedUpTo(l *directory.AuditLog) uint64 {
	_, _, first, err := checkpoint.ParseOrigin(l.Origin)
	if err != nil {
		return 0 // the cluster takes no such origin
	}
	return first - 1 + uint64(l.Size) // #nosec G115 -- Valid has it above 0
}

// watchSigning looks whether the logs of all nodes go on being signed, until ctx ends. Each node looks by itself, since whoever rules one can have it
// say nothing.
func (n *node) watchSigning(ctx context.Context) {
	tick := time.NewTicker(compareEvery)
	defer tick.Stop()
	seen := unsigned{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		// Without a majority nothing is recorded, which is told already, and before version 3 nothing is signed.
		if c := n.cluster.View().Cluster(); c == nil || !c.Since3() || !n.cluster.Status().Healthy || !n.engine.Current() {
			clear(seen)
			n.unsigned.Store(nil)
			continue
		}
		n.unsigned.Store(n.unsignedTrouble(seen.look(time.Now(), n.signings(ctx))))
	}
}

// signings asks all nodes how far their logs have come. Those that do not answer are left out.
func (n *node) signings(ctx context.Context) map[string]signing {
	members, ids := n.logs("")
	extents := atOnce(ids, func(id string) *audit.Extent {
		e := &audit.Extent{Last: n.audit.Status().Durable}
		if id != n.identity.NodeID && n.askLog(ctx, members[id], methodExtent, span{}, e) != nil {
			return nil
		}
		return e
	})
	logs := auditquery.ActiveLogs(n.cluster.View().AuditLogs())
	found := map[string]signing{}
	for i, id := range ids {
		if extents[i] == nil {
			continue
		}
		s := signing{last: extents[i].Last}
		if l := logs[id]; l != nil {
			s.signed = signedUpTo(l)
		}
		found[id] = s
	}
	return found
}

func (n *node) unsignedTrouble(nodes []string) *fleet.Trouble {
	t := &fleet.Trouble{
		Code:     "audit-log-unsigned",
		NextStep: "Look at the log of that node for lines about its audit log. If there are none, somebody may have kept it from signing: see 'When a log is not signed' in the manual's page 'Audit log'.",
	}
	opened := n.notary.Load()
	switch {
	case slices.Contains(nodes, n.identity.NodeID):
		t.Detail = "The audit log of this node has not been signed for some minutes: nobody would notice if it was changed."
	case len(nodes) > 0:
		t.Detail = "The audit log of another node has not been signed for some minutes, or is shorter than what was signed: " + strings.Join(nodes, ", ") + "."
	case opened != nil && opened.Uncosigned() >= unsignedFor:
		t.Detail = "The audit log of this node has had too few cosignatures of other nodes for some minutes: its proofs do not hold for others."
	default:
		return nil
	}
	return t
}
