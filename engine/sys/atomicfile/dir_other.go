//go:build !unix

package atomicfile

// SyncDir does nothing here: such systems cannot sync a folder.
func SyncDir(string) error { return nil }

// SyncOpenDir does nothing, like SyncDir.
func SyncOpenDir(interface{ Sync() error }) error { return nil }

// CheckWritable returns nil: these systems report a read-only mount on the first write.
func CheckWritable(string) error { return nil }
