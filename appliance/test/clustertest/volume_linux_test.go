package clustertest

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"cryptoserve/appliance/test/programs"
)

const (
	volumeBytes = 2 << 30 // sparse

	// From linux/fs.h.
	ioctlFreeze = 0xc0045877 // FIFREEZE
	ioctlThaw   = 0xc0045878 // FITHAW
)

// Volume is an ext4 file system in an image file of this test. Freezing it blocks every write, as the backup of a
// virtual machine does. A Disk blocks only syncs.
type Volume struct {
	root *os.File // unlike a path, it can never refer to the host's file system
}

// mountVolumes gives a node a data disk and an audit disk.
func mountVolumes(tb testing.TB, n *Node) {
	tb.Helper()
	n.Data = newVolume(tb, n.DataDir)
	n.Audit = newVolume(tb, filepath.Join(n.DataDir, "audit"))
}

// newVolume creates dir and mounts an empty file system on it until the test ends.
func newVolume(tb testing.TB, dir string) *Volume {
	tb.Helper()
	image := filepath.Join(tb.TempDir(), "image")
	noError(tb, os.WriteFile(image, nil, 0o600))
	noError(tb, os.Truncate(image, volumeBytes))
	mustRun(tb, "mkfs.ext4", "-q", image)

	noError(tb, os.Mkdir(dir, 0o700))
	mustRun(tb, "mount", "-t", "ext4", "-o", "loop", image, dir)
	root, err := os.Open(dir)
	noError(tb, err)
	releaseAtExit(tb, root)

	noError(tb, root.Chmod(0o700))
	noError(tb, os.Remove(filepath.Join(dir, "lost+found")))
	return &Volume{root: root}
}

// releaseAtExit starts a process that thaws and unmounts a volume when its input closes, which also happens if the test
// is killed. Not even SIGKILL ends a node that waits for a frozen file system.
func releaseAtExit(tb testing.TB, root *os.File) {
	tb.Helper()
	const script = `read -r _; fsfreeze --unfreeze /proc/self/fd/3 2>/dev/null; umount --lazy "$0"`
	cmd := exec.Command("sh", "-c", script, root.Name())
	cmd.ExtraFiles = []*os.File{root}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // out of reach of signals to the test's process group

	input, err := cmd.StdinPipe()
	noError(tb, err)
	releaser, err := programs.Start(cmd)
	noError(tb, err)

	tb.Cleanup(func() {
		root.Close()
		input.Close()
		if err := releaser.Wait(); err != nil {
			tb.Errorf("unmount %s: %v: %s", root.Name(), err, releaser.Output)
		}
	})
}

// Freeze blocks all writes until Thaw. The test itself must not write to the volume meanwhile.
func (v *Volume) Freeze() error {
	return os.NewSyscallError("FIFREEZE", unix.IoctlSetInt(int(v.root.Fd()), ioctlFreeze, 0))
}

const fillerName = "filler"

// Fill allocates all free blocks, without writing to them.
func (v *Volume) Fill() error {
	filler, err := unix.Openat(int(v.root.Fd()), fillerName, unix.O_WRONLY|unix.O_CREAT|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return os.NewSyscallError("openat", err)
	}
	defer unix.Close(filler)

	const blockBytes = 4096
	var offset int64
	for size := int64(volumeBytes); size >= blockBytes; {
		switch err := unix.Fallocate(filler, 0, offset, size); {
		case err == nil:
			offset += size
		case errors.Is(err, unix.ENOSPC):
			size /= 2
		case !errors.Is(err, unix.EINTR):
			return os.NewSyscallError("fallocate", err)
		}
	}
	return nil
}

// Free fails unless the volume was filled.
func (v *Volume) Free() error {
	return os.NewSyscallError("unlinkat", unix.Unlinkat(int(v.root.Fd()), fillerName, 0))
}

// Thaw fails unless the volume was frozen.
func (v *Volume) Thaw() error {
	return os.NewSyscallError("FITHAW", unix.IoctlSetInt(int(v.root.Fd()), ioctlThaw, 0))
}
