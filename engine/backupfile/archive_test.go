package backupfile

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/minio/minio-go/v7"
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

func TestArchiveListsDeleteMarkers(t *testing.T) {
	store, ctx := newStore(t, false), t.Context()
	a := s3Archive{store.target(t)}
	if err := a.Create(ctx, "log/0/a", []byte("a")); err != nil {
		t.Fatal(err)
	}
	if got, err := a.Hidden(ctx); err != nil || len(got) > 0 {
		t.Errorf("without versioning: got %v, %v, want nothing", got, err)
	}
	versioning := gofakes3.VersioningConfiguration{Status: gofakes3.VersioningEnabled}
	err := store.backend.SetVersioningConfiguration(testBucket, versioning)
	for _, name := range []string{"log/0/b", "log/0/c"} {
		err = errors.Join(err, a.Create(ctx, name, []byte(name)),
			a.s.core.RemoveObject(ctx, testBucket, a.key(name), minio.RemoveObjectOptions{}))
	}
	if err = errors.Join(err, a.Create(ctx, "log/0/b", []byte("again"))); err != nil {
		t.Fatal(err)
	}
	if got, err := a.Hidden(ctx); err != nil || strings.Join(got, " ") != "log/0/c" {
		t.Errorf("got %v, %v, want log/0/c", got, err)
	}
	store.during(func(r *http.Request) bool { return r.URL.Query().Has("versions") },
		func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	if _, err := a.Hidden(ctx); !errors.Is(err, ErrCredentials) {
		t.Errorf("got %v, want ErrCredentials", err)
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
