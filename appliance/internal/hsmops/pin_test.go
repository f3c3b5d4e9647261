package hsmops

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/sensitive"
)

func TestPINOfAnInterruptedChangeIsUsed(t *testing.T) {
	dir, configured := datadir.Dir(t.TempDir()), filepath.Join(t.TempDir(), "token.pin")
	m := New(Config{HSM: config.HSMConfig{PINFile: configured}, Dir: dir, Log: slog.New(slog.DiscardHandler)})
	for _, c := range []struct{ file, pin string }{
		{configured, "old-pin"},
		{dir.Path(datadir.PINBaseFile), "old-pin"},
		{dir.Path(datadir.PINCopyFile), "new-pin"},
		{configured, "later-pin"}, // a forgotten copy must not hide it
	} {
		if err := os.WriteFile(c.file, []byte(c.pin+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, read := range []func() (sensitive.Bytes, error){m.currentPIN, m.rereadPIN} {
			if pin, err := read(); err != nil || string(pin.Reveal()) != c.pin {
				t.Errorf("the PIN is not the one in %s (%v)", c.file, err)
			}
		}
	}
}

func TestUnfinishedPINChangeIsReported(t *testing.T) {
	for _, name := range []string{datadir.PINCopyFile, datadir.PINChangeFile} {
		dir := datadir.Dir(t.TempDir())
		if err := RejectPINChange(dir); err != nil {
			t.Error(err)
		}
		if err := os.WriteFile(dir.Path(name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if RejectPINChange(dir) == nil {
			t.Errorf("%s was ignored", name)
		}
	}
}

func TestPINChangeResumesOnlyWithTheCopy(t *testing.T) {
	dir := datadir.Dir(t.TempDir())
	t.Setenv("CREDENTIALS_DIRECTORY", string(dir))
	original, copied := dir.Path("token.pin"), dir.Path(datadir.PINCopyFile)
	for _, file := range []string{original, copied} {
		if err := os.WriteFile(file, []byte("some-pin"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for file, want := range map[string]string{"": "--pin-file", original: "unfinished", copied: "<nil>"} {
		m := New(Config{HSM: config.HSMConfig{PINFile: file}, Dir: dir, Log: slog.New(slog.DiscardHandler)})
		if _, err := m.PINToChange(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("PIN file %q: got %v, want %s", file, err, want)
		}
	}
}

func TestLaterPINWinsOverAJournal(t *testing.T) {
	dir := datadir.Dir(t.TempDir())
	for name, content := range map[string]string{
		"token.pin": "later-pin", datadir.PINBaseFile: "old-pin", datadir.PINCopyFile: "old-pin",
		datadir.PINCopyFile + newPINSuffix: "new-pin", pinChangeFile: fmt.Sprintf(`{"file":%q}`, dir.Path(datadir.PINCopyFile)),
	} {
		if err := os.WriteFile(dir.Path(name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m := New(Config{HSM: config.HSMConfig{PINFile: dir.Path("token.pin")}, Dir: dir, Log: slog.New(slog.DiscardHandler)})
	if pin, err := m.currentPIN(); err != nil || string(pin.Reveal()) != "later-pin" {
		t.Errorf("a start does not use the later PIN: %v", err)
	}
	if pin, err := m.rereadPIN(); err != nil || string(pin.Reveal()) != "later-pin" {
		t.Errorf("a reconnection does not use the later PIN: %v", err)
	}
}
