package notary

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/mod/sumdb/note"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/tree"
	"cryptoserve/engine/audit/witness"
)

const (
	// signInterval is the time between checkpoints while the log is growing. While the log is idle, its last checkpoint
	// is submitted to the witnesses again every witnessRetryInterval.
	signInterval         = time.Second
	witnessRetryInterval = 10 * time.Second
	// defaultWitnessTimeout bounds the wait for witnesses, so that an unreachable witness does not block checkpoints.
	defaultWitnessTimeout = time.Second
)

// Config configures a Notary.
type Config struct {
	Log *audit.Log
	Dir string // state directory; created if it does not exist
	// Cluster and Node form the log's origin, the name that identifies the log in its checkpoints.
	Cluster, Node string
	// HSMKey (ECDSA P-256) and MemoryKey both sign this log's checkpoints. Cosigner is the key with which this node
	// cosigns checkpoints when it acts as a witness.
	HSMKey              crypto.Signer
	MemoryKey, Cosigner ed25519.PrivateKey
	// Keys returns the verifier keys of the log with the given origin, or nil if the log is unknown.
	Keys func(origin string) []string
	// Witnesses returns the current witnesses: the other nodes and any external witnesses.
	Witnesses func() []Witness
	// WitnessTimeout bounds the wait for their responses (default one second).
	WitnessTimeout time.Duration
	// Record stores a checkpoint in the replicated state.
	Record func(context.Context, *Signed) error
	// ProofCheckpoint, if not nil, returns an earlier checkpoint that has more authority than the latest one for the
	// record at an index, or nil.
	ProofCheckpoint func(origin string, index int64) []byte
	Logger          *slog.Logger
}

// Witness is a party that cosigns this node's checkpoints.
type Witness struct {
	Key  string // verifier key
	Post witness.Post
	// Latest fetches the witness's latest checkpoint, to verify a claim that the log has forked. It is nil for cluster
	// nodes, whose claims are trusted.
	Latest witness.Latest
}

// Signed is a signed checkpoint of this node's log.
type Signed struct {
	tree.Head

	Origin  string
	Keys    []string // the log's verifier keys
	Witness string   // verifier key of this node's cosigner
	Text    []byte   // the checkpoint with all signatures
	At      time.Time
}

// Notary signs a log's checkpoints. Run must be called from a single goroutine; the other methods are safe for
// concurrent use.
type Notary struct {
	Config

	tree          *tree.Tree
	witness       *witness.Witness
	cosigner      *checkpoint.Cosigner
	signer        *checkpoint.Signer // signer for the current tree
	first         uint64             // first sequence number of the current tree
	feeders       map[string]*witness.Feeder
	missing       int             // number of witnesses that did not cosign the newest checkpoint
	resubmittedAt time.Time       // when the newest checkpoint was last resubmitted
	disputing     map[string]bool // keys of witnesses that reported a fork and have not cosigned since

	newest        atomic.Pointer[Signed]
	disputed      atomic.Bool               // true while the disputing map is not empty
	signing       atomic.Pointer[Signed]    // latest signed checkpoint, possibly unpublished; read only Origin and Keys
	noQuorumSince atomic.Pointer[time.Time] // when a majority of nodes stopped cosigning; nil otherwise
	lastCosigned  atomic.Uint64

	recorded        bool        // the newest checkpoint is in the replicated state
	clusterRejected atomic.Bool // the replicated state has a conflicting checkpoint

	mu      sync.Mutex
	changed chan struct{}       // closed when there is a new checkpoint
	alarms  map[string]string   // keyed by log origin
	reasons map[string][]string // errors logged per witness since its last success
}

// Open returns a Notary for the configured log.
func Open(c Config) (*Notary, error) {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.WitnessTimeout == 0 {
		c.WitnessTimeout = defaultWitnessTimeout
	}
	n := &Notary{Config: c, feeders: map[string]*witness.Feeder{}, changed: make(chan struct{}), alarms: map[string]string{}, reasons: map[string][]string{}}
	var err error
	if n.cosigner, err = checkpoint.NewCosigner(checkpoint.Origin(c.Cluster, c.Node)+"/witness", c.Cosigner); err != nil {
		return nil, fmt.Errorf("audit: notary: %w", err)
	}
	if n.witness, err = witness.Open(witness.Config{
		Dir: filepath.Join(c.Dir, "witness"), Cosigner: n.cosigner, Keys: n.keysOf,
		Alarm: n.alarm,
	}); err != nil {
		return nil, fmt.Errorf("audit: notary: %w", err)
	}
	if n.tree, err = tree.Open(tree.Config{Log: c.Log, Dir: filepath.Join(c.Dir, "tree"), Logger: c.Logger}); err != nil {
		n.witness.Close()
		return nil, err
	}
	return n, nil
}

// Close releases the notary's resources. It must be called after Run has returned.
func (n *Notary) Close() error {
	n.witness.Close()
	return n.tree.Close()
}

// keysOf returns the verifiers for any known log, including this node's own. The node's own keys do not come from the
// replicated state, which may not have been replayed yet when the first checkpoint after a restart is signed.
func (n *Notary) keysOf(origin string) (keys []note.Verifier) {
	names := n.Keys(origin)
	if s := n.signing.Load(); s != nil && s.Origin == origin {
		names = s.Keys
	}
	for _, name := range names {
		key, err := checkpoint.NewVerifier(name)
		if err != nil {
			return nil
		}
		keys = append(keys, key)
	}
	return keys
}

func (n *Notary) alarm(a witness.Alarm) {
	n.Logger.Error("detected forked or rolled-back audit log", "alarm", a.String())
	n.mu.Lock()
	defer n.mu.Unlock()
	n.alarms[a.Origin] = a.String()
}

// Forked reports whether this node's log conflicts with a checkpoint known to a witness or to the cluster.
func (n *Notary) Forked() bool { return n.disputed.Load() || n.clusterRejected.Load() }

// Uncosigned returns how long the log has lacked cosignatures from a majority of the nodes, or 0 if it has them.
func (n *Notary) Uncosigned() time.Duration {
	if since := n.noQuorumSince.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// LastCosigned returns the last record that a majority of the nodes has cosigned since Open, or 0.
func (n *Notary) LastCosigned() uint64 { return n.lastCosigned.Load() }

// ForkedLogs describes each audit log that conflicts with a checkpoint that this node cosigned.
func (n *Notary) ForkedLogs() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Sorted(maps.Values(n.alarms))
}
