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

// Identity says which node of which cluster a data directory belongs to. It names nobody and is not secret; it stays on
// its node whatever is restored there.
type Identity struct {
	Format    int    `json:"format"`
	ClusterID string `json:"cluster_id"`
	NodeID    string `json:"node_id"`
	CreatedAt string `json:"created_at"`
	// MasterKCV is the check value of the master key, in hex: the token must hold that key.
	MasterKCV string `json:"master_kcv"`
	// NodeLabel is the label of the node's key in a token that other nodes use or were copied from; empty is cs-node.
	NodeLabel string `json:"node_label,omitempty"`
	// CACertificate is the certificate of the cluster CA, DER, and CAKey its key, wrapped or sealed by the token: with
	// them a node can talk to the others before it has the cluster's state.
	CACertificate []byte `json:"ca_certificate,omitempty"`
	CAKey         []byte `json:"ca_key,omitempty"`
	// FormerCA is the certificate that CACertificate has renewed, DER.
	FormerCA []byte `json:"former_ca,omitempty"`
	// APITrusted are the certificates, DER, that programs must trust, the one in use first; none is CACertificate
	// alone.
	APITrusted [][]byte `json:"api_trusted,omitempty"`
	// TokenAdopted says that the token was there before the node: a first run that starts over leaves it alone.
	TokenAdopted bool `json:"token_adopted,omitempty"`
	// TokenEmpty says that the first run found no keys in a token that somebody had made ready: those in it now are its
	// own.
	TokenEmpty bool `json:"token_empty,omitempty"`
	// EmptyToken is the serial number of that token, where the first run wrote it down.
	EmptyToken string `json:"empty_token,omitempty"`
	// KeysOf is the cluster ID of an earlier, unconfirmed setup attempt that created keys in an existing HSM.
	KeysOf string `json:"keys_of,omitempty"`
	// Made are the files and folders of the token that a first run makes. One that starts over removes them.
	Made []string `json:"made,omitempty"`
	// Joined says that the node joined a cluster: it never makes a Raft log of its own.
	Joined bool `json:"joined,omitempty"`
	// Settings are those that the first run gave the node, as JSON with the names of the configuration file, which
	// stands above them.
	Settings json.RawMessage `json:"settings,omitempty"`
	// LogMade says that a node that joined has its Raft log: from then on a missing one is a loss.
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

// IdentityFormat is the version of the identity file that this program reads and writes.
const IdentityFormat = 1

// ErrUnprovisioned means that the directory has no identity.
var ErrUnprovisioned = errors.New("this data directory holds no node yet")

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
		return nil, fmt.Errorf("%s is damaged: %w; put it back from a backup of the data directory", d.Path(name), err)
	}
	if id.Format != IdentityFormat || id.ClusterID == "" || id.NodeID == "" {
		return nil, fmt.Errorf("%s has format %d: a newer program wrote it, or it is damaged", d.Path(name), id.Format)
	}
	return &id, nil
}

// CheckMasterKey reports whether the token holds the master key that the directory was made with.
func (id *Identity) CheckMasterKey(kcv []byte) error {
	if got := hex.EncodeToString(kcv); got != id.MasterKCV {
		return fmt.Errorf("the token holds another master key (check value %s, this node was made with %s): connect the right token", got, id.MasterKCV)
	}
	return nil
}

// RemoveUnfinished removes the mark of an unfinished first run, which must not be there when the identity is lost some
// day.
func (d Dir) RemoveUnfinished() error {
	err := os.Remove(d.Path(UnfinishedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, atomicfile.SyncDir(string(d)))
}

// InterruptedSetup returns the identity of a first run that was cut off, nil for none.
func (d Dir) InterruptedSetup() (*Identity, error) {
	id, err := d.ReadUnfinished()
	switch {
	case errors.Is(err, ErrUnprovisioned):
		return nil, nil //nolint:nilnil // none was cut off
	case err != nil:
		return nil, err
	case id.MasterKCV != "":
		return nil,
			fmt.Errorf("%s belongs to a node that was finished: rename it to %s", d.Path(UnfinishedFile), IdentityFile)
	}
	return id, nil
}

// CheckNoRaftLog refuses a directory that holds the records of a node without its identity: they may be somebody's only
// ones.
func (d Dir) CheckNoRaftLog() error {
	there, err := host.HasContent(d.RaftDir())
	if err != nil || !there {
		return err
	}
	return d.OrphanError(d.RaftDir())
}

// OrphanError refuses a directory that has part of a node but not its identity.
func (d Dir) OrphanError(part string) error {
	return fmt.Errorf("%s is there but %s is not: put %s back from a backup, or choose an empty data directory",
		part, d.Path(IdentityFile), IdentityFile)
}
