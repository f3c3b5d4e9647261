package audit

import (
	"errors"
	"os"
	"path/filepath"

	"cryptoserve/engine/sys/atomicfile"
)

// freeStepBytes is the amount of disk space that is freed between syncs.
const freeStepBytes = 4 << 20

// unlinkSegment durably removes a segment file. It frees the space in steps, because on a file system that discards
// freed blocks, the log's syncs wait behind the discard. A file that a reader or a hard link still refers to keeps its
// contents.
func unlinkSegment(path string) error {
	file, openErr := os.OpenFile(path, os.O_RDWR, 0) // a read-only segment is freed in one step
	if openErr == nil {
		defer func() { _ = file.Close() }() // nothing was written
	}

	if err := os.Remove(path); err != nil {
		return err
	}
	// Sync first, so that a power failure cannot bring back a truncated segment.
	if err := atomicfile.SyncDir(filepath.Dir(path)); err != nil {
		return err
	}

	if openErr == nil && isLastReference(file) {
		_ = shrink(diskFile{file}) // Close frees the remainder
	}
	return nil
}

// shrink truncates a file step by step, until at most one step is left.
func shrink(file diskFile) error {
	size, err := file.size()
	if err != nil {
		return err
	}

	for size > freeStepBytes {
		size -= freeStepBytes
		if err := file.Truncate(size); err != nil {
			return err
		}
		if err := file.datasync(); err != nil {
			return err
		}
	}
	return nil
}

// openLinked opens a segment file for reading. It fails with fs.ErrNotExist if the file was removed during the call,
// because unlinkSegment may then have missed this reader.
func openLinked(path string) (*os.File, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}

	if _, err := os.Stat(path); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
