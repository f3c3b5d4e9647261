//go:build !unix

package atomicfile

import "io/fs"

// SyncDir is a no-op, because non-Unix systems cannot sync a directory.
func SyncDir(string) error { return nil }

// SyncOpenDir does nothing, like SyncDir.
func SyncOpenDir(interface{ Sync() error }) error { return nil }

// CheckWritable returns nil: these systems report a read-only mount on the first write.
func CheckWritable(string) error { return nil }

// Owner returns false, because files have no numeric owner on non-Unix systems.
func Owner(fs.FileInfo) (uid, gid int, ok bool) { return 0, 0, false }
