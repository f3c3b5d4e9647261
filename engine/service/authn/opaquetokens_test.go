package authn_test

import (
	"errors"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/usecase"
)

// version6Store shows the cluster as not yet finalized at version 7.
type version6Store struct{ usecase.Store }

func (s version6Store) View() usecase.View { return version6View{s.Store.View()} }

type version6View struct{ usecase.View }

func (v version6View) Cluster() *entity.Cluster {
	current := v.View.Cluster()
	if current == nil {
		return nil
	}

	earlier := *current
	earlier.CommandVersion = 6
	return &earlier
}

func TestShortTokenNeedsVersion7(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, func(c *engine.Config) { c.Store = version6Store{c.Store} })
	app, err := w.Engine.Applications.CreateApplication(t.Context(), w.Owner(),
		applications.ApplicationSpec{Name: "signer", Team: "default", Environment: "development"})
	if err != nil {
		t.Fatal(err)
	}

	spec := authn.OpaqueTokenSpec{Hash: testbed.RandomHash(), Short: true}
	_, err = w.Engine.Authn.IssueOpaqueToken(t.Context(), w.Owner(), app.ID, spec)
	if !errors.Is(err, fault.Conflict) || !strings.Contains(err.Error(), fault.FinalizeAdvice(7)) {
		t.Errorf("got %v, want the advice to finalize version 7", err)
	}

	spec.Short = false
	if _, err := w.Engine.Authn.IssueOpaqueToken(t.Context(), w.Owner(), app.ID, spec); err != nil {
		t.Errorf("got %v, want a regular token", err)
	}
}
