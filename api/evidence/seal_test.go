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

func TestSealCoversTheFilesOfTheExport(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 5})
	a.sign(t)
	genuine := filepath.Join(t.TempDir(), "pack")
	_, err := Pack(t.Context(), &tenant{tb: t, fakeAppliance: a}, genuine, Export{})
	check(t, err)
	policy, err := a.AuditPolicy(t.Context())
	check(t, err)
	expect := func(what string, want Verdict, edit func(f exportDir) error) {
		t.Helper()
		dir := t.TempDir()
		check(t, os.CopyFS(dir, os.DirFS(genuine)))
		f, err := openExportDir(dir)
		check(t, err)
		check(t, errors.Join(edit(f), f.Close()))
		rehash(t, dir)
		r, err := Verify(dir, Check{Policy: policy, Sealer: "user_1"})
		if check(t, err); r.Verdict != want {
			t.Errorf("%s: want %s, got\n%s", what, want, r)
		}
	}
	for name, more := range map[string]string{
		policyName:                 "# a comment\n",
		"node-1/" + checkpointName: "— witness.example " + strings.Repeat("A", 104) + "\n",
	} {
		expect("extended "+name, Tampered, func(f exportDir) error {
			text, err := f.read(name)
			return errors.Join(err, f.write(name, append(text, more...)))
		})
	}
	for _, name := range []string{policyName, "node-1/" + hashesName, sumsName} {
		expect("removed "+name, Tampered, func(f exportDir) error { return f.Remove(name) })
	}
	expect("split log", Tampered, func(f exportDir) error {
		text, err := f.read(partName("node-1", 1))
		first, rest, _ := strings.Cut(string(text), "\n")
		return errors.Join(err, f.write(partName("node-1", 1), []byte(first+"\n")), f.write(partName("node-1", 2), []byte(rest)))
	})
	expect("added node", Tampered, func(f exportDir) error {
		m, err := f.readManifest()
		check(t, err)
		m.Logs = append(m.Logs, Part{Node: "node-9", Complete: true})
		return f.writeManifest(m)
	})
	expect("unchanged", Verified, func(exportDir) error { return nil })
	expect("exported again as JSON", Verified, func(f exportDir) error {
		_, err := Write(t.Context(), a, f.Name(), Export{Tables: []Table{JSON}})
		return err
	})
}

func TestSealOfAnEarlierReleaseIsReportedAsPartial(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 5})
	a.sign(t)
	dir, by := t.TempDir(), &tenant{tb: t, fakeAppliance: a}
	m, err := Pack(t.Context(), by, dir, Export{})
	check(t, err)
	if expectVerdict(t, dir, Verified, "sealed by: user_1").Seal.Partial {
		t.Error("a new seal is partial")
	}
	f, err := openExportDir(dir)
	check(t, err)
	delete(m.Files, sumsName)
	check(t, f.Remove(sumsName))
	p := packer{Records: by, exporter: exporter{Source: by, dir: f, manifest: m}}
	check(t, errors.Join(p.writeSeal(t.Context()), f.writeManifest(m), f.Close()))
	expectVerdict(t, dir, Verified, "covers only the report and its tables")
}
