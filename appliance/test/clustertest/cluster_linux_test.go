package clustertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Node is a cluster node with its fault injection points. A nil or empty field means that the corresponding faults are
// unavailable.
type Node struct {
	Name     string
	Process  *Process
	Network  *Network
	Host     *Host
	Disk     *Disk      // intercepts the node's fsync calls
	Small    *SmallDisk // the file system that holds the node's files
	Data     *Volume    // instead of Small: holds all files except the audit log
	Audit    *Volume    // holds the audit log
	TokenDir string     // the SoftHSM2 token directory
	DataDir  string     // the data directory
}

// URL returns the node's API URL, or "" while the node is not serving.
func (n *Node) URL() string { return n.Process.URL() }

// Digest is a node's state digest at a Raft log index.
type Digest struct {
	Node  string
	Index uint64
	Sum   string
}

// Cluster is the chaos driver's interface to a cluster.
type Cluster interface {
	Service
	// Nodes returns the nodes under test, always in the same order.
	Nodes() []*Node
	// Leader returns the node that a majority follows.
	Leader(ctx context.Context) (*Node, error)
	// Settle waits until every node is ready.
	Settle(ctx context.Context) error
	// Digests returns each node's state digest and log index.
	Digests(ctx context.Context) ([]Digest, error)
	// VerifyAudit verifies the audit logs of all nodes. It may stop the nodes.
	VerifyAudit(ctx context.Context) error
}

// Service provides the client operations, each sent to one node. Calls may be concurrent. The implementation chooses
// the names of keys and rights. A right is anything that can be revoked and granted again, such as an application's
// grant.
type Service interface {
	// NewKey creates a key at version 1 that only Rotate rotates. The returned name also identifies a grant that is
	// never revoked.
	NewKey(ctx context.Context, n *Node) (string, error)
	// Create creates an active grant with the given name.
	Create(ctx context.Context, n *Node, name string) Result
	// Missing returns the named grants that do not exist on the node.
	Missing(ctx context.Context, n *Node, names []string) ([]string, error)
	// Encrypt and Decrypt use a grant. Decrypt reports WrongPlaintext if the result differs from the original plaintext.
	Encrypt(ctx context.Context, n *Node, right string) (Ciphertext, Result)
	Decrypt(ctx context.Context, n *Node, right string, c Ciphertext) Result
	// Unreadable returns the ciphertexts that do not decrypt to their original plaintext, regardless of the current
	// state of their grants.
	Unreadable(ctx context.Context, n *Node, list []Ciphertext) ([]Ciphertext, error)
	Revoke(ctx context.Context, n *Node, right string) Result
	Grant(ctx context.Context, n *Node, right string) Result
	// Rotate returns the new version number.
	Rotate(ctx context.Context, n *Node, key string) Result
	// ReadGrant and ReadVersion return a value that was current at some point during the call. A failed read has the
	// outcome Refused.
	ReadGrant(ctx context.Context, n *Node, right string) Result
	ReadVersion(ctx context.Context, n *Node, key string) Result
	// WriteSecret and ReadSecret return the version of one secret. The first write creates version 1.
	WriteSecret(ctx context.Context, n *Node) Result
	ReadSecret(ctx context.Context, n *Node) Result
	// NewRevocable creates a permission with the given name.
	NewRevocable(ctx context.Context, n *Node, name string) (Revocable, error)
}

// Ciphertext is the result of an acknowledged encryption.
type Ciphertext struct {
	Right     string
	Plaintext []byte
	Frame     []byte
}

// WrongPlaintext is the Detail of a decryption that succeeded but returned the wrong plaintext.
const WrongPlaintext = "wrong plaintext"

// healAll clears all injected faults and starts any stopped nodes.
func healAll(ctx context.Context, nodes []*Node) error {
	var failed []error
	for _, n := range nodes {
		if n.Network != nil {
			failed = append(failed, n.Network.Heal())
		}
		if n.Disk != nil {
			n.Disk.Heal()
		}
		if n.Small != nil {
			failed = append(failed, n.Small.Free())
		}
		if n.TokenDir != "" {
			failed = append(failed, restoreHSM(n.TokenDir))
		}
		failed = append(failed, n.Process.Resume(), n.Process.Launch())
	}
	for _, n := range nodes {
		failed = append(failed, n.Process.WaitReady(ctx))
	}
	return errors.Join(failed...)
}

// awaitConvergence waits until all nodes report the same index and digest. It fails immediately if digests differ at
// the same index, because they cannot converge.
func awaitConvergence(ctx context.Context, c Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	seen := map[uint64]Digest{}
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		digests, err := c.Digests(ctx)
		for _, d := range digests {
			if other, known := seen[d.Index]; known && other.Sum != d.Sum {
				return fmt.Errorf("the states of %s and %s differ at index %d: %s and %s", other.Node, d.Node, d.Index, other.Sum, d.Sum)
			}
			seen[d.Index] = d
		}
		if err == nil && len(digests) == len(c.Nodes()) &&
			!slices.ContainsFunc(digests, func(d Digest) bool { return d.Index != digests[0].Index }) {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("the nodes do not come to one state: %v: %w", digests, errors.Join(err, ctx.Err()))
		}
	}
}

// CheckLost checks every acknowledged ciphertext and grant on each node and returns those that were lost.
func CheckLost(ctx context.Context, c Cluster, ciphertexts []Ciphertext, rights []string) ([]string, error) {
	var lost []string
	for _, n := range c.Nodes() {
		for batch := range slices.Chunk(ciphertexts, 500) {
			unreadable, err := c.Unreadable(ctx, n, batch)
			if err != nil {
				return lost, fmt.Errorf("decrypt at %s: %w", n.Name, err)
			}
			for _, u := range unreadable {
				lost = append(lost, fmt.Sprintf("a ciphertext of %s at %s", u.Right, n.Name))
			}
		}
		missing, err := c.Missing(ctx, n, rights)
		if err != nil {
			return lost, fmt.Errorf("look for rights at %s: %w", n.Name, err)
		}
		for _, name := range missing {
			lost = append(lost, fmt.Sprintf("%s at %s", name, n.Name))
		}
	}
	return lost, nil
}

// nodeNames returns the names of nodes for messages.
func nodeNames(nodes []*Node) string {
	var list []string
	for _, n := range nodes {
		list = append(list, n.Name)
	}
	return strings.Join(list, " ")
}
