//go:build !linux

package atomicfile

import (
	"errors"
	"io/fs"
	"os"
)

func createUnnamed(string) (*os.File, error) { return nil, errors.ErrUnsupported }

func linkUnnamed(*os.File, string) error { return errors.ErrUnsupported }

func (f *File) inherit(old fs.FileInfo) error { return f.temp.Chmod(old.Mode().Perm()) }

func reserve(*os.File, int64) error { return nil }
