package evidence

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/engine/audit"
)

func TestSealNamesItsUser(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 5})
	_, err := a.nodes["node-1"].log.Append(&audit.Record{
		Time: minute(9), Action: "user.create", Result: audit.Success, CommitIndex: 1,
		Changes: []audit.Change{{Object: "user", ID: "user_2", Name: "eve", Field: "email", New: "eve@example.com"}},
	})
	check(t, err)
	attesting{a, t}.signAll()
	dir := filepath.Join(t.TempDir(), "pack")
	_, err = Pack(t.Context(), &tenant{tb: t, fakeAppliance: a}, dir, Export{})
	check(t, err)
	expect := func(want Check, verdict Verdict, text string) {
		t.Helper()
		r, err := Verify(dir, want)
		if check(t, err); r.Verdict != verdict || !strings.Contains(r.String(), text) {
			t.Errorf("%+v: want %s with %q, got\n%s", want, verdict, text, r)
		}
	}
	// The pack's own list of users, which calls user_1 "=ann", proves no name.
	expect(Check{}, Verified, "sealed by: user_1 at 2026-01-01T16:40:00Z\n")
	expect(Check{Sealer: "user_1"}, Verified, "")
	expect(Check{Sealer: "=ann"}, Incomplete, "require the sealer by user ID")

	reseal := func(user, resource string) {
		f, err := openExportDir(dir)
		check(t, err)
		by := &tenant{tb: t, fakeAppliance: a, sealer: user, sealResource: resource}
		p := packer{Records: by, exporter: exporter{Source: by, dir: f, manifest: rehash(t, dir)}}
		check(t, errors.Join(p.writeSeal(t.Context()), f.writeManifest(p.manifest), f.Close()))
	}
	check(t, os.WriteFile(filepath.Join(dir, "people.csv"), []byte("id\r\n"), 0o600))
	reseal("user_2", "extents")
	expect(Check{}, Verified, `sealed by: user_2 ("eve", "eve@example.com") at`)
	expect(Check{Sealer: "eve"}, Verified, "")
	expect(Check{Sealer: "user_1"}, Tampered, "not by user_1")
	expect(Check{Sealer: "ann"}, Tampered, "not by ann")
	reseal("user_3", audit.SealResource+"user_1")
	expect(Check{Sealer: "user_1"}, Tampered, `sealed by user_3 ("user_1")`)

	// Without state.json, the tables would not be compared with the logs.
	check(t, os.Remove(filepath.Join(dir, stateName)))
	reseal("user_2", "extents")
	expect(Check{}, Tampered, "sealed without state.json")

	dir = a.export(t, Export{})
	expect(Check{}, Verified, "sealed by: nobody")
	expect(Check{Sealed: true}, Tampered, "a sealed evidence pack is required")
	expect(Check{Sealer: "user_1"}, Tampered, "a sealed evidence pack is required")
}
