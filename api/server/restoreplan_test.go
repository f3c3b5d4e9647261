package server_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
)

func TestRestorePlanDetail(t *testing.T) {
	t.Parallel()
	const n = entity.ListingMax + 1
	f := newFixture(t)
	f.mustRun(createBackup)
	for i := range n {
		f.mustRun(fmt.Sprintf(`POST /api/v1/applications {"name":"newer%d","keyless":true}`, i))
	}
	send := func(request string) (r wire.BackupReport) {
		t.Helper()
		a := f.run("POST " + backupPath + request)
		if a.StatusCode != http.StatusOK {
			t.Fatalf("%s: got %s: %s, want 200", request, a.Status, a.body)
		}
		f.Check(json.Unmarshal(a.body, &r))
		return r
	}
	for body, want := range map[string][2]int{
		`{}`: {n - 1, n - 1}, `{"detail":"changes"}`: {n - 1, n}, `{"detail":"all"}`: {n, n},
	} {
		r := send("/rehearse " + body)
		stops := r.Plan.Sections[0]
		if got := [2]int{len(r.Changed), len(stops.Entries)}; got != want || r.ChangedFound != n || stops.Count != n {
			t.Errorf("%s: lists %v of %d, want %v of %d", body, got, stops.Count, want, n)
		}
		if !strings.Contains(r.Plan.Rejection, "--force") || !r.Plan.RollsBack {
			t.Errorf("%s: the rejection is %q, want one that asks for --force", body, r.Plan.Rejection)
		}
	}
	for body, want := range map[string]int{
		`"detail":"most"`: http.StatusBadRequest, `"use_backup_keys":["a/b"]`: http.StatusConflict,
	} {
		if a := f.run("POST " + backupPath + `/restore {"reason":"r","force":true,` + body + "}"); a.StatusCode != want {
			t.Errorf("%s: got %s: %s, want %d", body, a.Status, a.body, want)
		}
	}
	preview := send(`/rehearse {"force":true,"detail":"all"}`)
	if done := send(`/restore {"force":true,"detail":"all","reason":"r"}`); !reflect.DeepEqual(done.Plan, preview.Plan) {
		t.Errorf("the restore's plan is %+v, want the rehearsal's, %+v", done.Plan, preview.Plan)
	}
}
