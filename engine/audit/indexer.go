package audit

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/sys/atomicfile"
)

const (
	// indexInterval is the time between two looks at what was written meanwhile. Searches read it line by line until then.
	indexInterval = 2 * time.Second
	// indexTempName is the file in which an index is written.
	indexTempName = "audit-indexing"
)

// indexer makes the indexes of a log: that of the segment that is written to in memory, and those of closed segments beside them, the
// newest first.
type indexer struct {
	worker      *RetentionWorker
	retryAt     map[uint64]time.Time // when a segment may be tried again that could not have an index
	errorLogged bool                 // the log knows that indexes cannot be made
}

// run makes indexes until ctx ends.
func (x *indexer) run(ctx context.Context) {
	runtime.LockOSThread() // its processor time is measured
	defer runtime.UnlockOSThread()
	x.removeOrphans()
	tick := time.NewTicker(indexInterval)
	defer tick.Stop()
	for {
		for x.next(ctx) {
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// next runs a round and reports whether there is another to run at once. It logs the first error until an index can be made again: a log
// without indexes is only slower to search.
func (x *indexer) next(ctx context.Context) (more bool) {
	more, err := x.round(ctx)
	if err != nil && ctx.Err() == nil && !x.errorLogged {
		x.worker.log.Warn("an index of the audit log cannot be made: searches take longer; it is tried again", "dir", x.worker.dir, "error", err)
		x.errorLogged = true
	}
	return more && ctx.Err() == nil
}

// removeOrphans removes indexes whose segments are gone, and one that was being written.
func (x *indexer) removeOrphans() {
	_ = os.Remove(filepath.Join(x.worker.dir, indexTempName)) // the next one takes its place
	entries, err := os.ReadDir(x.worker.dir)
	if err != nil {
		return // the keeper says so
	}
	segments := map[string]bool{}
	for _, e := range entries {
		if name, ok := strings.CutSuffix(strings.TrimSuffix(e.Name(), compressedSuffix), segmentSuffix); ok {
			segments[name] = true
		}
	}
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), indexSuffix)
		if _, own := parseSegmentName(name + segmentSuffix); ok && own && !segments[name] {
			_ = os.Remove(filepath.Join(x.worker.dir, e.Name())) // it is tried again at the next start
		}
	}
}

// round goes on with the open segment, and makes the index of one closed segment that has none. More says that others may wait.
func (x *indexer) round(ctx context.Context) (more bool, err error) {
	refs, err := listSegments(x.worker.dir)
	if err != nil || len(refs) == 0 {
		return false, err
	}
	known, now := &x.worker.Log.indexes, x.worker.Now()
	newest := refs[len(refs)-1]
	for _, ref := range slices.Backward(refs[:len(refs)-1]) {
		if known.has(ref.first) || now.Before(x.retryAt[ref.first]) {
			continue
		}
		if err = x.indexClosed(ctx, ref); err != nil {
			wait := compressRetryDelay
			if errors.Is(err, errSegmentCorrupt) {
				wait, err = recheckDelay, nil // Verify says so, and the keeper when its time has come
			}
			x.retryAt[ref.first] = now.Add(wait)
		} else {
			delete(x.retryAt, ref.first)
			x.errorLogged = false
		}
		more = true
		break
	}
	if newest.compressed {
		return more, err
	}
	return more, errors.Join(err, x.indexActive(ctx, newest))
}

// indexActive goes on with the index of the segment that is written to.
func (x *indexer) indexActive(ctx context.Context, ref segmentRef) error {
	known := &x.worker.Log.indexes
	builder := known.active.Load()
	if builder == nil || builder.ref.first != ref.first {
		builder = newIndexBuilder(ref, known.node)
		known.active.Store(builder)
	}
	if builder.broken {
		return nil
	}
	err := x.extend(ctx, builder, ref, false)
	if errors.Is(err, errSegmentCorrupt) {
		return nil // it is searched line by line
	}
	return err
}

func (x *indexer) extend(ctx context.Context, builder *indexBuilder, ref segmentRef, closed bool) error {
	file, size, err := ref.open()
	if err != nil {
		return err
	}
	began := threadTime()
	err = builder.extend(file, size, x.worker.Log.cfg.blockBytes, closed, func() error {
		worked := threadTime() - began
		err := x.worker.throttle(ctx, worked)
		began = threadTime()
		return err
	})
	return errors.Join(err, file.Close())
}

// indexClosed sees to it that a closed segment has an index that is right.
func (x *indexer) indexClosed(ctx context.Context, ref segmentRef) error {
	known := &x.worker.Log.indexes
	switch file, err := known.openFile(ref); {
	case err == nil:
		return file.file.Close()
	case errors.As(err, new(damagedError)):
		x.worker.log.Warn("the index of an audit segment is not what this node wrote: it is made anew", "file", ref.indexPath(), "error", err)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	if x.worker.diskLow() {
		return errLowDiskSpace
	}
	builder := known.active.Load()
	if builder == nil || builder.ref.first != ref.first || builder.broken {
		builder = newIndexBuilder(ref, known.node)
	}
	if err := x.extend(ctx, builder, ref, true); err != nil {
		return err
	}
	b, err := builder.marshal(x.worker.Key)
	if err != nil {
		return err
	}
	if err := x.write(ref, b); err != nil {
		return err
	}
	known.invalidate(ref.first, nil)
	file, err := known.openFile(ref)
	if err != nil {
		return err
	}
	return file.file.Close()
}

// errLowDiskSpace postpones indexing so that records get the remaining space.
var errLowDiskSpace = errors.New("the disk is nearly full")

// write puts an index beside its segment. It is not synced: after a power cut a part that is missing is noticed, and the index made anew.
func (x *indexer) write(ref segmentRef, b []byte) error {
	if err := x.worker.beforeStep("write an index"); err != nil {
		return err
	}
	opts := atomicfile.Options{TempPath: filepath.Join(x.worker.dir, indexTempName), NoSync: true}
	if err := atomicfile.Write(ref.indexPath(), b, opts); err != nil {
		return err
	}
	if _, err := os.Stat(ref.path); errors.Is(err, fs.ErrNotExist) { // it was packed or removed meanwhile; then the next start cleans up
		ref.path += compressedSuffix
		if _, err := os.Stat(ref.path); errors.Is(err, fs.ErrNotExist) {
			return removeIfExists(ref.indexPath())
		}
	}
	return nil
}

// removeIfExists removes a file that may not be there.
func removeIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
