package usecase

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// countingStore accepts every command.
type countingStore struct {
	Store

	proposed int
}

func (*countingStore) View() View { return emptyView{} }

func (*countingStore) Lease() int64 { return unlimitedLease }

func (s *countingStore) Propose(context.Context, command.Command) (command.Outcome, error) {
	s.proposed++
	return command.Outcome{}, nil
}

type emptyView struct{ View }

func (emptyView) Cluster() *entity.Cluster { return nil }

func TestChangeAllKeepsTheBuildersError(t *testing.T) {
	store := &countingStore{}
	b := New(store, emptyLog{}, slog.New(slog.DiscardHandler), time.Now, "")
	c := &Call{Subject: &rbac.Subject{Kind: rbac.KindAppliance}}
	r := c.Begin(rbac.CreateTenant)
	want := fault.New(fault.Conflict, "test", "the list is incomplete")
	err := b.ChangeAll(t.Context(), c, &r, rbac.CreateTenant, func(*entity.User) ([]command.Command, error) {
		return []command.Command{command.CreateTenant{}}, want
	})
	if !errors.Is(err, want) || store.proposed != 0 {
		t.Errorf("got %v after %d commands, want the builder's error and no command", err, store.proposed)
	}
	if r.Code != fault.Conflict.Code() {
		t.Errorf("the audit record has the code %q, want %q", r.Code, fault.Conflict.Code())
	}
}
