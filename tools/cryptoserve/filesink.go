package main

import (
	"errors"
	"fmt"

	"cryptoserve/engine/sys/atomicfile"
)

// fileSink is a sink that replaces a regular file atomically. A killed process leaves no partial output behind, where
// the file system supports that.
type fileSink struct{ *atomicfile.File }

// newFileSink starts a file of mode 0600. Unless it is private, it inherits the mode and owner of the file it replaces.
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
		return fmt.Errorf("sync the directory of %s: %w", s.Path(), withoutPath(err))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", s.Path(), withoutPath(err))
	}
	return nil
}
