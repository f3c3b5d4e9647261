package backups

import (
	"context"
	"io"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/fault"
)

var errDrillBackup = fault.New(fault.Conflict, opBackup,
	"a drill created this backup, so only a drill can use it; select a backup of the production cluster")

var errReadOnly = fault.New(fault.Conflict, opBackup, "this node runs a drill, which cannot change this backup target")

// ReadOnly is a target that a drill shares with production. It also hides the target's type, so that nothing can write
// a marker file or an audit archive there.
type ReadOnly struct{ backupfile.Target }

// Put fails.
func (ReadOnly) Put(context.Context, string, io.Reader) error { return errReadOnly }

// Delete fails.
func (ReadOnly) Delete(context.Context, string) error { return errReadOnly }

// forReading returns a target without its ReadOnly wrapper, so that the caller can inspect its type.
func forReading(t backupfile.Target) backupfile.Target {
	if shared, wrapped := t.(ReadOnly); wrapped {
		return shared.Target
	}
	return t
}

func (s *Service) inDrill() bool { return s.config.Drill != nil }

// destination returns the target that receives a backup meant for the named one.
func (s *Service) destination(name string) (*BackupTarget, error) {
	if s.inDrill() {
		return s.config.Drill, nil
	}
	return s.target(name)
}

// isStrayDrillBackup reports whether a drill's backup was copied to a production target. It is no part of any history.
func (s *Service) isStrayDrillBackup(b BackupInfo) bool {
	return b.Manifest != nil && b.Manifest.Authentic && b.Manifest.Drill &&
		(!s.inDrill() || b.Target != s.config.Drill.Name)
}
