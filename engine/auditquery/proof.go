package auditquery

import (
	"cmp"
	"context"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// SignedLogs are the audit logs of the nodes as outsiders check them.
type SignedLogs interface {
	// Prove returns the proof that a record is in the log of its node (c2sp.org/tlog-proof). It waits until a signed
	// checkpoint has the record.
	Prove(ctx context.Context, entries audit.Receipt) ([]byte, error)
	// File returns a file of a node's log (c2sp.org/tlog-tiles): checkpoint, or a tile by its path.
	File(ctx context.Context, node, path string) ([]byte, error)
}

// proofTimeout bounds the wait for a checkpoint, of which there is one a second.
const proofTimeout = 5 * time.Second

var errProofInProgress = &fault.Error{
	Kind: fault.RateLimited, Op: "engine.audit", RetryAfter: time.Second,
	Detail: "your last proof is still being made: ask for one after the other",
}

var errPolicyNotReady = fault.New(fault.Unavailable, "engine.audit",
	"not every node of the cluster signs its audit log yet: try again in some "+
		"seconds; if it stays so, start the node that is away, or finish the upgrade")

var errNotSigned = fault.New(fault.Unavailable, "engine.audit", "this node does not sign its audit log")

// ProveRecord returns the proof that the record of a receipt is in the log. Every subject may ask: the proof has only
// hashes, and who asks knows that of the record.
func (s *Queries) ProveRecord(ctx context.Context, c *usecase.Call, receipt string) ([]byte, error) {
	r := c.Begin(rbac.ProveAudit)
	r.Resource = receipt
	proof, err := s.proveRecord(ctx, c, receipt)
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return proof, nil
}

func (s *Queries) proveRecord(ctx context.Context, c *usecase.Call, receipt string) ([]byte, error) {
	if err := s.base.AuthorizeKeyless(ctx, c, rbac.ProveAudit); err != nil {
		return nil, err
	}
	entries, err := audit.ParseReceipt(receipt)
	if err != nil {
		return nil, errBadReceipt
	}
	if s.config.Signed == nil {
		return nil, errNotSigned
	}
	wait, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel()
	unlock, ok := s.proofLock.Lock(wait, c.Subject.ID, proofTimeout)
	if !ok {
		return nil, errProofInProgress
	}
	defer unlock()
	proof, err := s.config.Signed.Prove(wait, entries)
	if err != nil {
		return nil, err
	}
	return proof, s.base.RecheckKeyless(ctx, c, rbac.ProveAudit) // the wait may take longer than a lease
}

// AuditPolicy returns the file that says whose signatures count for the audit logs (c2sp.org/tlog-policy), to every
// subject: with it and a proof they need the appliance no more. Logs that do not grow any more, as of nodes that were
// removed, are in it, too. Cosignatures are asked of all active members.
func (s *Queries) AuditPolicy(ctx context.Context, c *usecase.Call) ([]byte, error) {
	r := c.Begin(rbac.ProveAudit)
	r.Resource = "policy"
	err := s.base.AuthorizeKeyless(ctx, c, rbac.ProveAudit)
	var policy []byte
	if err == nil {
		policy, err = auditPolicy(s.base.Store.View(), s.config.Witnesses)
	}
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return policy, nil
}

// auditPolicy asks one of the witnesses of this node for its cosignature if there is no other node. Those of a cluster
// can have different ones, and what more than half of the nodes cosign needs nobody else.
func auditPolicy(view usecase.View, witnesses []string) ([]byte, error) {
	logs := slices.Clone(view.AuditLogs())
	// the newest first
	slices.SortStableFunc(logs, func(a, b *directory.AuditLog) int { return cmp.Compare(b.At, a.At) })
	var nodes []checkpoint.Node
	grow := ActiveLogs(logs)
	var active []string
	for _, m := range view.Members() {
		if m.Status == directory.MemberActive {
			active = append(active, m.ID)
		}
	}
	if len(view.Members()) == 0 && len(logs) > 0 { // a node that nobody can join is no member
		active = []string{logs[0].Node}
	}
	for _, id := range active {
		l := grow[id]
		if l == nil { // without it, fewer cosignatures would do
			return nil, errPolicyNotReady
		}
		nodes = append(nodes, checkpoint.Node{Log: l.Keys, Witness: l.Witness})
	}
	if len(nodes) == 0 {
		return nil, errNotSigned
	}
	var former []string
	for _, l := range logs {
		if l != grow[l.Node] || !slices.Contains(active, l.Node) {
			former = append(former, l.Keys...)
		}
	}
	var outside []checkpoint.ExternalWitness
	if len(nodes) == 1 {
		for _, key := range witnesses {
			outside = append(outside, checkpoint.ExternalWitness{Key: key})
		}
	}
	return checkpoint.ClusterPolicy(nodes, outside, former...)
}

// AuditFile returns a file of a node's signed log to whoever may search it. Who reads many leaves one record an hour,
// as with AuditLines.
func (s *Queries) AuditFile(ctx context.Context, c *usecase.Call, node, path string) ([]byte, error) {
	r := c.Begin(rbac.SearchAudit)
	r.Resource = "signed files of " + node
	file, err := s.auditFile(ctx, c, node, path)
	if err != nil {
		r.Resource += ": " + path
	}
	return s.finishRead(c, &r, LinesRequest{Node: r.Resource}, file, err)
}

func (s *Queries) auditFile(ctx context.Context, c *usecase.Call, node, path string) ([]byte, error) {
	if _, err := s.base.AuthorizeUser(c, rbac.SearchAudit); err != nil {
		return nil, err
	}
	if s.config.Signed == nil {
		return nil, errNotSigned
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	file, err := s.config.Signed.File(ctx, node, path)
	if err != nil {
		return nil, err
	}
	return file, s.base.RecheckUser(c, rbac.SearchAudit)
}
