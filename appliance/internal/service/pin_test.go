package service

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"cryptoserve/appliance/internal/datadir"
)

func TestPINCopyNeverLosesTheNewPIN(t *testing.T) {
	f := &Files{dataDir: realTempDir(t), uid: os.Geteuid()}
	original := writeFile(t, filepath.Join(realTempDir(t), "token.pin"))
	if err := os.Chmod(original, 0o440); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name, finds, writes, want string
		succeeded, pending, keeps bool
	}{
		{name: "rejected", finds: "content", writes: "content", want: "content"},
		{name: "killed", finds: "content", writes: "content", want: "content", succeeded: true, pending: true, keeps: true},
		{name: "failed after the change", finds: "content", writes: "new", want: "content", keeps: true},
		{name: "resumed", finds: "new", writes: "new", want: "new", succeeded: true},
	} {
		p, err := f.CopyPIN(original, false)
		if err != nil || p == nil {
			t.Fatalf("%s: CopyPIN returned %v, %v, want a copy", step.name, p, err)
		}
		if _, err := f.CopyPIN(original, false); err == nil {
			t.Errorf("%s: a concurrent change was accepted", step.name)
		}
		found, err := os.ReadFile(p.Path)
		if err = errors.Join(err, os.WriteFile(p.Path, []byte(step.writes), 0o600)); err != nil || string(found) != step.finds {
			t.Fatalf("%s: the copy holds %q: %v", step.name, found, err)
		}
		journal := filepath.Join(f.dataDir, datadir.PINChangeFile)
		if step.pending {
			writeFile(t, journal)
		}
		err = errors.Join(p.Finish(step.succeeded), os.RemoveAll(journal))
		p.Close()
		if _, gone := os.Stat(p.Path); (err != nil) != step.keeps || errors.Is(gone, fs.ErrNotExist) == step.keeps {
			t.Errorf("%s: got %v; the copy: %v", step.name, err, gone)
		}
		if got, err := os.ReadFile(original); string(got) != step.want {
			t.Errorf("%s: the original holds %q: %v", step.name, got, err)
		}
	}
	if info, err := os.Stat(original); err != nil || info.Mode() != 0o440 {
		t.Errorf("the mode was not kept: %v, %v", info, err)
	}
}

func TestRootUpdatesOnlyTheServicesPINFile(t *testing.T) {
	f := &Files{dataDir: realTempDir(t), uid: os.Geteuid() + 1}
	for _, file := range []string{filepath.Join(realTempDir(t), "foreign"), filepath.Join(f.dataDir, "token.pin")} {
		if p, err := f.CopyPIN(writeFile(t, file), false); p != nil || err != nil {
			t.Errorf("CopyPIN(%s): got %v, %v, want no copy and no error", file, p, err)
		}
	}
}

func TestPINCopyDoesNotReplaceALaterPIN(t *testing.T) {
	for pin, resumes := range map[string]bool{"later": false, "new": true} {
		f := &Files{dataDir: realTempDir(t), uid: os.Geteuid()}
		original := writeFile(t, filepath.Join(realTempDir(t), "token.pin"))
		p, err := f.CopyPIN(original, true)
		if err != nil {
			t.Fatal(err)
		}
		p.Close() // interrupted
		err = errors.Join(os.WriteFile(p.Path, []byte("new"), 0o600), os.WriteFile(original, []byte(pin), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		if p, err = f.CopyPIN(original, true); err == nil {
			if base, _ := p.read("pin-change.pin.old"); string(base) != pin {
				t.Error("the resumed change keeps the base of the earlier one")
			}
			err = p.Finish(true)
			p.Close()
		}
		if left, _ := os.ReadDir(f.dataDir); (err == nil) != resumes || (len(left) == 0) != resumes {
			t.Errorf("%s PIN in the original: got %v, and %v remain", pin, err, left)
		}
	}
}
