package audit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"cryptoserve/engine/sys/atomicfile"
)

// storage abstracts the file system so that tests can inject failures.
type storage interface {
	// open opens an existing segment for reading and writing. It evicts the file from the page cache, so that reads
	// show what is actually on disk. It also allocates all of the file's blocks, so that writes cannot fail for lack of
	// space.
	open(path string) (segmentFile, error)
	// create creates a file of the given size, filled with zeros and synced. It removes the file on failure.
	create(ctx context.Context, path string, size int64) (segmentFile, error)
	// rename renames a file and makes the new name durable.
	rename(from, to string) error
	// close releases the storage's own resources. It does not close segment files.
	close() error
}

// segmentFile is one open segment.
type segmentFile interface {
	io.ReaderAt
	io.WriterAt
	// datasync makes all previous writes durable. After an error, the state of those writes is unknown.
	datasync() error
	size() (int64, error)
	Close() error
}

// disk implements storage on the file system. It keeps the log directory open so that a new segment can be activated
// even if the process has run out of file descriptors.
type disk struct {
	mu  sync.Mutex
	dir *os.File
}

// diskFile implements segmentFile with an os.File.
type diskFile struct{ *os.File }

func (f diskFile) datasync() error { return datasync(f.File) }

func (f diskFile) size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (d *disk) open(path string) (segmentFile, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0) // #nosec G304 -- the path is built from the configured directory
	if err != nil {
		return nil, err
	}
	if err := errors.Join(prepareExisting(f), d.syncDir(filepath.Dir(path))); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), f.Close())
	}
	return diskFile{f}, nil
}

// prepareExisting allocates and syncs a file from a previous run and evicts it from the page cache.
func prepareExisting(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	// A copied or restored file may be sparse.
	if err := allocate(f, info.Size()); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return dropCache(f)
}

func (d *disk) create(ctx context.Context, path string, size int64) (segmentFile, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600) // #nosec G304 -- as in open
	if err != nil {
		return nil, err
	}
	if err := fill(ctx, f, size); err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(path))
	}
	if err := d.syncDir(filepath.Dir(path)); err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(path))
	}
	return diskFile{f}, nil
}

// fill writes the given number of zero bytes and syncs them. Writing real zeros, rather than leaving a hole or
// unwritten extents, means that later syncs have no metadata to flush.
func fill(ctx context.Context, f *os.File, size int64) error {
	// Allocate the space before writing. If the disk is too full, this fails immediately instead of using up the
	// remaining free space.
	if err := allocate(f, size); err != nil {
		return err
	}
	if err := writeZeros(ctx, diskFile{f}, size); err != nil {
		return err
	}
	return f.Sync()
}

// zeroWriteBytes is small because Linux caches a file in folios as large as the writes that filled it. Each later
// append and sync walks all the blocks of a folio.
const zeroWriteBytes = 16 << 10

// syncableWriter is a file that is written sequentially.
type syncableWriter interface {
	io.Writer
	datasync() error
}

// writeZeros syncs as it writes, because requests would wait behind the sync of a whole segment. The caller must sync
// the remainder.
func writeZeros(ctx context.Context, file syncableWriter, size int64) error {
	zeros := make([]byte, zeroWriteBytes)
	to := &syncingWriter{file: file}

	for to.written < size {
		if err := ctx.Err(); err != nil {
			return err
		}
		if _, err := to.Write(zeros[:min(zeroWriteBytes, size-to.written)]); err != nil {
			return err
		}
	}
	return nil
}

func (d *disk) rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return d.syncDir(filepath.Dir(to))
}

// syncDir makes the entries of the log directory durable.
func (d *disk) syncDir(dir string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dir == nil {
		f, err := os.Open(dir) // #nosec G304 -- the configured directory
		if err != nil {
			return err
		}
		d.dir = f
	}
	return atomicfile.SyncOpenDir(d.dir)
}

func (d *disk) close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dir == nil {
		return nil
	}
	err := d.dir.Close()
	d.dir = nil
	return err
}

// makeDir creates the log directory and makes its directory entry durable.
func makeDir(dir string) error {
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if atomicfile.CheckWritable(filepath.Dir(dir)) != nil {
		return nil // dir is a mount point in a read-only parent, so it already existed
	}
	return atomicfile.SyncDir(filepath.Dir(dir))
}
