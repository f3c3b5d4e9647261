package evidence

import (
	"encoding/json"
	"path/filepath"
	"reflect"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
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

// Released verifiers ask for a newer release if the version is not 1, but report an unknown field as tampering.
func TestExportVersionShowsNewFields(t *testing.T) {
	t.Parallel()
	for version, index := range map[int]uint64{1: 0, 2: 9} {
		a := newFakeAppliance(t, map[string]int{"node-1": 2})
		receipt, err := a.nodes["node-1"].log.Append(&audit.Record{Action: "user.roles", Result: audit.Success, CommitIndex: index})
		check(t, err)
		a.nodes["node-1"].size = int(receipt.Sequence)
		a.sign(t)
		dir := filepath.Join(t.TempDir(), "export")
		_, err = Write(t.Context(), a, dir, Export{})
		check(t, err)
		if r := verified(t, dir); r.Manifest.Version != version || r.Verdict == Tampered {
			t.Errorf("version %d, want %d: %s", r.Manifest.Version, version, r)
		}
	}
}
