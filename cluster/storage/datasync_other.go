//go:build !linux

package storage

import "os"

// datasync falls back to a full fsync on development platforms.
func datasync(f *os.File) error { return f.Sync() }
