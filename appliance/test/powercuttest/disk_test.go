//go:build powercut && linux

package powercuttest

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const (
	imageBytes = 8 << 30 // sparse

	ext4Shutdown = 0x8004587d // EXT4_IOC_SHUTDOWN
	noLogFlush   = 2          // EXT4_GOING_FLAGS_NOLOGFLUSH: write neither the data nor the journal

	// mountOptions turn off the periodic commit and the flush on rename, with which ext4 hides a missing sync.
	mountOptions = "loop,commit=600,noauto_da_alloc"
)

// disk is an ext4 file system in an image file of this test.
type disk struct {
	t          *testing.T
	image, dir string
	control    *os.File // open while the file system is mounted, and never synced
}

func newDisk(t *testing.T) *disk {
	parent := t.TempDir()
	d := &disk{t: t, image: filepath.Join(parent, "image"), dir: filepath.Join(parent, "mnt")}
	must(t, os.Mkdir(d.dir, 0o700))
	must(t, os.WriteFile(d.image, nil, 0o600))
	must(t, os.Truncate(d.image, imageBytes))
	run(t, command(t, "mkfs.ext4", "-q", d.image))

	t.Cleanup(d.unmount)
	d.mount()
	return d
}

func (d *disk) path(name string) string { return filepath.Join(d.dir, name) }

// mount mounts the image, and requires that the last cut lost the content of the control file.
func (d *disk) mount() {
	run(d.t, command(d.t, "mount", "-t", "ext4", "-o", mountOptions, d.image, d.dir))

	var err error
	d.control, err = os.OpenFile(d.path("control"), os.O_WRONLY|os.O_CREATE, 0o600)
	must(d.t, err)
	must(d.t, d.checkDevice(d.control))

	if read(d.t, d.control.Name()) != "" {
		d.t.Fatal("the unsynced control file survived, so the power cut proves nothing")
	}
}

// checkDevice fails unless the file is on a loop device that is backed by this test's image.
func (d *disk) checkDevice(f *os.File) error {
	var stat unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &stat); err != nil {
		return err
	}

	name, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/loop/backing_file", unix.Major(stat.Dev), unix.Minor(stat.Dev)))
	if err != nil {
		return fmt.Errorf("%s is not on a loop device: %w", f.Name(), err)
	}

	backing, backingErr := os.Stat(strings.TrimSuffix(string(name), "\n"))
	image, imageErr := os.Stat(d.image)
	if err := errors.Join(backingErr, imageErr); err != nil {
		return err
	}
	if !os.SameFile(backing, image) {
		return fmt.Errorf("%s is on %q instead of the test's image", f.Name(), name)
	}
	return nil
}

// cutPower discards everything that is not synced, and makes further writes fail.
func (d *disk) cutPower() {
	_, err := d.control.WriteString("not synced\n")
	must(d.t, err)

	// The ioctl would shut down any ext4 or XFS file system, so check the very descriptor that receives it.
	must(d.t, d.checkDevice(d.control))
	must(d.t, unix.IoctlSetPointerInt(int(d.control.Fd()), ext4Shutdown, noLogFlush))
}

func (d *disk) unmount() {
	if d.control == nil {
		return
	}
	d.control.Close()
	d.control = nil

	eventually(d.t, func() error { return unix.Unmount(d.dir, 0) }) // PKCS#11 helper processes exit after their node
}

// contents returns the files below a directory.
func (d *disk) contents(dir string) map[string]string {
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[path] = read(d.t, path)
		}
		return err
	})
	must(d.t, err)
	return files
}

func (d *disk) glob(pattern string) []string {
	paths, err := filepath.Glob(d.path(pattern))
	must(d.t, err)
	return paths
}

// awaitCreations calls start, and returns as soon as count more files have been created in dir. The caller must close
// the result, but only after its cut, because that takes milliseconds.
func (d *disk) awaitCreations(dir string, count int, start func()) *os.File {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	must(d.t, err)
	events := os.NewFile(uintptr(fd), "events of "+dir)
	must(d.t, events.SetReadDeadline(time.Now().Add(patience)))
	_, err = unix.InotifyAddWatch(fd, dir, unix.IN_CREATE|unix.IN_MOVED_FROM)
	must(d.t, err)

	start()

	buffer := make([]byte, 4096)
	for count > 0 {
		n, err := events.Read(buffer)
		must(d.t, err)
		count -= countCreations(buffer[:n])
	}
	return events
}

// countCreations parses inotify events. Renames are watched only so that the kernel does not merge two creations of the
// same temporary file.
func countCreations(events []byte) (count int) {
	for len(events) > 0 {
		mask := binary.NativeEndian.Uint32(events[4:])
		nameBytes := binary.NativeEndian.Uint32(events[12:])
		if mask&unix.IN_CREATE != 0 {
			count++
		}
		events = events[unix.SizeofInotifyEvent+nameBytes:]
	}
	return count
}
