package atomicfile

import (
	"io/fs"
	"os"
	"strconv"
	"syscall"
	"unsafe"
)

// These constants are missing from package syscall. x/sys is not an option, because the SDK imports this package and
// depends only on the standard library.
const (
	oTmpfile        = 0x400000 | syscall.O_DIRECTORY // O_TMPFILE
	atFDCWD         = -100                           // AT_FDCWD
	atSymlinkFollow = 0x400                          // AT_SYMLINK_FOLLOW
	fallocKeepSize  = 0x1                            // FALLOC_FL_KEEP_SIZE
)

// createUnnamed creates a file in dir that is deleted when its last descriptor is closed.
func createUnnamed(dir string) (*os.File, error) {
	if _, err := os.Stat("/proc/self/fd"); err != nil {
		return nil, err // linkUnnamed needs /proc
	}
	return os.OpenFile(dir, os.O_RDWR|oTmpfile, 0o600)
}

// linkUnnamed links a file from createUnnamed into the file system at path, which must not exist yet.
func linkUnnamed(f *os.File, path string) error {
	from, err := syscall.BytePtrFromString("/proc/self/fd/" + strconv.Itoa(int(f.Fd())))
	if err != nil {
		return err
	}
	to, err := syscall.BytePtrFromString(path)
	if err != nil {
		return err
	}
	cwd := atFDCWD
	// #nosec G103 G115 -- the arguments of linkat(2)
	_, _, errno := syscall.Syscall6(syscall.SYS_LINKAT,
		uintptr(cwd), uintptr(unsafe.Pointer(from)), uintptr(cwd), uintptr(unsafe.Pointer(to)), atSymlinkFollow, 0)
	if errno != 0 {
		return &fs.PathError{Op: "link", Path: path, Err: errno}
	}
	return nil
}

func (f *File) inherit(old fs.FileInfo) error { return f.CopyOwnerAndMode(old) }

// reserve allocates size bytes for f, where the file system supports it.
func reserve(f *os.File, size int64) error {
	err := syscall.Fallocate(int(f.Fd()), fallocKeepSize, 0, max(size, 1))
	if Unsupported(err) {
		return nil
	}
	return err
}
