package main

import (
	"errors"
	"fmt"

	"cryptoserve/engine/sys/atomicfile"
)

// fileSink is a sink that replaces a regular file atomically. On file systems that support it, no partial output
// remains even if the process is killed.
type fileSink struct{ *atomicfile.File }

// newFileSink starts writing a file that Commit creates or replaces. A new file has mode 0600. A replacement keeps the
// mode and owner of the old file, unless private is true.
func newFileSink(name string, private bool) (*fileSink, error) {
	f, err := atomicfile.New(name, atomicfile.Options{Unnamed: true, Inherit: !private})
	if err != nil {
		return nil, err
	}
	return &fileSink{f}, nil
}

func (s *fileSink) Commit() error {
	err := s.File.Commit()
	if _, ok := errors.AsType[*atomicfile.SyncDirError](err); ok {
		return fmt.Errorf("failed to sync the directory of %s: %w", s.Path(), withoutPath(err))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", s.Path(), withoutPath(err))
	}
	return nil
}
