package backupfile

import (
	"bytes"
	"context"
	"crypto/fips140"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/minio/minio-go/v7"

	"cryptoserve/engine/sys/atomicfile"
)

// ArchiveDir is the directory of a target that holds its Archive. No release lists or prunes it as a backup.
const ArchiveDir = "audit-archive"

// Archive is the append-only part of a target. Names are slash-separated paths, and each must have a single writer.
type Archive interface {
	// Create stores a new file atomically and durably. It returns fs.ErrExist if the name is in use.
	Create(ctx context.Context, name string, data []byte) error
	// Open returns a reader for a file, or fs.ErrNotExist.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the sorted entries of a directory, which is "" or ends in a slash. The names of subdirectories end in
	// a slash too. A directory that does not exist is empty.
	List(ctx context.Context, dir string) ([]string, error)
}

// ArchiveOf returns the archive of a Directory or an S3 bucket, and nil for any other target.
func ArchiveOf(t Target) Archive {
	switch t := t.(type) {
	case *Directory:
		return directoryArchive{t}
	case *S3:
		return s3Archive{t}
	}
	return nil
}

// localFileSystems holds the statfs(2) types of ext4, XFS, Btrfs, ZFS, F2FS, FAT, exFAT, tmpfs and overlayfs.
var localFileSystems = []int64{
	0xef53, 0x58465342, 0x9123683e, 0x2fc12fc1, 0xf2f52010, 0x4d44, 0x2011bab0, 0x01021994, 0x794c7630,
}

// Remote reports whether the directory appears to be on another host. Unlike Mounted, it is false for a second disk.
func (d *Directory) Remote(ctx context.Context) (bool, error) {
	return query(ctx, d, func() (bool, error) {
		var stat syscall.Statfs_t
		known := d.mounted() && syscall.Statfs(d.path, &stat) == nil
		return known && !slices.Contains(localFileSystems, int64(stat.Type)), nil
	})
}

type directoryArchive struct{ d *Directory }

// locate returns the path of an entry. It fails if the share is not mounted.
func (a directoryArchive) locate(ctx context.Context, name string) (string, error) {
	if name != "" && !filepath.IsLocal(name) {
		return "", fmt.Errorf("backup: %q is not a path inside the archive", name)
	}
	return filepath.Join(a.d.path, ArchiveDir, name), a.d.do(ctx, a.d.check)
}

func (a directoryArchive) Create(ctx context.Context, name string, data []byte) error {
	path, err := a.locate(ctx, name)
	if err != nil {
		return err
	}
	err = a.d.do(ctx, func() error { return a.d.wrapError("write to", a.makeDir(filepath.Dir(path))) })
	if err != nil {
		return err
	}
	return a.d.writeFile(ctx, path, atomicfile.Options{Exclusive: true, Unnamed: true}, bytes.NewReader(data))
}

// makeDir durably creates a directory and its parents below the target.
func (a directoryArchive) makeDir(dir string) error {
	if _, err := os.Stat(dir); err == nil || dir == a.d.path {
		return err
	}
	if err := a.makeDir(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(dir))
}

func (a directoryArchive) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	path, err := a.locate(ctx, name)
	if err != nil {
		return nil, err
	}
	return a.d.openFile(ctx, func() (*os.File, error) {
		if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() { // opening a named pipe would block
			return nil, fmt.Errorf("backup: %q is not a regular file; replace it with the file itself", path)
		}
		f, err := os.Open(path)
		return f, a.d.wrapError("read from", err)
	})
}

func (a directoryArchive) List(ctx context.Context, dir string) (names []string, err error) {
	path, err := a.locate(ctx, dir)
	if err != nil {
		return nil, err
	}
	entries, err := query(ctx, a.d, func() ([]fs.DirEntry, error) {
		entries, err := os.ReadDir(path)
		return entries, a.d.wrapError("list", err)
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name()+"/")
		} else if !strings.HasPrefix(e.Name(), atomicfile.TempPrefix) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

type s3Archive struct{ s *S3 }

func (a s3Archive) key(name string) string { return a.s.prefix + ArchiveDir + "/" + name }

func (a s3Archive) Create(ctx context.Context, name string, data []byte) (err error) {
	s := a.s
	switch _, err := s.core.StatObject(ctx, s.bucket, a.key(name), minio.StatObjectOptions{}); {
	case err == nil:
		return fmt.Errorf("backup: %s in %s: %w", name, s.name, fs.ErrExist)
	case minio.ToErrorResponse(err).Code != minio.NoSuchKey:
		return s.wrapError(ctx, "look up archive file", err)
	}
	options := minio.PutObjectOptions{ // see S3.Put
		ContentType: "application/octet-stream", DisableMultipart: true, DisableContentSha256: true, SendContentMd5: true,
	}
	fips140.WithoutEnforcement(func() {
		_, err = s.core.Client.PutObject(ctx, s.bucket, a.key(name), bytes.NewReader(data), int64(len(data)), options)
	})
	if err != nil {
		return s.wrapError(ctx, "upload archive file", err)
	}
	return nil
}

func (a s3Archive) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	body, err := a.s.openObject(ctx, a.key(name))
	switch {
	case err == nil:
		return body, nil
	case minio.ToErrorResponse(err).Code == minio.NoSuchKey:
		return nil, fmt.Errorf("backup: %s in %s: %w", name, a.s.name, fs.ErrNotExist)
	}
	return nil, a.s.wrapError(ctx, "read archive file", err)
}

func (a s3Archive) List(ctx context.Context, dir string) (names []string, err error) {
	ctx, cancel := context.WithCancel(ctx) // stops the library's goroutine on an early return
	defer cancel()
	for o := range a.s.core.Client.ListObjects(ctx, a.s.bucket, minio.ListObjectsOptions{Prefix: a.key(dir)}) {
		if o.Err != nil {
			return nil, a.s.wrapError(ctx, "list archive", o.Err)
		}
		if name := strings.TrimPrefix(o.Key, a.key(dir)); name != "" { // some tools create an object for a directory
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), ctx.Err()
}
