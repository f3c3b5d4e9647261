package evidence

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"cryptoserve/api/wire"
)

func TestDecodeRecordAgreesWithJSON(t *testing.T) {
	t.Parallel()
	all := `{"v":1,"seq":5000000000,"synced":3,"format":4,"in":5,"out":6,"latency_us":7`
	for _, name := range textMembers {
		all += `,"` + name + `":"` + name + `:é,"`
	}
	if !decodeFlat(all+"}\n", new(wire.AuditRecord)) {
		t.Error("a flat line needs encoding/json")
	}
	for _, line := range []string{
		all + "}\n", `{"in":9000000000,"hash":"h"}` + "\n", `{"cause":"\",\"node\":\"x","hash":"h"}` + "\n",
		`{"items":[[1,2]],"hash":"h"}` + "\n", `{"commit_index":8,"changes":[{"id":"x"}],"hash":"h"}` + "\n",
	} {
		want := new(wire.AuditRecord)
		check(t, json.Unmarshal([]byte(line), want))
		if got, err := decodeRecord([]byte(line)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v, want %+v", line, got, err, want)
		}
	}
}

func TestExportVersions(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 2})
	dir := filepath.Join(t.TempDir(), "export")
	_, err := Write(t.Context(), a, dir, Export{})
	check(t, err)
	written := verified(t, dir)
	if written.Manifest.Version != 2 || written.Verdict == Tampered {
		t.Fatalf("got version %d, want an intact export of version 2: %s", written.Manifest.Version, written)
	}

	path := filepath.Join(dir, manifestName)
	text, err := os.ReadFile(path)
	check(t, err)
	body, _, _ := bytes.Cut(text, []byte(hashMember))
	body = bytes.Replace(body, []byte(`"v": 2`), []byte(`"v": 1`), 1)
	check(t, os.WriteFile(path, []byte(string(body)+hashTrailer(body)), 0o600))

	if stored := verified(t, dir); stored.Manifest.Version != 1 || stored.Verdict != written.Verdict {
		t.Errorf("got version %d, want version 1 with the same verdict: %s", stored.Manifest.Version, stored)
	}
}
