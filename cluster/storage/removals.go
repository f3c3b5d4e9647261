package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"cryptoserve/engine/sys/atomicfile"
)

// removalsFile holds Removals as JSON. It has no MAC, because it is read before the storage key is available, and its
// content can only deny access.
const removalsFile = "removals"

// Removals lists the members that were removed from the cluster as of a log index.
type Removals struct {
	Index   uint64   `json:"index"`
	Members []string `json:"members"` // node IDs
}

// Pending reports whether a member's removal is listed, but may be missing from a state with the given applied index.
func (r Removals) Pending(id string, applied uint64) bool {
	return applied < r.Index && slices.Contains(r.Members, id)
}

// ReadRemovals returns what SaveRemovals last wrote to dir. The result is empty if it has written nothing.
func ReadRemovals(dir string) (Removals, error) {
	path := filepath.Join(dir, removalsFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Removals{}, nil
	}
	if err != nil {
		return Removals{}, err
	}

	var r Removals
	if err := json.Unmarshal(text, &r); err != nil {
		return Removals{}, fmt.Errorf("%s is corrupt: %w; delete this file, and the node will re-create it from its "+
			"state", path, err)
	}
	return r, nil
}

// SaveRemovals durably replaces the stored removals.
func (s *Store) SaveRemovals(r Removals) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}

	defer s.writes.finish(s.writes.start())
	return atomicfile.Replace(filepath.Join(s.dir, removalsFile), append(text, '\n'))
}

// copyRemovals copies the stored removals, if there are any, to another directory.
func copyRemovals(from, to string) error {
	text, err := os.ReadFile(filepath.Join(from, removalsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return atomicfile.Replace(filepath.Join(to, removalsFile), text)
}
