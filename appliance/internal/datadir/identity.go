package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/sys/atomicfile"
)

// Identity identifies the node and cluster that a data directory belongs to. It contains no user names or plaintext
// secrets, and restoring a backup on the node does not change it.
type Identity struct {
	Format    int    `json:"format"`
	ClusterID string `json:"cluster_id"`
	NodeID    string `json:"node_id"`
	CreatedAt string `json:"created_at"`
	// MasterKCV is the hex check value of the master key that the HSM must hold.
	MasterKCV string `json:"master_kcv"`
	// NodeLabel is the label of this node's key when its HSM is shared with, or copied from, another node. If it is
	// empty, the label is "cs-node".
	NodeLabel string `json:"node_label,omitempty"`
	// CACertificate is the DER certificate of the cluster CA, and CAKey is its HSM-protected private key. They let the
	// node connect to its peers before it has the replicated state.
	CACertificate []byte `json:"ca_certificate,omitempty"`
	CAKey         []byte `json:"ca_key,omitempty"`
	// FormerCA is the previous cluster CA certificate, in DER, from before CACertificate was renewed.
	FormerCA []byte `json:"former_ca,omitempty"`
	// APITrusted lists the DER certificates that API clients must trust, starting with the active one. Empty means only
	// CACertificate.
	APITrusted [][]byte `json:"api_trusted,omitempty"`
	// TokenAdopted is set if the PKCS#11 token existed before the node was created. When an interrupted setup is
	// retried, it must not remove that token.
	TokenAdopted bool `json:"token_adopted,omitempty"`
	// TokenEmpty is set if the external HSM had no keys when initial setup began. Any keys that the HSM holds now were
	// therefore created by that setup.
	TokenEmpty bool `json:"token_empty,omitempty"`
	// EmptyToken is the serial number of the HSM that TokenEmpty refers to, if the serial number was recorded.
	EmptyToken string `json:"empty_token,omitempty"`
	// KeysOf is set if an earlier setup attempt created keys in an existing HSM but was never confirmed. It holds the
	// cluster ID from that attempt.
	KeysOf string `json:"keys_of,omitempty"`
	// Made lists the SoftHSM2 files and directories that initial setup creates. When an interrupted setup is retried,
	// it removes them first.
	Made []string `json:"made,omitempty"`
	// Joined is set if the node joined an existing cluster, in which case it never bootstraps its own.
	Joined bool `json:"joined,omitempty"`
	// Development is set if 'cryptoserved dev' created the node and its cluster.
	Development bool `json:"development,omitempty"`
	// Settings holds the settings from initial setup as JSON, with the same keys as the configuration file. Values in
	// the configuration file take precedence.
	Settings json.RawMessage `json:"settings,omitempty"`
	// DefaultNames lists the names that setup chose for the API certificate. They apply unless "names" is set.
	DefaultNames []string `json:"default_names,omitempty"`
	// LogMade is set once a joined node has created its Raft log. After that, a missing log means data loss.
	LogMade bool `json:"log_made,omitempty"`
}

// NewIdentity returns the identity of the first node of a new cluster.
func NewIdentity() *Identity {
	var id [16]byte
	rand.Read(id[:])
	return &Identity{
		Format:    IdentityFormat,
		ClusterID: "cluster_" + hex.EncodeToString(id[:8]),
		NodeID:    "node_" + hex.EncodeToString(id[8:]),
		CreatedAt: time.Now().UTC().Format(time.RFC3339),
	}
}

// IdentityFormat is the identity file version that this build reads and writes.
const IdentityFormat = 1

// ErrUnprovisioned means that the directory has no identity.
var ErrUnprovisioned = errors.New("this data directory does not contain a node")

// ReadIdentity reads IdentityFile. It returns ErrUnprovisioned if there is none.
func (d Dir) ReadIdentity() (*Identity, error) { return d.readIdentity(IdentityFile) }

// WriteIdentity replaces IdentityFile.
func (d Dir) WriteIdentity(id *Identity) error { return d.writeIndented(IdentityFile, id) }

// ReadUnfinished reads UnfinishedFile. It returns ErrUnprovisioned if there is none.
func (d Dir) ReadUnfinished() (*Identity, error) { return d.readIdentity(UnfinishedFile) }

// WriteUnfinished replaces UnfinishedFile.
func (d Dir) WriteUnfinished(id *Identity) error { return d.writeIndented(UnfinishedFile, id) }

func (d Dir) readIdentity(name string) (*Identity, error) {
	raw, err := os.ReadFile(d.Path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrUnprovisioned
	}
	if err != nil {
		return nil, err
	}
	var id Identity
	if err := json.Unmarshal(raw, &id); err != nil {
		return nil, fmt.Errorf("%s is corrupt: %w; restore it from a backup of the data directory", d.Path(name), err)
	}
	if id.Format != IdentityFormat || id.ClusterID == "" || id.NodeID == "" {
		return nil, fmt.Errorf("%s has unsupported format %d: the file is corrupt or was written by a newer version", d.Path(name), id.Format)
	}
	return &id, nil
}

// CheckMasterKey verifies that kcv is the check value of the master key that this node was provisioned with.
func (id *Identity) CheckMasterKey(kcv []byte) error {
	if got := hex.EncodeToString(kcv); got != id.MasterKCV {
		return fmt.Errorf("the HSM holds a different master key (check value %s, expected %s for generation 1); "+
			"connect the correct HSM", got, id.MasterKCV)
	}
	return nil
}

// RemoveUnfinished removes UnfinishedFile. A leftover file is dangerous: if the identity file were later lost, the
// node's data would be mistaken for the remains of an interrupted setup.
func (d Dir) RemoveUnfinished() error {
	err := atomicfile.Remove(d.Path(UnfinishedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// InterruptedSetup returns the identity of an interrupted initial setup, or nil if there is none.
func (d Dir) InterruptedSetup() (*Identity, error) {
	id, err := d.ReadUnfinished()
	switch {
	case errors.Is(err, ErrUnprovisioned):
		return nil, nil //nolint:nilnil // there is no interrupted setup
	case err != nil:
		return nil, err
	case id.MasterKCV != "":
		return nil,
			fmt.Errorf("%s belongs to a fully provisioned node; rename it to %s", d.Path(UnfinishedFile), IdentityFile)
	}
	return id, nil
}

// CheckNoRaftLog rejects a directory that has a Raft log but no identity, because the log may be the only copy of a
// cluster's data.
func (d Dir) CheckNoRaftLog() error {
	there, err := host.HasContent(d.RaftDir())
	if err != nil || !there {
		return err
	}
	return d.OrphanError(d.RaftDir())
}

// OrphanError returns the error for a directory that contains some of a node's files but no identity file.
func (d Dir) OrphanError(part string) error {
	return fmt.Errorf("%s exists but %s does not; restore %s from a backup, or choose an empty data directory",
		part, d.Path(IdentityFile), IdentityFile)
}
