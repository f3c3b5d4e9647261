// Package atomicfile writes files atomically and durably: after a power failure a file has its old or its new content.
//
// Replace and Create write a byte slice. New returns a File for streamed content and for callers that need Options.
// Errors name the destination rather than the temporary file, whose name differs on every attempt, so a repeated
// failure always has the same text.
//
// MkdirAll, Remove, Empty, Close and SyncOutput make other changes durable. Shipped code changes files only through this
// package, with the exceptions in guard_test.go.
package atomicfile

// Replace writes data to a file of mode 0600 that replaces path.
func Replace(path string, data []byte) error { return Write(path, data, Options{}) }

// Create is like Replace, but fails with fs.ErrExist instead of overwriting a file.
func Create(path string, data []byte) error { return Write(path, data, Options{Exclusive: true}) }

// Write is like Replace, with options.
func Write(path string, data []byte, opts Options) error {
	f, err := New(path, opts)
	if err != nil {
		return err
	}
	defer f.Discard()
	if _, err := f.Write(data); err != nil {
		return err
	}
	return f.Commit()
}
