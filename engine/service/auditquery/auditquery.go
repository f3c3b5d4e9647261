// Package auditquery implements the use cases that read the audit logs of all nodes (search, usage reports, export
// and inclusion proofs) and the legal holds that preserve audit records.
package auditquery

import (
	"context"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/archive"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Config connects Service to the audit logs of the nodes. If a function or interface field is nil, the queries that
// need it fail with fault.Unavailable.
type Config struct {
	// Search searches the log of the named node, or the logs of all nodes if the name is empty. The map holds the
	// sequence number at which each node's search resumes.
	Search func(ctx context.Context, q *audit.Query, only string, from map[string]uint64) []NodeResult
	// Usage returns the usage totals of every node.
	Usage func(ctx context.Context, q *audit.UsageQuery) []NodeUsage
	// Unflushed returns the usage counts that this node has not committed yet. The engine sets it.
	Unflushed func(key string) keys.Usage
	// Extents returns, for every node, the range of audit records that were written in the given time interval.
	Extents func(ctx context.Context, from, to time.Time) []NodeExtent
	// Lines reads raw lines from the log of one node. It returns known == false if the node is not a cluster member.
	Lines func(ctx context.Context, node string, q audit.LinesQuery) (lines []byte, known bool, err error)
	// Signed serves inclusion proofs and the checkpoints and tiles of the nodes' audit logs.
	Signed SignedLogs
	// Archive returns the audit archive, from which the logs of removed members are read, or nil if there is none.
	Archive func() archive.Store
	// Witnesses are the verifier keys of the external witnesses that cosign the log of this node.
	Witnesses []string
}

// Service implements the audit use cases. It is safe for concurrent use.
type Service struct {
	base      *usecase.Base
	config    Config
	limiter   searchLimiter
	proofLock *usecase.KeyedLock // limits each caller to one proof request at a time
	reads     readLog
	archives  archiveReaders
}

// New returns the audit use cases.
func New(base *usecase.Base, c Config) *Service {
	limiter := newSearchLimiter(base.Timeout(searchTimeout))
	return &Service{base: base, config: c, limiter: limiter, proofLock: usecase.NewKeyedLock()}
}
