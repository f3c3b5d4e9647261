package auditing

import (
	"context"
	"slices"
	"strings"
	"time"

	"cryptoserve/appliance/internal/peers"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/nodes"
)

const (
	// compareInterval is how often the audit logs are compared with their checkpoints.
	compareInterval = time.Minute
	// maxUnsigned is how long a record may stay unsigned before that is reported. A node with no checkpoint yet has a
	// separate limit, maxNeverSigned, because it may first have to read a long log.
	maxUnsigned    = 5 * time.Minute
	maxNeverSigned = time.Hour
)

// progress holds the sequence numbers of a log's last record and last signed record.
type progress struct{ last, signed uint64 }

// stallTracker holds, by node ID, the observations of an audit log that signing has not caught up with, oldest first.
type stallTracker map[string][]observation

type observation struct {
	progress
	at time.Time
}

// observe updates the tracker and returns the nodes whose signing has been stalled or behind for too long. A node that
// is missing from the given map keeps its previous state.
func (u stallTracker) observe(now time.Time, logs map[string]progress) (nodes []string) {
	for id, l := range logs {
		if l.last == l.signed {
			delete(u, id)
			continue
		}

		// The checkpoint must also have moved, because that of a truncated log covers every record.
		open := slices.DeleteFunc(u[id], func(o observation) bool { return o.last <= l.signed && o.signed != l.signed })
		open = append(open, observation{l, now})
		if len(open) > 1 && now.Sub(open[1].at) >= maxNeverSigned {
			open = open[1:] // the next one is overdue too
		}
		u[id] = open

		limit := maxUnsigned
		if l.signed == 0 {
			limit = maxNeverSigned
		}
		if now.Sub(open[0].at) >= limit {
			nodes = append(nodes, id)
		}
	}

	slices.Sort(nodes)
	return nodes
}

// signedUpTo returns the sequence number of the last record that a log's newest checkpoint covers.
func signedUpTo(l *entity.AuditLog) uint64 {
	_, _, first, err := checkpoint.ParseOrigin(l.Origin)
	if err != nil {
		return 0 // the cluster rejects such origins
	}
	return first - 1 + uint64(l.Size) // #nosec G115 -- Valid ensures that Size is positive
}

// Watch checks that the audit logs of all members keep being signed, until ctx is canceled. Every node checks all logs,
// because a compromised node would not report its own log. The "current" callback reports whether the replicated state
// is up to date.
func (s *Signer) Watch(ctx context.Context, logs *peers.AuditLogs, current func() bool) {
	if s.drill { // see SignerConfig.Drill
		return
	}

	tick := time.NewTicker(compareInterval)
	defer tick.Stop()
	seen := stallTracker{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		// Checkpoints cannot be committed without a quorum, whose loss is reported by a separate finding.
		if !s.cluster().Status().Healthy || !current() {
			clear(seen)
			s.unsigned.Store(nil)
			continue
		}
		s.unsigned.Store(s.describeUnsigned(seen.observe(time.Now(), s.signingProgress(logs.LastRecords(ctx)))))
	}
}

// signingProgress returns, by node ID, the sequence numbers of the last record and the last signed record of each audit
// log.
func (s *Signer) signingProgress(lastRecords map[string]uint64) map[string]progress {
	logs := auditquery.ActiveLogs(s.cluster().View().AuditLogs())
	found := map[string]progress{}
	for id, last := range lastRecords {
		p := progress{last: last}
		if l := logs[id]; l != nil {
			p.signed = signedUpTo(l)
		}
		found[id] = p
	}
	return found
}

// UnsignedFinding returns the finding for a log that is no longer signed, or nil.
func (s *Signer) UnsignedFinding() *nodes.Problem { return s.unsigned.Load() }

func (s *Signer) describeUnsigned(members []string) *nodes.Problem {
	t := &nodes.Problem{
		Code: "audit-log-unsigned",
		NextStep: "Check the affected node's log for audit errors. If there are none, an attacker may have disabled " +
			"signing. See CryptoServeAuditLogUnsigned in runbooks/alerts.md.",
	}
	opened := s.notary.Load()
	switch {
	case slices.Contains(members, s.nodeID):
		t.Detail = "This node's audit log has not been signed for several minutes, so changes to recent records " +
			"would go undetected."
	case len(members) > 0:
		t.Detail = "Another node's audit log has not been signed for several minutes, or is shorter than its " +
			"signed checkpoint: " + strings.Join(members, ", ") + "."
	case opened != nil && opened.Uncosigned() >= maxUnsigned:
		t.Detail = "This node's audit log has had too few cosignatures for several minutes, so third parties " +
			"cannot rely on its proofs."
	default:
		return nil
	}
	return t
}
