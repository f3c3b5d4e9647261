package server_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

const (
	backupsPath   = "/api/v1/backups"
	backupPath    = backupsPath + "/<.backup>"
	createBackup  = "POST " + backupsPath + ` {"target":"local"}`
	restoreFields = `"new_cluster":true,"ignore_problems":true,"use_backup_keys":["all"],"detail":"all"`
	setSchedule   = `PUT /api/v1/backup-schedule {"every_minutes":60,"target":"local","keep":3,"days":4,"weeks":5,` +
		`"months":6,` +
		`"rehearse_minutes":120,"revision":0}`
)

// backupFields depend on the size of the seed and on the directory of the test.
var backupFields = []string{"bytes", "index", "records", "place", "stored_at"}

var backupOperations = map[string]operation{
	"listBackups": {
		prepare: func(f *fixture) {
			f.mustRun(setSchedule, createBackup)
			run := entity.BackupRun{Backup: f.vars[".backup"], Target: "local", Node: enginetest.NodeID}
			failed, running := run, run
			failed.ID, failed.At, failed.Rehearse, failed.Failed = "run_2", enginetest.Start+1000, true, "it is damaged"
			running.ID, running.At, running.Restore = "run_3", enginetest.Start+2000, true
			running.Pending, running.Scheduled = true, true
			failed.Scheduled = true
			f.Apply(command.RecordBackup{Run: failed}, command.RecordBackup{Run: running})
			f.Clock.Advance(time.Minute)
		},
		request: "GET " + backupsPath, random: backupFields,
	},
	"createBackup": {request: createBackup, status: 201, random: backupFields},
	"readBackup":   {setup: []string{createBackup}, request: "GET " + backupPath, contains: []string{"<.backup>"}},
	"rehearseBackup": {
		setup:   []string{createBackup, "DELETE /api/v1/users/user_3"},
		request: "POST " + backupPath + `/rehearse {"target":"local"}`, random: backupFields,
		extraFields: `"force":true,` + restoreFields,
	},
	"restoreBackup": {
		setup: []string{createBackup, `POST /api/v1/contexts {"name":"new"}`, "POST " + carolPath + "/disable",
			`POST /api/v1/applications {"name":"newer","keyless":true}`, createPolicy},
		request: "POST " + backupPath + `/restore {"target":"local","force":true,"reason":"lost"}`,
		random:  backupFields, extraFields: restoreFields,
	},
	"dismissBackup": {
		prepare: func(f *fixture) {
			f.vars[".backup"] = "backup_20260101t000000z_0123456789abcdef"
			held := []entity.HeldBackup{{ID: f.vars[".backup"], Reason: entity.HoldUnseen}}
			f.Apply(command.SetBackupReview{Review: entity.BackupReview{Held: held}})
		},
		request: "POST " + backupPath + `/dismiss {"reason":"drill"}`,
	},
	"readBackupSchedule": {setup: []string{setSchedule}, request: "GET /api/v1/backup-schedule"},
	"setBackupSchedule":  {request: setSchedule},
}

func TestRestoreOptions(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun(createBackup)
	for body, want := range map[string]string{
		`{"reason":"r","new_cluster":true}`: "new_cluster", `{"reason":"r","target":"other"}`: "target",
	} {
		if a := f.run("POST " + backupPath + "/restore " + body); a.StatusCode < 400 ||
			!strings.Contains(string(a.body), want) {
			t.Errorf("%s: got %s: %s, want an error containing %q", body, a.Status, a.body, want)
		}
	}
}

// TestDownloadBackup checks that the file is returned unchanged and that only a complete download has the completion
// trailer.
func TestDownloadBackup(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun(createBackup)
	stored, err := os.ReadFile(filepath.Join(f.BackupDir, backupfile.FileName(f.vars[".backup"])))
	f.Check(err)
	a := f.run("GET " + backupPath)
	if a.StatusCode != http.StatusOK || !bytes.Equal(a.body, stored) ||
		a.Trailer.Get("X-Stream-Status") != "complete" ||
		a.Header.Get("Content-Type") != octetStream || a.Trailer.Get("Audit-Receipt") == "" {
		t.Fatalf("%s: %d bytes, %v %v", a.Status, len(a.body), a.Header, a.Trailer)
	}
	if got := a.Header.Get("X-Content-Length"); got != strconv.Itoa(len(stored)) {
		t.Errorf("got X-Content-Length %q, want %d", got, len(stored))
	}

	f.Audit.OnAppend(func(r *audit.Record) error {
		if r.Result == audit.Started {
			return nil
		}
		return errors.New("disk full")
	})
	resp, err := f.rawClient(t, true).Do(f.request(t, "GET", f.expand(backupPath), ""))
	if err != nil {
		return // aborted before the headers were sent
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err == nil || resp.Trailer.Get("X-Stream-Status") == "complete" {
		t.Error("a download that broke off says that it is complete")
	}
}

func TestCreateBackupWithoutBody(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	if got := decodeResponse[wire.BackupRun](t, f.run("POST "+backupsPath), http.StatusCreated); got.Target != "local" {
		t.Errorf("got %+v, want target local", got)
	}
}
