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
	// signInterval is the time between two checkpoints of a log that grows, and witnessRetryInterval that between two tries to have one cosigned by a witness that did
	// not answer, while the log does not grow.
	signInterval         = time.Second
	witnessRetryInterval = 10 * time.Second
	// witnessTimeout bounds the wait for witnesses: one that is away holds up no checkpoint.
	witnessTimeout = time.Second
)

// Config is what a notary needs.
type Config struct {
	Log *audit.Log
	Dir string // for its own files; it is made if it does not exist
	// Cluster and Node give the log its name.
	Cluster, Node string
	// HSMKey signs checkpoints; it is an ECDSA key on P-256. Memory does, too, and Cosigner signs those of others.
	HSMKey              crypto.Signer
	MemoryKey, Cosigner ed25519.PrivateKey
	// Keys returns the verifier keys of another node's log, by its origin; none when it is not known.
	Keys func(origin string) []string
	// Witnesses are those of the other nodes and of others, as they are now.
	Witnesses func() []Witness
	// Record tells the cluster of a checkpoint.
	Record func(context.Context, *Signed) error
	Logger *slog.Logger
}

// Witness is who cosigns the node's checkpoints.
type Witness struct {
	Key  string // verifier key
	Post witness.Post
	// Latest shows the checkpoint behind a claim that the log was changed. It is nil for nodes of the cluster, whose word is enough.
	Latest witness.Latest
}

// Signed is a checkpoint of the node's log.
type Signed struct {
	tree.Head

	Origin  string
	Keys    []string // that sign for the log
	Witness string   // the key with which the node cosigns
	Text    []byte   // the checkpoint with all signatures
	At      time.Time
}

// Notary signs a log. Run is for one goroutine, everything else for all.
type Notary struct {
	Config

	tree          *tree.Tree
	witness       *witness.Witness
	cosigner      *checkpoint.Cosigner
	signer        *checkpoint.Signer // of the tree that grows
	first         uint64             // which one that is
	feeders       map[string]*witness.Feeder
	missing       int             // witnesses that did not cosign the newest checkpoint
	resubmittedAt time.Time       // when the newest checkpoint was last shown again
	disputing     map[string]bool // keys of witnesses that know another past of the log, and have not cosigned since

	newest        atomic.Pointer[Signed]
	disputed      atomic.Bool               // some are against the log
	noQuorumSince atomic.Pointer[time.Time] // since when more than half of the nodes do not cosign; nil while they do

	recorded        bool        // the cluster has the newest checkpoint
	clusterRejected atomic.Bool // it knows another past

	mu      sync.Mutex
	changed chan struct{}       // closed when there is a new checkpoint
	alarms  map[string]string   // by the log's origin
	reasons map[string][]string // of the trouble with each witness that were logged since it began
}

// Open returns the notary of a log.
func Open(c Config) (*Notary, error) {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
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

// Close ends the notary after Run has returned.
func (n *Notary) Close() error {
	n.witness.Close()
	return n.tree.Close()
}

// keysOf returns the keys of a log, also of the node's own.
func (n *Notary) keysOf(origin string) (keys []note.Verifier) {
	names := n.Keys(origin)
	if s := n.newest.Load(); s != nil && s.Origin == origin {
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
	n.Logger.Error("an audit log does not go on from where this node knew it", "alarm", a.String())
	n.mu.Lock()
	defer n.mu.Unlock()
	n.alarms[a.Origin] = a.String()
}

// Forked reports whether the node's own log does not go on from what others know of it.
func (n *Notary) Forked() bool { return n.disputed.Load() || n.clusterRejected.Load() }

// Uncosigned returns for how long too few nodes have cosigned the log.
func (n *Notary) Uncosigned() time.Duration {
	if since := n.noQuorumSince.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// ForkedLogs returns what this node knows of audit logs that do not go on from where it cosigned them, in words.
func (n *Notary) ForkedLogs() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Sorted(maps.Values(n.alarms))
}
