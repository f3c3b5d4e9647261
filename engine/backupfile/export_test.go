package backupfile

import (
	"fmt"
	"io"
)

// Check reads a whole file without a key and returns its manifest with length and SHA-256. It finds a copy that was cut
// or damaged by accident; it proves nothing against whoever wrote the file. Errors are those of Open but ErrWrongKey.
func Check(r io.Reader) (Manifest, error) {
	source := newTrailerReader(r)
	m, _, err := readHead(source)
	if err == nil {
		_, err = io.Copy(io.Discard, source)
	}
	if err != nil {
		return Manifest{}, fmt.Errorf("backup: check: %w", source.explain(err))
	}
	if err := source.checkTrailer(); err != nil {
		return Manifest{}, fmt.Errorf("backup: check: %w", err)
	}
	m.Bytes, m.SHA256 = source.n, source.hash.Sum(nil)
	return m, nil
}
