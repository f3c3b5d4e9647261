package evidence

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// rehash updates the manifest's digests, as anyone who handles an export can.
func rehash(t *testing.T, dir string) *Manifest {
	t.Helper()
	f, err := openExportDir(dir)
	check(t, err)
	m, err := f.readManifest()
	check(t, err)
	m.Files, err = f.sums(filesOf(t, dir))
	check(t, errors.Join(err, f.writeManifest(m), f.Close()))
	return m
}

// TestVerifiedCoversEveryFile adds to each file of a pack and plants further files, with a matching manifest.
func TestVerifiedCoversEveryFile(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 300})
	a.sign(t)
	dir := filepath.Join(t.TempDir(), "pack")
	m, err := Pack(t.Context(), &tenant{tb: t, fakeAppliance: a}, dir, Export{From: minute(250)})
	check(t, err)
	policy, err := a.AuditPolicy(t.Context())
	check(t, err)
	read := func(name string) []byte {
		text, err := os.ReadFile(filepath.Join(dir, name))
		check(t, err)
		return text
	}
	expect := func(what string, want bool) {
		t.Helper()
		if r, err := Verify(dir, Check{Policy: policy}); (err == nil && r.OK()) != want {
			t.Errorf("%s: want verified = %v, got %v\n%s", what, want, err, r)
		}
	}
	manifest := read(manifestName)
	try := func(name string, text []byte) {
		t.Helper()
		path := filepath.Join(dir, name)
		old, missing := os.ReadFile(path)
		check(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, text, 0o600)))
		if name != manifestName {
			rehash(t, dir)
		}
		expect(name+" ending in "+string(text[max(0, len(text)-20):]), false)
		if missing == nil {
			check(t, os.WriteFile(path, old, 0o600))
		}
		for missing != nil && os.Remove(path) == nil { // and the directories that were created for it
			path = filepath.Dir(path)
		}
		check(t, os.WriteFile(filepath.Join(dir, manifestName), manifest, 0o600))
	}
	for _, name := range slices.Sorted(maps.Keys(m.Files)) {
		try(name, append(read(name), "junk\n"...))
	}
	header, _, _ := bytes.Cut(read("records.csv"), []byte("\n"))
	try("records-2.csv", append(header, '\n'))
	for _, name := range []string{
		"node-1/tile/9/000", "node-1/tile/0/000.p/1", "node-1/tile/0/007", "node-1/tile/0/001.p/1", "node-1/tile/1/000.p/2",
		"node-1/" + proofName, partName("node-1", 900), "records-2.csv",
	} {
		try(name, nil)
		try(name, make([]byte, 32))
	}
	try("node-1/"+hashesName, make([]byte, len(read("node-1/"+hashesName))))
	for _, member := range []string{`"note": "x",`, `"record": "x",`, `"Record": "x",`} {
		try(sealName, bytes.Replace(read(sealName), []byte("{"), []byte("{"+member), 1))
	}
	for _, member := range []string{`"note": "x",`, `"complete": false,`, `"From": "2020-01-01T00:00:00Z",`} {
		text := bytes.Replace(manifest[:bytes.LastIndex(manifest, []byte(hashMember))], []byte("{"), []byte("{"+member), 1)
		try(manifestName, append(text, hashTrailer(text)...))
	}

	check(t, os.Mkdir(filepath.Join(dir, "node-2"), 0o700))
	expect("an empty directory", false)
	check(t, os.Remove(filepath.Join(dir, "node-2")))

	// The tables of events are empty, and so equal.
	link := filepath.Join(dir, "decisions.csv")
	check(t, errors.Join(os.Remove(link), os.Symlink("sign-ins.csv", link)))
	expect("a symbolic link", false)
	check(t, errors.Join(os.Remove(link), os.WriteFile(link, read("sign-ins.csv"), 0o600)))

	part := partName("node-1", 250)
	lines := slices.Collect(strings.Lines(string(read(part))))
	check(t, os.WriteFile(filepath.Join(dir, part), []byte(strings.Join(lines[:9], "")), 0o600))
	try(partName("node-1", 900), []byte(strings.Join(lines[9:], "")))
	check(t, os.WriteFile(filepath.Join(dir, part), []byte(strings.Join(lines, "")), 0o600))
	expect("the original", true)
}

// An export that is extended keeps the tiles of its first checkpoint, which the verification no longer needs.
func TestTilesOfAnEarlierCheckpointAreVerified(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 300, "node-2": 5})
	a.sign(t)
	a.away = "node-2"
	dir := a.export(t, Export{})
	a.away, a.nodes["node-1"].size = "", 600
	a.sign(t)
	m, err := Write(t.Context(), a, dir, Export{})
	check(t, err)
	if r := verified(t, dir); !r.OK() || m.Files["node-1/tile/0/001.p/44"] == "" || m.Files["node-1/tile/0/001"] != "" {
		t.Errorf("want verdict Verified with tile 001.p/44 but not 001, got %v\n%s", slices.Sorted(maps.Keys(m.Files)), r)
	}
}
