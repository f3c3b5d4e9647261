package hsmops

import (
	"bytes"
	"crypto/x509"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/softhsm/softhsmtest"
	"cryptoserve/tools/dev/testenv"
	"cryptoserve/tools/dev/testkeys"
)

// After a restart, the unfinished identity file may come from a snapshot of a host whose setup was confirmed later.
func TestSetupRetryDeletesOnlyKeysOfThisProcess(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	vendors := hsmtest.Vendors()
	luna := vendors[slices.IndexFunc(vendors, func(v hsmtest.Vendor) bool { return v.Name == "luna" })].Token(t)
	softhsmtest.Setenv(t, luna.Env)
	dir := t.TempDir()
	cfg := config.HSMConfig{Module: luna.Module, TokenLabel: luna.TokenLabel, PINFile: filepath.Join(dir, "pin")}
	must(os.WriteFile(cfg.PINFile, luna.PIN.Reveal(), 0o600))
	key := testkeys.RSA(4096, 0)
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	must(err)

	var m *Manager
	attempt := func(earlier string) error {
		if m != nil {
			must(m.Close())
		}
		id := datadir.NewIdentity()
		id.KeysOf = earlier
		m = New(Config{HSM: cfg, Dir: datadir.Dir(dir), Identity: id, Log: slog.New(slog.DiscardHandler)})
		return m.Provision(t.Context(), &entity.Custodians{PublicKey: public})
	}
	t.Cleanup(func() { _ = m.Close() })
	must(attempt(""))
	replaced := m.token.MasterKCV()
	must(attempt(m.identity.ClusterID))
	cluster, kept := m.identity.ClusterID, m.token.MasterKCV()
	if bytes.Equal(kept, replaced) {
		t.Error("a retry in the same process did not replace the master key")
	}

	ownAttempts.Clear() // as after a restart
	if err := attempt(cluster); fault.Of(err) != fault.Conflict || !strings.Contains(err.Error(), "cs-master-1") ||
		!strings.Contains(err.Error(), cluster) {
		t.Fatalf("a retry after a restart: %v, want a conflict that names the keys and their attempt", err)
	}
	if err := m.token.Load(t.Context()); err != nil || !bytes.Equal(m.token.MasterKCV(), kept) {
		t.Fatalf("the rejected retry changed the master key: %v", err)
	}
	must(m.token.DiscardSetup(t.Context(), cluster)) // the operator deletes the keys
	must(attempt(cluster))
}
