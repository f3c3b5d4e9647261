package backupfile

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"testing"
)

func TestArchiveIsAppendOnlyAndHiddenFromBackups(t *testing.T) {
	d, _ := directory(t)
	locked := newStore(t, false)
	locked.during(func(r *http.Request) bool {
		return r.Method == http.MethodDelete || r.Method == http.MethodPut && r.Header.Get("Content-Md5") == ""
	}, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("Object Lock rejects this %s", r.Method) })
	for _, target := range []Target{d, locked.target(t)} {
		a, ctx := ArchiveOf(target), t.Context()
		if _, err := a.Open(ctx, "log/0/a"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: a missing file: %v", target, err)
		}
		for _, name := range []string{"log/1/c", "log/0/b", "log/0/a"} {
			if err := a.Create(ctx, name, []byte(name)); err != nil {
				t.Fatal(err)
			}
		}
		if err := a.Create(ctx, "log/0/a", []byte("other")); !errors.Is(err, fs.ErrExist) {
			t.Errorf("%s: a second write: %v", target, err)
		}
		r, err := a.Open(ctx, "log/0/a")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); errors.Join(err, r.Close()) != nil || string(got) != "log/0/a" {
			t.Errorf("%s: read %q, %v", target, got, err)
		}
		for dir, want := range map[string]string{"": "log/", "log/": "0/ 1/", "log/0/": "a b", "none/": ""} {
			if got, err := a.List(ctx, dir); err != nil || strings.Join(got, " ") != want {
				t.Errorf("%s: %q has %v, %v", target, dir, got, err)
			}
		}
		if got := names(t, target); len(got) > 0 {
			t.Errorf("%s lists the backups %v", target, got)
		}
	}
}

func TestArchiveRejectsUnmountedShare(t *testing.T) {
	_, path := directory(t)
	d := tracked(t, path, t.TempDir())
	if _, err := d.Claim(t.Context(), History{}); err != nil {
		t.Fatal(err)
	}
	unmount(t, path)
	if err := ArchiveOf(d).Create(t.Context(), "log/a", nil); !errors.Is(err, ErrNoTarget) {
		t.Errorf("got %v, want ErrNoTarget", err)
	}
}
