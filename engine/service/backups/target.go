package backups

import (
	"context"
	"errors"
	"strings"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/fault"
)

// BackupTarget is a named storage location for backups.
type BackupTarget struct {
	Name    string
	Storage backupfile.Target
	Node    string // set if this is a read-only directory on another node
	// Problem is set if the target belongs to another node and its backups could not be listed. Storage must not be
	// used in that case.
	Problem string
}

var errNoBackupTarget = fault.New(fault.Unavailable, opBackup,
	"this node has no backup target; set backup.targets in its configuration and reload it")

var errTargetsUnopened = fault.New(fault.Unavailable, opBackup, "this node has no open backup target, and has not "+
	"applied the cluster settings; retry, and see 'cryptoserve cluster settings show' if this persists")

var errNoBackup = fault.New(fault.NotFound, opBackup,
	"backup not found in this node's targets or in the backup directories of reachable nodes")

// SetBackupTargets replaces Config.Targets. A running backup or restore keeps the target that it has selected.
func (s *Service) SetBackupTargets(targets []BackupTarget) { s.targets.Store(&targets) }

// BackupTargets returns this node's backup targets. The caller must not modify them.
func (s *Service) BackupTargets() []BackupTarget {
	targets := s.config.Targets
	if replaced := s.targets.Load(); replaced != nil {
		targets = *replaced
	}
	targets = s.withScheduledName(targets)
	if s.inDrill() {
		return append([]BackupTarget{*s.config.Drill}, targets...)
	}
	return targets
}

// BackupDirectory returns the path of this node's directory target with the given name, or "" if it has none.
// A share may go by another name; see scheduledName.
func (s *Service) BackupDirectory(name string) string {
	name = s.scheduledName(name)
	for _, t := range s.BackupTargets() {
		if d, ok := t.Storage.(*backupfile.Directory); ok && t.Name == name {
			return d.Path()
		}
	}
	return ""
}

// noTargetError explains why BackupTargets is empty.
func (s *Service) noTargetError() error {
	if s.targetsPending() {
		return errTargetsUnopened
	}
	return errNoBackupTarget
}

// target returns the backup target with the given name. If name is empty, it returns the only configured target or, if
// there are several, the target of the backup schedule.
func (s *Service) target(name string) (*BackupTarget, error) {
	targets := s.BackupTargets()
	if s.config.Archive == nil || len(targets) == 0 {
		return nil, s.noTargetError()
	}
	if name == "" {
		schedule := s.nodes.BackupSchedule()
		mayPreferUnopened := schedule != nil && s.targetsPending()
		if len(targets) == 1 && !mayPreferUnopened {
			return &targets[0], nil
		}
		if schedule != nil {
			name = schedule.Target
		}
	}
	var names []string
	for i := range targets {
		servesSchedule := len(targets) == 1 && targets[i].Name == s.scheduledName(name)
		if targets[i].Name == name || servesSchedule {
			return &targets[i], nil
		}
		names = append(names, targets[i].Name)
	}
	detail := "must be one of the targets in the node's configuration: " + strings.Join(names, ", ")
	if s.targetsPending() {
		detail += "; this node has not opened those of the cluster settings; see 'cryptoserve cluster settings show'"
	}
	return nil, fault.BadField("target", detail)
}

// Locate finds a backup in the named target, or in any target if the name is empty. It searches this node's targets
// first and then the directories of other nodes, since a previous leader may have written the backup.
func (s *Service) Locate(ctx context.Context, id, target string) (*BackupTarget, error) {
	if !backupfile.ValidID(id) {
		return nil, errNoBackup
	}
	if s.config.Archive == nil {
		return nil, errNoBackupTarget
	}
	places := s.BackupTargets()
	if target != "" {
		dest, err := s.target(target)
		if err != nil {
			return nil, err
		}
		places = []BackupTarget{*dest}
	}
	var failed error
	has := func(t *BackupTarget) bool {
		l := listNow(ctx, t)
		failed = errors.Join(failed, l.err)
		return indexOf(l.items, id) >= 0
	}
	for i := range places {
		if has(&places[i]) {
			return &places[i], nil
		}
	}
	for _, t := range s.remoteTargets(ctx) {
		if t.Problem == "" && (target == "" || t.Name == target) && has(&t) {
			return &t, nil
		}
	}
	switch {
	case failed != nil:
		return nil, StorageFault(failed)
	case len(places) == 0:
		return nil, s.noTargetError()
	}
	return nil, errNoBackup
}

func (s *Service) remoteTargets(ctx context.Context) []BackupTarget {
	if s.config.RemoteTargets == nil {
		return nil
	}
	return s.config.RemoteTargets(ctx)
}

// localTarget returns a target that this node can write to. If dest is local, it returns dest. Otherwise dest is
// another node's read-only directory, and localTarget returns the local target with the same name. If there is none, it
// returns the first local target.
func (s *Service) localTarget(dest *BackupTarget) (*BackupTarget, error) {
	if dest.Node == "" && !s.inDrill() {
		return dest, nil
	}
	if own, err := s.destination(dest.Name); err == nil {
		return own, nil
	}
	targets := s.BackupTargets()
	if len(targets) == 0 {
		return nil, s.noTargetError()
	}
	return &targets[0], nil
}

// StorageFault converts an error from package backupfile to a fault with a message that is safe to return to the caller.
func StorageFault(err error) error {
	if err == nil || fault.Of(err) != fault.Internal && fault.Of(err) != fault.Unknown {
		return err
	}
	kind, detail := fault.Unavailable, "the backup target returned an error; see the node's log"
	switch {
	case errors.Is(err, backupfile.ErrNotFound):
		return errNoBackup
	case errors.Is(err, backupfile.ErrWrongKey), errors.Is(err, backupfile.ErrDamaged),
		errors.Is(err, backupfile.ErrNewer), errors.Is(err, backupfile.ErrNotBackup):
		kind, detail = fault.Conflict, readProblem(err)
	case errors.Is(err, backupfile.ErrNoTarget), errors.Is(err, backupfile.ErrCredentials),
		errors.Is(err, backupfile.ErrFull), errors.Is(err, backupfile.ErrExists),
		errors.Is(err, backupfile.ErrNotResponding):
		detail = readProblem(err)
	}
	return fault.Wrap(kind, opBackup, detail, err)
}

// readProblem returns the message of an error from package backupfile without the steps that led to it.
func readProblem(err error) string {
	if read, ok := errors.AsType[*backupfile.ReadError](err); ok {
		return readProblem(read.Err)
	}
	return err.Error()
}

// CanBackUp reports whether the node has an archive and at least one target.
func (s *Service) CanBackUp() bool { return s.config.Archive != nil && len(s.BackupTargets()) > 0 }
