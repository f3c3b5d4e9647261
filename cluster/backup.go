package cluster

import (
	"fmt"
	"io"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/storage"
)

// Backup returns a backup of this node's current state. It scans the state once to compute the digest; Write scans it
// again.
func (n *Node) Backup() (*state.Backup, error) {
	if err := n.fsm.failure(); err != nil {
		return nil, fmt.Errorf("cluster: back up: %w", err)
	}
	v := n.View()
	term, err := n.storage.TermOf(v.Applied())
	if err != nil {
		return nil, fmt.Errorf("cluster: back up: %w", err)
	}
	return state.NewBackup(v, n.cfg.ClusterID, term)
}

// ReadBackup reads a backup. If it contains many imported keys, they are stored in an unlinked temporary file in the
// node's directory to save memory.
func (n *Node) ReadBackup(r io.Reader) (*state.Backup, error) {
	return state.ReadBackup(r, n.newScratch)
}

func (n *Node) newScratch() (state.Scratch, error) { return storage.NewScratch(n.cfg.Dir) }
