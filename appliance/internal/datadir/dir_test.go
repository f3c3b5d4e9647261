package datadir

import (
	"errors"
	"os"
	"testing"
)

func TestLockIsExclusive(t *testing.T) {
	dir := Dir(t.TempDir())
	lock, err := dir.Lock()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := dir.Lock(); err == nil {
		t.Error("the directory was locked twice")
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	if lock, err = dir.Lock(); err != nil {
		t.Fatalf("after the lock was released: %v", err)
	}
	_ = lock.Close()
}

func TestSealMarker(t *testing.T) {
	dir := Dir(t.TempDir())
	check := func(err error, want Seal, wantSealed bool) {
		t.Helper()
		got, sealed, readErr := dir.ReadSeal()
		if err = errors.Join(err, readErr); err != nil || got != want || sealed != wantSealed {
			t.Errorf("got %+v, %v, %v; want %+v, %v", got, sealed, err, want, wantSealed)
		}
	}
	check(dir.RemoveSeal(), Seal{}, false)
	seal := Seal{By: "user_1", At: "2026-05-04T12:00:00Z"}
	check(dir.WriteSeal(seal), seal, true)
	check(os.WriteFile(dir.Path("sealed.json"), nil, 0o600), Seal{}, true) // as on a full disk
	check(dir.RemoveSeal(), Seal{}, false)
}
