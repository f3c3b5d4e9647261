package tree

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit/checkpoint"
)

const (
	tileHeight = checkpoint.TileHeight
	tileWidth  = checkpoint.TileWidth
	// rowCount is the number of files that store subtree hashes. There is one file for every eighth level of the Merkle
	// tree, so five files are enough for 2^40 records.
	rowCount = 5
)

// rows holds the subtree hash files. rows[i] contains the hashes of the complete subtrees of tileWidth^(i+1) leaves.
type rows [rowCount]*os.File

func openRows(dir string) (r *rows, err error) {
	r = &rows{}
	for i := range r {
		if r[i], err = os.OpenFile(filepath.Join(dir, strconv.Itoa(i+1)), os.O_RDWR|os.O_CREATE, 0o600); err != nil { // #nosec G304 -- in the configured directory
			return nil, errors.Join(err, r.close())
		}
	}
	return r, nil
}

// get returns the nth hash in a row, or the zero hash if it is absent.
func (r *rows) get(row int, n int64) (h tlog.Hash, err error) {
	if _, err = r[row].ReadAt(h[:], n*tlog.HashSize); errors.Is(err, io.EOF) {
		return tlog.Hash{}, nil
	}
	return h, err
}

func (r *rows) put(row int, n int64, h tlog.Hash) error {
	_, err := r[row].WriteAt(h[:], n*tlog.HashSize)
	return err
}

func (r *rows) sync() error {
	var errs []error
	for _, f := range r {
		errs = append(errs, f.Sync())
	}
	return errors.Join(errs...)
}

func (r *rows) close() error {
	var errs []error
	for _, f := range r {
		if f != nil {
			errs = append(errs, f.Close())
		}
	}
	return errors.Join(errs...)
}
