package hsmops

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/secret"
)

func TestPINOfAnInterruptedChangeIsUsed(t *testing.T) {
	dir, configured := datadir.Dir(t.TempDir()), filepath.Join(t.TempDir(), "token.pin")
	m := New(Config{HSM: config.HSMConfig{PINFile: configured}, Dir: dir, Log: slog.New(slog.DiscardHandler)})
	for _, c := range []struct{ file, pin string }{{configured, "old-pin"}, {dir.Path(datadir.PINCopyFile), "new-pin"}} {
		if err := os.WriteFile(c.file, []byte(c.pin+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, read := range []func() (secret.Bytes, error){m.currentPIN, m.rereadPIN} {
			if pin, err := read(); err != nil || string(pin.Reveal()) != c.pin {
				t.Errorf("the PIN is not the one in %s (%v)", c.file, err)
			}
		}
	}
}
