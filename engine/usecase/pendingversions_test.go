package usecase

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// versionStore adds one key version per proposal, once it receives the proposal's outcome.
type versionStore struct {
	Store
	outcomes            chan error
	versions, proposals atomic.Int64
}

func (s *versionStore) View() View { return versionView{count: int(s.versions.Load())} }

func (s *versionStore) Propose(context.Context, command.Command) (command.Outcome, error) {
	s.proposals.Add(1)
	err := <-s.outcomes
	if err == nil {
		s.versions.Add(1)
	}
	return command.Outcome{}, err
}

type versionView struct {
	View
	count int
}

func (versionView) Cluster() *entity.Cluster                 { return &entity.Cluster{CommandVersion: 6} }
func (versionView) ClusterSettings() *entity.ClusterSettings { return nil }
func (v versionView) VersionCount(string) int                { return v.count }

func TestConcurrentCommitsFillTheVersionQuotaExactly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, room, requests = 2_000_000, 20, 32
		store := &versionStore{outcomes: make(chan error)}
		store.versions.Store(limit - room)
		b := &Base{Store: store}

		var rejected atomic.Int64
		for range requests {
			go func() {
				c := &Call{Subject: &rbac.Subject{Kind: rbac.KindUser, Tenant: "one", Privileged: true}}
				err := b.commitVersions(t.Context(), c, command.CreateContext{}, 1)
				if fault.CauseOf(err) == command.CauseQuota {
					rejected.Add(1)
				}
			}()
		}

		synctest.Wait()
		if got := store.proposals.Load(); got < 2 {
			t.Errorf("got %d concurrent proposals, want several", got)
		}

		store.outcomes <- errStale // a failed commit must return its reservation
		close(store.outcomes)
		synctest.Wait()

		if got := store.versions.Load(); got != limit {
			t.Errorf("got %d versions, want %d", got, limit)
		}
		if got := rejected.Load(); got != requests-room-1 {
			t.Errorf("got %d rejections, want %d", got, requests-room-1)
		}
		if len(b.pending.counts) != 0 {
			t.Errorf("got the pending versions %v, want none", b.pending.counts)
		}
	})
}
