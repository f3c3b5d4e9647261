package hsmops

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"cryptoserve/softhsm"
)

// TestAfterLoginSyncsSoftHSM checks that a failure to sync the SoftHSM2 token files is returned to the caller that
// created keys or changed the PIN. Only a failure to copy the token is tolerated.
func TestAfterLoginSyncsSoftHSM(t *testing.T) {
	m := New(Config{Log: slog.New(slog.DiscardHandler)})
	store, err := softhsm.Create(filepath.Join(t.TempDir(), "token"))
	if err != nil {
		t.Fatal(err)
	}
	own := m.afterLogin("libsofthsm2.so", store)
	object := filepath.Join(store.Tokens(), "1", "token.object")
	if err := errors.Join(os.Mkdir(filepath.Dir(object), 0o700), os.WriteFile(object, []byte("token"), 0o600),
		os.WriteFile(filepath.Join(store.Dir(), "copies"), nil, 0o600)); err != nil { // a file blocks the copies directory
		t.Fatal(err)
	}
	if err := own(); err != nil {
		t.Errorf("a copy that could not be made: %v", err)
	}
	t.Setenv(softhsm.ConfEnv, store.Conf())
	shared := m.afterLogin("/usr/lib/softhsm/libsofthsm2.so", nil)
	if shared == nil {
		t.Fatal("nothing makes the shared tokens of SoftHSM2 durable")
	}
	if err := shared(); err != nil {
		t.Errorf("shared tokens: %v", err)
	}
	if err := os.RemoveAll(store.Tokens()); err != nil {
		t.Fatal(err)
	}
	if own() == nil || shared() == nil {
		t.Error("tokens that are gone count as durable")
	}
	if m.afterLogin("/opt/vendor/libcryptoki.so", nil) != nil {
		t.Error("a device has files")
	}
}
