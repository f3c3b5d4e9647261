//go:build !unix

package atomicfile

import "io/fs"

// SyncDir does nothing here: such systems cannot sync a directory.
func SyncDir(string) error { return nil }

// SyncOpenDir does nothing, like SyncDir.
func SyncOpenDir(interface{ Sync() error }) error { return nil }

// CheckWritable returns nil: these systems report a read-only mount on the first write.
func CheckWritable(string) error { return nil }

// Owner reports that files have no numeric owner here.
func Owner(fs.FileInfo) (uid, gid int, ok bool) { return 0, 0, false }
