package testbed

import (
	"cryptoserve/engine"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/keyversions"
	"cryptoserve/engine/usecase"
)

// NoWait removes the minimum waiting period for key destruction.
func NoWait(c *engine.Config) { c.DestroyMinimum = -1 }

// Forced returns a copy of a call that overrides the loss guard.
func Forced(c *usecase.Call) *usecase.Call {
	forced := *c
	forced.Force = true
	return &forced
}

// ActiveKey returns the ID of a context's active key version in the fixture's tenant.
func (w *Fixture) ActiveKey(context string) string {
	return w.Store.View().Tenant(w.Tenant).Context(context).ActiveKey
}

func (w *Fixture) Version(id string) *keys.Version {
	return w.Store.View().Tenant(w.Tenant).Version(id)
}

// Propose applies a command as if another node had proposed it.
func (w *Fixture) Propose(c command.Command) {
	w.T.Helper()
	if _, err := w.Store.Propose(w.T.Context(), c); err != nil {
		w.T.Fatal(err)
	}
}

// VersionOperations returns the key version lifecycle operations by name. The destruction ignores the loss guard.
func (w *Fixture) VersionOperations(c func() *usecase.Call) map[string]func(id string) error {
	ctx := w.T.Context()
	days := 0
	only := func(_ keyversions.VersionInfo, err error) error { return err }
	return map[string]func(string) error{
		"suspend":    func(id string) error { return only(w.Engine.KeyVersions.SuspendVersion(ctx, c(), id, "why")) },
		"resume":     func(id string) error { return only(w.Engine.KeyVersions.ResumeVersion(ctx, c(), id, "why")) },
		"deactivate": func(id string) error { return only(w.Engine.KeyVersions.DeactivateVersion(ctx, c(), id, "why")) },
		"compromise": func(id string) error { return only(w.Engine.KeyVersions.CompromiseVersion(ctx, c(), id, "why")) },
		"destroy": func(id string) error {
			call := c()
			if v := w.Version(id); v != nil && v.DestroyAt == 0 { // a forced repeat would succeed
				call = Forced(call)
			}
			_, err := w.Engine.KeyVersions.DestroyVersion(ctx, call, id, "why", &days)
			return err
		},
		"cancel": func(id string) error { return only(w.Engine.KeyVersions.CancelDestruction(ctx, c(), id, "why")) },
	}
}

// CommittedUsage returns a version's usage from the replicated state, with the identifying fields cleared.
func (w *Fixture) CommittedUsage(id string) keys.Usage {
	u := w.Store.View().Tenant(w.Tenant).Usage(id)
	if u == nil {
		return keys.Usage{}
	}
	return *u
}

func (w *Fixture) Flush() {
	w.T.Helper()
	if err := w.Engine.FlushUsage(w.T.Context()); err != nil {
		w.T.Fatal(err)
	}
}
