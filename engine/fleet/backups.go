package fleet

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/backup"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/secret"
	"cryptoserve/engine/usecase"
)

// Archive reads and replaces the replicated state.
type Archive interface {
	// Take returns the newest state of this node.
	Take() (*StateBackup, error)
	// Read reads what StateBackup.Write wrote, to its end, into a state of its own.
	Read(r io.Reader) (BackedState, error)
}

// StateBackup is a state that is to be written.
type StateBackup struct {
	Cluster      string
	Index        uint64 // of the newest entry in it
	Term         uint64
	Digest       [32]byte
	Records      uint64
	Write        func(io.Writer) error
	KeyInventory func() keys.Inventory
}

// BackedState is a state that was read from a backup, whole and with its digest proved.
type BackedState interface {
	// Report checks all records.
	Report() StateReport
	// Losses names the records of the present state that a restore would change or drop: the first hundred, and how many there are.
	Losses() (names []string, count int)
	// Cluster returns the record of the cluster that it was made in; nil is none.
	Cluster() *directory.Cluster
	// MasterKeys are the generations of the master key that it knows, from the second on.
	MasterKeys() []*directory.MasterKey
	// KeyInventory lists the key material in it.
	KeyInventory() keys.Inventory
	// Dependents returns the name of the tenant of such a generation, if any, and names the keys that need it.
	Dependents(m *directory.MasterKey) (tenant string, names []string)
	// MasterNeeds counts the records that need each generation at a time, in Unix milliseconds.
	MasterNeeds(at int64) map[uint32]map[keys.Need]int
	// Restore replaces the current state, on the leader. At is in Unix milliseconds.
	Restore(ctx context.Context, at int64) error
}

// StateReport describes the contents of a backup.
type StateReport struct {
	Cluster  string
	Index    uint64
	Term     uint64
	Digest   [32]byte
	Records  uint64
	Tables   []TableCount
	Problems []string // inconsistent records, by id; the first hundred
	Found    int      // how many problems there are
	// MissingMasterKeys describes each generation of the backup that this node's HSM lacks.
	MissingMasterKeys []string
	// Kept lists the safeguards and keys of the current state that a restore keeps because the backup's are weaker or missing: the first
	// hundred of KeptFound.
	Kept      []string
	KeptFound int
	// Changed lists the records of the current state that a restore changes or drops: the first hundred of ChangedFound.
	Changed      []string
	ChangedFound int
}

// TableCount is how many records of a kind there are.
type TableCount struct {
	Name    string
	Records uint64
}

// BackupTarget is a named storage location for backups.
type BackupTarget struct {
	Name  string
	Place backup.Target
	Node  string // of a directory of another node, which this one only reads; empty for its own targets
	// Problem is why another node does not say what it has; there is no Place then.
	Problem string
}

// BackupInfo is one backup in a target.
type BackupInfo struct {
	ID       string
	Target   string
	Node     string // the other node whose directory has it; empty when a target of this one does
	Bytes    int64
	Stored   time.Time
	Manifest *backup.Manifest // nil when it could not be read; see Authentic
	Problem  string           // why it cannot be restored here
	// Rehearsed is the newest rehearsal of it that is known.
	Rehearsed *directory.BackupRun
}

// TargetInfo is a target, with the error if it could not be read.
type TargetInfo struct {
	Name, Place, Problem string
}

// BackupList holds the targets, backups and runs.
type BackupList struct {
	Targets  []TargetInfo
	Backups  []BackupInfo // the newest first
	Runs     []*directory.BackupRun
	Schedule *directory.BackupSchedule // nil is never
	Trouble  *Trouble                  // with the schedule
	// Unread says which other nodes do not tell what their directories have, and why.
	Unread []string
}

const opBackup = "engine.backup"

var errNoBackupTarget = fault.New(fault.Unavailable, opBackup,
	"this node has no place for backups: name one in its configuration (backup.targets), and start it again")

// Retries of what is written to the log about backups.
const (
	recordTimeout = 15 * time.Second
	listParallel  = 8
	// scheduledRunWait is how long a request waits for an automatic backup or rehearsal to finish.
	scheduledRunWait = 30 * time.Second
)

// backupState is the state of running backups: one at a time on this node.
type backupState struct {
	busy       chan struct{} // held during a backup, rehearsal or restore
	scheduling atomic.Bool   // set during a round of BackupDuties
	claimed    atomic.Value  // the ID of the automatic run that this process started last
	ctx        context.Context
	cancel     context.CancelFunc
	// dueSince has since when this node has seen a scheduled backup (false) or rehearsal (true) due. Only the duties use it, one round at a time.
	dueSince map[bool]time.Time
}

// target returns a target by name. The empty name is the schedule's target, or the only one.
func (f *Fleet) target(name string) (*BackupTarget, error) {
	if f.config.Archive == nil || len(f.config.Targets) == 0 {
		return nil, errNoBackupTarget
	}
	if name == "" {
		if len(f.config.Targets) == 1 {
			return &f.config.Targets[0], nil
		}
		if s := f.schedule(); s != nil {
			name = s.Target
		}
	}
	var names []string
	for i := range f.config.Targets {
		if f.config.Targets[i].Name == name {
			return &f.config.Targets[i], nil
		}
		names = append(names, f.config.Targets[i].Name)
	}
	return nil, fault.BadField("target", "must be one of the targets in the node's configuration: "+strings.Join(names, ", "))
}

func (f *Fleet) schedule() *directory.BackupSchedule {
	if c := f.replica.View().Cluster(); c != nil {
		return c.Backups
	}
	return nil
}

// activeSchedule returns the schedule if it creates backups, and otherwise nil.
func (f *Fleet) activeSchedule() *directory.BackupSchedule {
	if s := f.schedule(); s != nil && s.EveryMinutes > 0 {
		return s
	}
	return nil
}

// exclusively runs work unless a backup, rehearsal or restore is running on this node. It waits for an automatic one,
// which the caller could not foresee.
func (f *Fleet) exclusively(work func() error) error {
	var wait time.Duration
	if f.backups.scheduling.Load() {
		wait = scheduledRunWait
	}
	if !f.backups.acquire(wait) {
		return &fault.Error{
			Kind: fault.Conflict, Op: opBackup, Detail: "this node makes, rehearses or restores a backup already: try again when it is done",
			RetryAfter: 5 * time.Second,
		}
	}
	defer f.backups.release()
	return work()
}

func (w *backupState) acquire(wait time.Duration) bool {
	select {
	case w.busy <- struct{}{}:
		return true
	default:
	}
	select {
	case w.busy <- struct{}{}:
		return true
	case <-time.After(wait):
		return false
	}
}

func (w *backupState) release() { <-w.busy }

// CreateBackup writes the state to a target.
func (f *Fleet) CreateBackup(ctx context.Context, c *usecase.Call, target string) (*directory.BackupRun, error) {
	r := c.Begin(rights.CreateBackup)
	_, err := f.base.AuthorizeUser(c, rights.CreateBackup)
	var dest *BackupTarget
	if err == nil {
		dest, err = f.target(target)
	}
	if err != nil {
		return nil, f.base.Finish(c, &r, err)
	}
	r.Administrative = true
	var run *directory.BackupRun
	err = f.base.RecordAround(c, &r, func() error {
		return f.exclusively(func() (err error) {
			run, err = f.backUp(ctx, dest, f.newRun(dest))
			r.Resource = run.Backup
			return cmp.Or(err, f.base.RecheckUser(c, rights.CreateBackup))
		})
	})
	if err != nil {
		return nil, err
	}
	return run, nil
}

// backUp makes a backup and records the run.
func (f *Fleet) backUp(ctx context.Context, dest *BackupTarget, run *directory.BackupRun) (*directory.BackupRun, error) {
	var random [8]byte
	rand.Read(random[:])
	run.Backup = backup.NewID(f.now(), random)
	m, err := f.writeBackup(ctx, dest, run)
	if err == nil {
		run.Bytes, run.Index, run.Digest = m.FileBytes(), m.Index, [32]byte(m.StateDigest)
	}
	err = f.finishRun(ctx, run, err)
	f.checkBackups(ctx, recordTimeout)
	return run, err
}

// finishRun records the end of a run. Failing to record it does not undo the run.
func (f *Fleet) finishRun(ctx context.Context, run *directory.BackupRun, err error) error {
	err = storageFault(err)
	run.Pending, run.Took = false, max(1, f.now().UnixMilli()-run.At)
	if err != nil {
		run.Failed = truncate(errorDetail(err), directory.BackupTextMax)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	if _, recordErr := f.replica.Propose(ctx, command.RecordBackup{Run: *run}); recordErr != nil {
		f.log.Warn("a run of backups could not be noted", "run", run.ID, "backup", run.Backup, "error", recordErr)
	}
	if err != nil {
		f.log.Error("a backup, rehearsal or restore failed", "run", run.ID, "backup", run.Backup, "target", run.Target, "error", err)
	}
	return err
}

// backupKeys returns the keys under which backups can be sealed that this node's token opens.
func (f *Fleet) backupKeys(ctx context.Context) (list []secret.Bytes, err error) {
	for _, generation := range f.config.Token.Held() {
		key, err := derive.Key(ctx, f.config.Token, generation, derive.Backup)
		if err != nil {
			destroyAll(list)
			return nil, err
		}
		list = append(list, key)
	}
	if len(list) == 0 {
		return nil, fault.New(fault.HSMUnavailable, opBackup, "the keys of the token are not loaded")
	}
	return list, nil
}

func destroyAll(list []secret.Bytes) {
	for _, key := range list {
		key.Destroy()
	}
}

func (f *Fleet) writeBackup(ctx context.Context, dest *BackupTarget, run *directory.BackupRun) (backup.Manifest, error) {
	if err := f.claimDirectory(ctx, dest, run); err != nil {
		return backup.Manifest{}, err
	}
	id := run.Backup
	state, err := f.config.Archive.Take()
	if err != nil {
		return backup.Manifest{}, err
	}
	cluster := f.replica.View().Cluster()
	if cluster == nil {
		return backup.Manifest{}, errNoCluster
	}
	generation := f.config.Token.Generation("")
	key, err := derive.Key(ctx, f.config.Token, generation, derive.Backup)
	if err != nil {
		return backup.Manifest{}, err
	}
	defer key.Destroy()
	m := backup.Manifest{
		ID: id, Cluster: state.Cluster, Node: f.config.NodeID, CreatedAt: f.now().UTC().Truncate(time.Millisecond), Index: state.Index,
		Term: state.Term, StateDigest: state.Digest[:], Records: state.Records, MasterKCV: cluster.MasterKCV, Program: f.config.Program,
		Commands: cluster.Commands(), Triggered: run.Triggered, RestoredFrom: cluster.RestoredFrom,
		TimesForced: cluster.TimesForced,
	}
	if !cluster.Since4() { // the previous release must be able to restore this backup after a rollback
		m.Program = backup.PortableVersion(m.Program)
	}
	if m.Recovery, err = f.recoveryBlobs(); err != nil {
		return backup.Manifest{}, err
	}
	for _, later := range f.replica.View().MasterKeys() {
		if later.Generation == generation {
			m.LaterKCV = later.Check.Master
		}
	}
	from, to := io.Pipe()
	written := make(chan error, 1)
	go func() {
		var err error
		m, err = backup.Write(to, key, m, state.Write)
		_ = to.CloseWithError(err) // it returns nil
		written <- err
	}()
	err = dest.Place.Put(ctx, backup.FileName(id), from)
	_ = from.CloseWithError(errors.Join(err, io.ErrClosedPipe)) // it returns nil
	if wrote := <-written; err == nil {
		err = wrote
	}
	if err == nil {
		f.checker.written.Store(&writtenBackup{backup.FileName(id), m.FileBytes(), state.KeyInventory()})
	}
	return m, err
}

var errNoCluster = fault.New(fault.Unavailable, opBackup, "this node has not learned of its cluster yet: try again")

// locate finds a backup in a target, or in all of them if none is named: in those of this node, then in directories of the others, of which
// one that led before may have it.
func (f *Fleet) locate(ctx context.Context, id, target string) (*BackupTarget, error) {
	if !backup.ValidID(id) {
		return nil, errNoBackup
	}
	if f.config.Archive == nil {
		return nil, errNoBackupTarget
	}
	places := f.config.Targets
	if target != "" {
		dest, err := f.target(target)
		if err != nil {
			return nil, err
		}
		places = []BackupTarget{*dest}
	}
	var failed error
	has := func(t *BackupTarget) bool {
		items, err := t.Place.List(ctx)
		failed = errors.Join(failed, err)
		return slices.ContainsFunc(items, func(item backup.Item) bool { return item.Name == backup.FileName(id) })
	}
	for i := range places {
		if has(&places[i]) {
			return &places[i], nil
		}
	}
	for _, t := range f.remoteTargets(ctx) {
		if t.Problem == "" && (target == "" || t.Name == target) && has(&t) {
			return &t, nil
		}
	}
	switch {
	case failed != nil:
		return nil, storageFault(failed)
	case len(places) == 0:
		return nil, errNoBackupTarget
	}
	return nil, errNoBackup
}

func (f *Fleet) remoteTargets(ctx context.Context) []BackupTarget {
	if f.config.Elsewhere == nil {
		return nil
	}
	return f.config.Elsewhere(ctx)
}

// localTarget returns where this node writes who reads from a place: the place itself, or for one of another node a target of its own.
func (f *Fleet) localTarget(dest *BackupTarget) (*BackupTarget, error) {
	if dest.Node == "" {
		return dest, nil
	}
	if own, err := f.target(dest.Name); err == nil {
		return own, nil
	}
	if len(f.config.Targets) == 0 {
		return nil, errNoBackupTarget
	}
	return &f.config.Targets[0], nil
}

var errNoBackup = fault.New(fault.NotFound, opBackup, "there is no such backup in the targets of this node, nor in the "+
	"directories of others that answer")

// storageFault classifies an error of a file or target, with a text for the caller.
func storageFault(err error) error {
	if err == nil || fault.Of(err) != fault.Internal && fault.Of(err) != fault.Unknown {
		return err
	}
	kind, detail := fault.Unavailable, "the backup target returned an error: see the node's log"
	switch {
	case errors.Is(err, backup.ErrNotFound):
		return errNoBackup
	case errors.Is(err, backup.ErrWrongKey), errors.Is(err, backup.ErrDamaged), errors.Is(err, backup.ErrNewer), errors.Is(err, backup.ErrNotBackup):
		kind, detail = fault.Conflict, trimErrorPrefix(err)
	case errors.Is(err, backup.ErrNoTarget), errors.Is(err, backup.ErrCredentials), errors.Is(err, backup.ErrFull), errors.Is(err, backup.ErrExists):
		detail = trimErrorPrefix(err)
	}
	return fault.Wrap(kind, opBackup, detail, err)
}

// trimErrorPrefix returns the text of an error of package backup without the names of operations.
func trimErrorPrefix(err error) string {
	text := err.Error()
	for _, prefix := range []string{"backup: open: ", "backup: read: ", "backup: read manifest: ", "cluster: read backup: "} {
		if i := strings.Index(text, prefix); i >= 0 {
			text = text[i+len(prefix):]
		}
	}
	return text
}

// errorDetail returns the reason for a run's failure.
func errorDetail(err error) string {
	var f *fault.Error
	if errors.As(err, &f) && f.Detail != "" {
		return f.Detail
	}
	return err.Error()
}

func truncate(s string, n int) string {
	if len(s) <= n {
		return s
	}
	return strings.ToValidUTF8(s[:n], "")
}

// ReadBackup copies a backup as stored, sealed, so that it can be kept elsewhere. begin is called with its length before the
// first byte. After an error the copy is incomplete.
func (f *Fleet) ReadBackup(ctx context.Context, c *usecase.Call, id, target string, begin func(bytes int64) (io.Writer, error)) error {
	r := c.Begin(rights.ReadBackup)
	r.Resource = id
	_, err := f.base.AuthorizeUser(c, rights.ReadBackup)
	var dest *BackupTarget
	if err == nil {
		dest, err = f.locate(ctx, id, target)
	}
	if err == nil {
		recorded := func(bytes int64) (io.Writer, error) {
			if err := f.base.RecordStart(c, &r); err != nil {
				return nil, err
			}
			return begin(bytes)
		}
		if err = storageFault(f.copyBackup(ctx, dest, id, recorded)); err == nil {
			err = f.base.RecheckUser(c, rights.ReadBackup)
		}
	}
	return f.base.Finish(c, &r, err)
}

func (f *Fleet) copyBackup(ctx context.Context, dest *BackupTarget, id string, begin func(int64) (io.Writer, error)) (err error) {
	items, err := dest.Place.List(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(items, func(item backup.Item) bool { return item.Name == backup.FileName(id) })
	if i < 0 {
		return errNoBackup
	}
	from, err := dest.Place.Get(ctx, backup.FileName(id))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	to, err := begin(items[i].Bytes)
	if err != nil {
		return err
	}
	n, err := io.Copy(to, from)
	if err == nil && n != items[i].Bytes {
		err = fmt.Errorf("%d of %d bytes could be read", n, items[i].Bytes)
	}
	return err
}

// SetBackupSchedule replaces the schedule of backups and their retention. The revision must be that of the current schedule, 0
// for none.
func (f *Fleet) SetBackupSchedule(ctx context.Context, c *usecase.Call, s directory.BackupSchedule) (*directory.BackupSchedule, error) {
	r := c.Begin(rights.SetBackupSchedule)
	r.Resource = s.Target
	err := f.base.ChangeAs(ctx, c, &r, rights.SetBackupSchedule, func(*directory.User) (command.Command, error) {
		if s.Target == "" && len(f.config.Targets) == 1 {
			s.Target = f.config.Targets[0].Name
		}
		if _, err := f.target(s.Target); err != nil {
			return nil, err
		}
		if err := s.Validate(); err != nil {
			return nil, fault.New(fault.Malformed, opBackup, err.Error())
		}
		s.Revision++
		return command.SetBackupSchedule{Schedule: s}, nil
	})
	if err != nil {
		return nil, err
	}
	return &s, nil
}

// BackupSchedule returns the schedule of backups, or nil.
func (f *Fleet) BackupSchedule(_ context.Context, c *usecase.Call) (*directory.BackupSchedule, error) {
	r := c.Begin(rights.ListBackups)
	_, err := f.base.AuthorizeUser(c, rights.ListBackups)
	var s *directory.BackupSchedule
	if err == nil {
		s = f.schedule()
	}
	if err := f.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return s, nil
}

// formatKCV is a key check value as people compare it.
func formatKCV(kcv []byte) string { return hex.EncodeToString(kcv) }
