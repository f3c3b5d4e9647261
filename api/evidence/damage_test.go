package evidence

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

func contentsOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	contents := map[string]string{}
	for _, name := range filesOf(t, dir) {
		text, err := os.ReadFile(filepath.Join(dir, name))
		check(t, err)
		contents[name] = string(text)
	}
	return contents
}

func TestTruncatedExportIsReplacedAndKept(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 10})
	a.sign(t)

	var reported, aside string
	e := Export{Tables: []Table{CSV, JSON}, Damaged: func(file, dir string) { reported, aside = file, dir }}

	repeatAfterTruncating := func(name string, size int64) {
		dir := a.export(t, e)
		check(t, os.Truncate(filepath.Join(dir, name), size))
		damaged := contentsOf(t, dir)

		_, err := Write(t.Context(), a, dir, e)
		check(t, err)
		if r := verified(t, dir); !r.OK() || reported != name {
			t.Fatalf("want a verified export and a report of %s, got a report of %q and:\n%s", name, reported, r)
		}
		if !maps.Equal(contentsOf(t, aside), damaged) {
			t.Errorf("%s: the damaged export was not kept as it was", name)
		}
	}

	for _, name := range filesOf(t, a.export(t, e)) {
		repeatAfterTruncating(name, 0)
	}
	repeatAfterTruncating(partName("node-1", 1), 100)
}

func TestRepeatedExportKeepsTampering(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 10, "node-2": 10})
	a.sign(t)

	for name, test := range map[string]struct {
		away   string
		tables []Table
		want   error
	}{
		"same export":  {},
		"new table":    {tables: []Table{CSV}, want: ErrFolder},
		"missing node": {away: "node-2", want: ErrFolder},
	} {
		a.away = test.away
		dir := a.export(t, Export{})
		a.away = ""

		part := filepath.Join(dir, partName("node-1", 1))
		lines, err := os.ReadFile(part)
		check(t, err)
		check(t, os.WriteFile(part, bytes.Replace(lines, []byte("app_1"), []byte("app_2"), 1), 0o600))
		tampered := contentsOf(t, dir)

		_, err = Write(t.Context(), a, dir, Export{Tables: test.tables, Damaged: func(string, string) {}})
		if !errors.Is(err, test.want) || !maps.Equal(contentsOf(t, dir), tampered) {
			t.Errorf("%s: got %v, want %v and an unchanged directory", name, err, test.want)
		}
	}
}

func TestDirectoryWithOtherFilesIsNotMoved(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, manifestName), nil, 0o600))
	check(t, os.WriteFile(filepath.Join(dir, "notes.txt"), nil, 0o600))

	e := Export{Damaged: func(_, aside string) { t.Fatalf("the directory was moved to %s", aside) }}
	if _, err := Write(t.Context(), nil, dir, e); !errors.Is(err, ErrFolder) {
		t.Errorf("got %v, want ErrFolder", err)
	}
}

func TestExportResumesWithinItsFirstFile(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 10})
	a.sign(t)
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, manifestName+tempSuffix), nil, 0o600))

	_, err := Write(t.Context(), a, dir, Export{})
	check(t, err)
	if r := verified(t, dir); !r.OK() {
		t.Errorf("want verdict Verified, got:\n%s", r)
	}
}

func TestPackResumesWithinTheTableOfAnExport(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 10})
	a.sign(t)
	dir := a.export(t, Export{Tables: []Table{CSV}})

	_, err := Pack(t.Context(), &tenant{tb: t, fakeAppliance: a, away: true}, dir, Export{})
	if !errors.Is(err, errUnreachable) {
		t.Fatalf("got %v, want errUnreachable", err)
	}
	check(t, os.Truncate(filepath.Join(dir, "records.csv"), 100))

	_, err = Pack(t.Context(), &tenant{tb: t, fakeAppliance: a}, dir, Export{})
	check(t, err)
	if r := verified(t, dir); r.Verdict == Tampered {
		t.Errorf("want no finding, got:\n%s", r)
	}
}
