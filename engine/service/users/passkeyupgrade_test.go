package users_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// upgradingStore shows the cluster at protocol version 6 while upgrading is set.
type upgradingStore struct {
	usecase.Store

	upgrading atomic.Bool
}

func (s *upgradingStore) View() usecase.View {
	if s.upgrading.Load() {
		return version6View{s.Store.View()}
	}
	return s.Store.View()
}

type version6View struct{ usecase.View }

func (v version6View) Cluster() *entity.Cluster {
	cluster := *v.View.Cluster()
	cluster.CommandVersion = 6
	return &cluster
}

func TestUndatedChallengeIsAcceptedOnlyBeforeVersion7(t *testing.T) {
	t.Parallel()
	store := &upgradingStore{}
	w := testbed.New(t, withPasskeys, func(c *engine.Config) {
		store.Store = c.Store
		c.Store = store
	})
	alice := w.Account(w.Tenant, "alice", entity.Developer)
	enrollPasskey(w, w.SignedIn(alice), "phone")

	proof := proofOf(alice, "phone", 0)
	proof.Undated = true
	if _, err := presentPasskey(w, proof); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("at version 7: got %v, want unauthenticated", err)
	}

	store.upgrading.Store(true)
	if _, err := presentPasskey(w, proof); err != nil {
		t.Errorf("at version 6: %v", err)
	}
}
