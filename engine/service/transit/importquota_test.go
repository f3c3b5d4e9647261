package transit_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// nearlyFullStore leaves an administrator room for one key version, once onCount is set.
type nearlyFullStore struct {
	usecase.Store
	onCount atomic.Pointer[context.CancelFunc]
}

func (s *nearlyFullStore) View() usecase.View {
	if onCount := s.onCount.Load(); onCount != nil {
		return nearlyFullView{s.Store.View(), *onCount}
	}
	return s.Store.View()
}

type nearlyFullView struct {
	usecase.View
	onCount func()
}

func (v nearlyFullView) VersionCount(string) int {
	v.onCount()
	return v.ClusterSettings().Quota(entity.QuotaKeyVersions, entity.PerTenant) - 1
}

func TestImportWaitsForPendingVersions(t *testing.T) {
	t.Parallel()
	store := new(nearlyFullStore)
	f := testbed.New(t, func(c *engine.Config) {
		store.Store = c.Store
		c.Store = store
	})
	create, wrap := enginetest.HostImport(t, testbed.SharedHSM, f.Tenant, f.Now())
	f.Propose(create)
	w := testbed.ImportFixture{Fixture: f, Wrap: wrap}

	first, second := w.Owner(), w.Owner()
	second.Subject.Privileged = true

	// The second import runs during the commit of the first. Its quota check cancels it, which ends its wait.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	var secondErr error
	w.Store.OnPropose = func(command.Command) error {
		w.Store.OnPropose = nil
		store.onCount.Store(&cancel)
		_, secondErr = w.Engine.Transit.ImportKey(ctx, second, w.Request("second", entity.TransitAES256, 1, 1))
		store.onCount.Store(nil)
		return nil
	}

	_, err := w.Engine.Transit.ImportKey(t.Context(), first, w.Request("first", entity.TransitAES256, 1, 1))
	w.Check(err)
	if secondErr == nil || !strings.Contains(secondErr.Error(), "quota is nearly full") {
		t.Errorf("got %v, want the second import to wait for the first", secondErr)
	}
}
