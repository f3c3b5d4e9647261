package storage

import (
	"bytes"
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

// removalsPadding is the number of spaces after the JSON. They reserve disk space for about 100 more node IDs, because a
// node can still apply entries from its preallocated log when the disk is full.
const removalsPadding = 4096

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

// HasRemovalsFile reports whether the file that SaveRemovals writes exists.
func (s *Store) HasRemovalsFile() bool {
	_, err := os.Stat(filepath.Join(s.dir, removalsFile))
	return err == nil
}

// SaveRemovals durably replaces the stored removals. A list that fits the file's padding needs no free space, except
// on a copy-on-write file system.
func (s *Store) SaveRemovals(r Removals) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}

	defer s.writes.finish(s.writes.start())

	path := filepath.Join(s.dir, removalsFile)
	padded := padWithSpaces(text, len(text)+removalsPadding)
	replaceErr := atomicfile.Write(path, padded, atomicfile.Options{TempPath: path + newSuffix})
	if replaceErr == nil {
		return nil
	}

	if err := overwriteRemovals(path, text); err != nil {
		return errors.Join(replaceErr, err)
	}
	return nil
}

// overwriteRemovals writes text into the space that the file already occupies. It is the second choice, because a power
// failure during the write can corrupt a list that spans several disk sectors.
func overwriteRemovals(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}

	_, err = f.Write(padWithSpaces(text, int(info.Size())))
	return errors.Join(err, atomicfile.Close(f))
}

// padWithSpaces returns a copy of text that has at least the given size.
func padWithSpaces(text []byte, size int) []byte {
	missing := max(size-len(text), 0)
	return slices.Concat(text, bytes.Repeat([]byte{' '}, missing))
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
