package testbed

import "cryptoserve/engine/record/keys"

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
	if err := w.Engine.Keyring.FlushUsage(w.T.Context()); err != nil {
		w.T.Fatal(err)
	}
}
