package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/backups"
)

const (
	partBytes = 256 << 10
	// partTimeout limits the time to fetch one part of a backup.
	partTimeout = 10 * time.Second
)

// backupListing lists the backups in one of a node's backup directories.
type backupListing struct {
	Target string            `json:"target"`
	Items  []backupfile.Item `json:"items"`
	// Problem is set if the directory cannot be read.
	Problem string `json:"problem,omitempty"`
}

type backupPartRequest struct {
	Target string `json:"target"`
	Name   string `json:"name"`
	Offset int64  `json:"offset"`
}

// ServeBackups lets other members list and read the backups in this node's directory targets. S3 targets are not
// served, because all nodes use the same buckets.
func (s *Service) ServeBackups(targets func() []backups.BackupTarget) {
	methodBackups.Handle(s, func(ctx context.Context, _ string, _ None) ([]backupListing, error) {
		return listBackups(ctx, targets()), nil
	})
	methodBackupPart.Handle(s, func(ctx context.Context, _ string, p backupPartRequest) ([]byte, error) {
		for _, t := range targets() {
			if d, ok := t.Storage.(*backupfile.Directory); ok && t.Name == p.Target {
				return d.Part(ctx, p.Name, p.Offset, partBytes)
			}
		}
		return nil, errors.New("unknown backup directory target")
	})
}

func listBackups(ctx context.Context, targets []backups.BackupTarget) []backupListing {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout*3/4) // so that a hung share does not look like a dead node
	defer cancel()
	directories := slices.DeleteFunc(slices.Clone(targets), func(t backups.BackupTarget) bool {
		_, ok := t.Storage.(*backupfile.Directory)
		return !ok
	})
	list := make([]backupListing, len(directories))
	var calls sync.WaitGroup // one that hangs must not use up the time of the others
	for i, t := range directories {
		calls.Go(func() {
			items, err := t.Storage.List(ctx)
			list[i] = backupListing{Target: t.Name, Items: items}
			if err != nil {
				list[i].Problem = "its backup target " + t.Name + " cannot be read"
			}
		})
	}
	calls.Wait()
	return list
}

// RemoteBackups returns the backup directories of the other members. A member that does not respond gets an entry whose
// Problem field is set.
func (s *Service) RemoteBackups(ctx context.Context) []backups.BackupTarget {
	return slices.Concat(fanOut(s.Others(), func(m Member) []backups.BackupTarget {
		if record := s.record(m.ID); record != nil && record.Standby && !record.Demoted {
			return nil // it has never created a backup
		}
		listings, err := query(ctx, s, methodBackups, m)
		return s.remoteTargets(m, listings, err)
	})...)
}

// remoteTargets converts a member's response to methodBackups, or the error from that call, into backup targets.
func (s *Service) remoteTargets(m Member, listings []backupListing, err error) (targets []backups.BackupTarget) {
	if err != nil {
		return []backups.BackupTarget{{Node: m.ID, Problem: "the node is unreachable"}}
	}
	for _, l := range listings {
		place := &remoteDirectory{s, m, l}
		targets = append(targets, backups.BackupTarget{Name: l.Target, Node: m.ID, Storage: place, Problem: l.Problem})
	}
	return targets
}

// remoteDirectory is a read-only backupfile.Target for another node's directory.
type remoteDirectory struct {
	peers   *Service
	member  Member
	listing backupListing
}

var errRemoteDirectory = fault.New(fault.Conflict, "appliance.backups",
	"the backup directory belongs to another node and is read-only from this node")

// String describes the target in messages.
func (d *remoteDirectory) String() string { return "a directory on " + d.member.ID }

// List returns the listing that RemoteBackups fetched.
func (d *remoteDirectory) List(context.Context) ([]backupfile.Item, error) {
	return d.listing.Items, nil
}

// Put always fails, because the target is read-only.
func (*remoteDirectory) Put(context.Context, string, io.Reader) error { return errRemoteDirectory }

// Delete always fails, because the target is read-only.
func (*remoteDirectory) Delete(context.Context, string) error { return errRemoteDirectory }

// Get returns a reader that fetches the backup in sequential parts.
func (d *remoteDirectory) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	return io.NopCloser(&remoteFile{ctx: ctx, from: d, name: name}), nil
}

type remoteFile struct {
	ctx    context.Context //nolint:containedctx // lives as long as the reader
	from   *remoteDirectory
	name   string
	offset int64
	part   []byte
}

// Read implements io.Reader.
func (f *remoteFile) Read(p []byte) (int, error) {
	if len(f.part) == 0 {
		request := backupPartRequest{f.from.listing.Target, f.name, f.offset}
		var err error
		ctx, cancel := context.WithTimeout(f.ctx, partTimeout)
		f.part, err = methodBackupPart.Call(ctx, f.from.peers, f.from.member, request)
		cancel()
		if err != nil {
			return 0, fault.Wrap(fault.Unavailable, "appliance.backups",
				fmt.Sprintf("node %s holds the backup but is unreachable; start that node, or copy the backup to a target "+
					"of this node", f.from.member.ID), err)
		}
		if len(f.part) == 0 {
			return 0, io.EOF
		}
		f.offset += int64(len(f.part))
	}
	n := copy(p, f.part)
	f.part = f.part[n:]
	return n, nil
}
