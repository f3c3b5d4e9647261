package audit

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// This test is not parallel, because a concurrent fork would briefly share its descriptors.
func TestCompressionShrinksOnlyUnusedSegments(t *testing.T) {
	const size = 2*freeStepBytes + 100
	worker := workerAt(t, mustOpen(t, smallConfig(t)), newKey(t), 0, nil)

	for _, use := range []string{"unused", "reader", "hard link", "symbolic link"} {
		t.Run(use, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), segmentName(1))
			file, err := os.Create(path)
			check(t, err)
			_, err = file.WriteString(strings.Repeat("record\n", 1000))
			check(t, err)
			check(t, file.Truncate(size))
			_, leaseErr := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
			check(t, file.Close())

			observer, err := os.OpenFile(path, unix.O_PATH, 0) // does not count as a reader
			check(t, err)
			defer observer.Close()

			want := int64(size)
			switch use {
			case "unused":
				if leaseErr == nil { // without leases, readers cannot be ruled out
					want = size % freeStepBytes
				}
			case "reader":
				reader, err := openLinked(path)
				check(t, err)
				defer reader.Close()
			case "hard link":
				check(t, os.Link(path, path+".evidence"))
			case "symbolic link":
				check(t, os.Rename(path, path+".moved"))
				check(t, os.Symlink(path+".moved", path))
			}

			check(t, worker.compressSegment(t.Context(), segmentRef{path: path, first: 1}))
			if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("got %v, want fs.ErrNotExist", err)
			}
			info, err := observer.Stat()
			check(t, err)
			if info.Size() != want {
				t.Errorf("the file has %d bytes, want %d", info.Size(), want)
			}
		})
	}
}
