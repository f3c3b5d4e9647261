package usecase

import (
	"context"
	"errors"
	"testing"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// versionedStore is a standalone node's store that has only a cluster record.
type versionedStore struct {
	Store
	cluster *entity.Cluster
}

type versionedView struct {
	View
	cluster *entity.Cluster
}

func (v versionedView) Cluster() *entity.Cluster { return v.cluster }

func (s *versionedStore) View() View                  { return versionedView{cluster: s.cluster} }
func (*versionedStore) Lease() int64                  { return unlimitedLease }
func (*versionedStore) Barrier(context.Context) error { return nil }

func (*versionedStore) Propose(context.Context, command.Command) (command.Outcome, error) {
	return command.Outcome{}, nil
}

// The steps are those of a node that replays an old log.
func TestEngineStopsBelowTheMinimumVersion(t *testing.T) {
	store := &versionedStore{}
	b := New(store, nil, nil, nil, "")
	admission := NewAdmission(b)

	for _, step := range []struct {
		cluster   *entity.Cluster
		want      error
		atMinimum bool
	}{
		{nil, nil, false}, // initial setup and a site restore begin with an empty state
		{&entity.Cluster{}, ErrBelowMinimumVersion, false},
		{&entity.Cluster{CommandVersion: command.MinimumVersion - 1}, ErrBelowMinimumVersion, false},
		{&entity.Cluster{CommandVersion: command.MinimumVersion}, nil, true},
		{&entity.Cluster{CommandVersion: command.LatestVersion()}, nil, true},
	} {
		store.cluster = step.cluster

		if got := admission.HasLease(); got != (step.want == nil) {
			t.Errorf("%+v: got lease %t, want %t", step.cluster, got, !got)
		}
		if got := admission.AtMinimumVersion(); got != step.atMinimum {
			t.Errorf("%+v: got AtMinimumVersion %t, want %t", step.cluster, got, !got)
		}
		if err := b.RenewLease(t.Context(), &Call{}, true); !errors.Is(err, step.want) {
			t.Errorf("%+v: barrier: got %v, want %v", step.cluster, err, step.want)
		}
		if err := b.Commit(t.Context(), &Call{}, command.Tick{}); !errors.Is(err, step.want) {
			t.Errorf("%+v: commit: got %v, want %v", step.cluster, err, step.want)
		}
		if err := b.Commit(Upgrading(t.Context()), &Call{}, command.Tick{}); err != nil {
			t.Errorf("%+v: commit of the upgrade: got %v, want success", step.cluster, err)
		}
	}
}
