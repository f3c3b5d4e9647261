package evidence

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
	"cryptoserve/tools/dev/testenv"
)

func (t *tenant) RecordDigest(_ context.Context, digest [sha256.Size]byte) (string, error) {
	n := t.nodes["node-1"]
	receipt, err := n.log.Append(&audit.Record{
		Time: minute(1000), RequestID: hex.EncodeToString(digest[:]), Action: "audit.search", Result: audit.Success,
		Subject: cmp.Or(t.sealer, "user_1"), Resource: t.sealResource,
	})
	n.size = int(receipt.Sequence)
	t.sign(t.tb)
	return receipt.String(), err
}

// staff is a tenant with the given users, and with changes after the period.
type staff struct {
	tenant
	users []wire.User
	later []wire.AuditRecord
}

func (s *staff) AllUsers(context.Context, *client.Page) iter.Seq2[wire.User, error] {
	return listOf(nil, s.users...)
}

func (s *staff) SearchAudit(context.Context, wire.AuditQuery) (wire.AuditResponse, error) {
	return wire.AuditResponse{Records: s.later}, nil
}

// accessPack creates a pack for minutes 10 to 30, in which users' access changes in every way that the table covers.
func accessPack(t *testing.T) string {
	t.Helper()
	a := newFakeAppliance(t, map[string]int{"node-1": 5})
	n := a.nodes["node-1"]
	roles := func(at int, index uint64, name, old, next string) audit.Record {
		return audit.Record{
			Time: minute(at), Action: "user.roles", Subject: "user_ann", Resource: "user_" + name, CommitIndex: index,
			Changes: []audit.Change{{Object: "user", ID: "user_" + name, Name: name, Field: "roles", Old: old, New: next}},
		}
	}
	for _, r := range []audit.Record{
		{Time: minute(11), Action: "user.roles", Resource: "user_old"}, // before the upgrade
		roles(12, 1, "bob", "viewer", "admin,viewer"),
		roles(14, 3, "bob", "auditor,viewer", "viewer"), // logged before the write that preceded it
		roles(15, 2, "bob", "admin,viewer", "auditor,viewer"),
		roles(16, 4, "gone", "admin", ""),
		roles(17, 5, "lost", "viewer", "admin"),
		{Time: minute(18), Action: "application.change", Subject: "user_gone", CommitIndex: 6, Changes: []audit.Change{
			{Object: "application", ID: "app_1", Name: "shop", Field: "grants.cards", Old: "encrypt,decrypt", New: "decrypt"},
			{Object: "application", ID: "app_3", Name: "tool", Field: "grants.kv/ci/*", Old: "read,write", New: "read"},
		}},
		{Time: minute(31), Action: "crypto.hash"},
	} {
		r.Result = audit.Success
		receipt, err := n.log.Append(&r)
		check(t, err)
		n.size = int(receipt.Sequence)
	}
	a.sign(t)
	s := &staff{tenant: tenant{fakeAppliance: a, tb: t}, later: []wire.AuditRecord{{
		Time: minute(40).Format(time.RFC3339), Action: "user.roles", Result: "success", CommitIndex: 7,
		Changes: []wire.AuditChange{{Object: "user", ID: "user_late", Name: "late", Field: "roles", Old: "backup", New: "owner"}},
	}}}
	for name, role := range map[string]string{"ann": "owner", "bob": "viewer", "old": "admin", "lost": "viewer", "late": "owner"} {
		s.users = append(s.users, wire.User{ID: "user_" + name, Name: name, Roles: []string{role}, Status: "active"})
	}
	s.users = append(s.users, wire.User{ID: "user_new", Roles: []string{"admin"}, CreatedAt: minute(35).Format(time.RFC3339)})
	dir := filepath.Join(t.TempDir(), "pack")
	_, err := Pack(t.Context(), s, dir, Export{From: minute(10), To: minute(30)})
	check(t, err)
	return dir
}

func TestAccessHistory(t *testing.T) {
	t.Parallel()
	dir := accessPack(t)
	var got []string
	for _, row := range readSheet(t, dir, accessTable)[1:] {
		cells := []string{row[0], row[3], row[4], row[5], row[6][14:16] + "-" + row[7][14:16], row[8], row[9], "/", row[11]}
		got = append(got, strings.Join(strings.Fields(strings.Join(cells, " ")), " "))
	}
	const want = `ann role owner 10-30 state /
bob role viewer 10-30 log /
bob role admin 12-15 log ann / ann
bob role auditor 15-15 log ann / ann
gone role admin 10-16 log / ann
late role backup 10-30 state /
lost role viewer 10-17 log / ann
lost role admin 17-30 conflict ann /
lost role viewer 17-30 conflict /
old role admin 11-30 state /
old unknown roles 10-11 none /
shop grant cards encrypt decrypt 10-18 log / gone
shop grant cards decrypt 18-30 log gone /
shop grant user-pii encrypt 10-30 state /
tool grant ci-* encrypt manage 10-30 state /
tool grant kv/ci/* read write 10-18 log / gone
tool grant kv/ci/* read 18-30 log gone /`
	if strings.Join(got, "\n") != want {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), want)
	}
	if rows := readSheet(t, dir, accessTable); !strings.HasPrefix(rows[1][13], "still in effect") || rows[3][13] != "" {
		t.Errorf("a role that is still held has the note %q, and a revoked one %q", rows[1][13], rows[3][13])
	}
	if row := readSheet(t, dir, "changes-people")[2]; row[11] != `user bob: roles from "viewer" to "admin,viewer"` {
		t.Errorf("changes-people has %q", row)
	}
	if row := readSheet(t, dir, valuesTable)[1]; strings.Join(row[5:10], " ") != "bob user_bob roles viewer admin,viewer" {
		t.Errorf("values has %q", row)
	}
}

// TestEditedTablesAreNotVerified edits or removes each file of a pack, and repairs the unsigned manifest.
func TestEditedTablesAreNotVerified(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	dir := accessPack(t)
	if r := verified(t, dir); r.Verdict != Verified {
		t.Fatalf("want verdict Verified, got:\n%v", r)
	}
	f, err := openExportDir(dir)
	check(t, err)
	defer func() { check(t, f.Close()) }()
	genuine, err := f.readManifest()
	check(t, err)
	// verdict changes the given files, where nil removes a file, verifies the pack and restores it.
	verdict := func(files map[string][]byte) Verdict {
		m, err := f.readManifest()
		check(t, err)
		for name, text := range files {
			original, err := f.read(name)
			check(t, err)
			defer func() { check(t, errors.Join(f.write(name, original), f.writeManifest(genuine))) }()
			if delete(m.Files, name); text == nil {
				check(t, f.Remove(name))
				continue
			}
			check(t, f.write(name, text))
			m.Files[name], err = f.sum(name)
			check(t, err)
		}
		check(t, f.writeManifest(m))
		return verified(t, dir).Verdict
	}
	for name := range genuine.Files {
		if name == sealName || genuine.exports(name) && !strings.HasPrefix(name, tableName) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, name))
		check(t, err)
		edited, derived := slices.Concat(text, []byte(" ")), strings.HasPrefix(name, "changes-") || name == "access.csv"
		if got := verdict(map[string][]byte{name: edited}); got != Tampered {
			t.Errorf("edited %s: %v", name, got)
		}
		if got := verdict(map[string][]byte{name: nil}); got != Tampered {
			t.Errorf("removed %s: %v", name, got)
		}
		if got := verdict(map[string][]byte{name: edited, sealName: nil}); got == Verified || derived && got != Tampered {
			t.Errorf("edited %s and removed the seal: %v", name, got)
		}
	}
}

// TestEditedRecordsTable checks the tables of a plain export, including the CSV columns of released versions.
func TestEditedRecordsTable(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 5})
	a.sign(t)
	dir := a.export(t, Export{Tables: []Table{CSV, JSON}})
	f, err := openExportDir(dir)
	check(t, err)
	defer func() { check(t, f.Close()) }()
	replace := func(name, old, next string) Verdict {
		m, err := f.readManifest()
		check(t, err)
		text, err := f.read(name)
		check(t, errors.Join(err, f.write(name, []byte(strings.ReplaceAll(string(text), old, next)))))
		m.Files[name], err = f.sum(name)
		check(t, errors.Join(err, f.writeManifest(m)))
		return verified(t, dir).Verdict
	}
	for _, name := range []string{"records.csv", "records.json"} {
		if replace(name, "user-pii", "general") == Verified || replace(name, "general", "user-pii") != Verified {
			t.Errorf("wrong verdict for %s", name)
		}
	}
	replace("records.csv", ",workload,credential,changes", "")
	if got := replace("records.csv", ",,,\r\n", "\r\n"); got != Verified {
		t.Errorf("released columns: %v", got)
	}
}

// TestTablesFollowAResumedExport checks that tables do not go stale when a missing log is added.
func TestTablesFollowAResumedExport(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 5, "node-2": 5})
	a.sign(t)
	pack, export := filepath.Join(t.TempDir(), "pack"), filepath.Join(t.TempDir(), "export")
	e := Export{Tables: []Table{CSV, JSON}}
	for _, a.away = range []string{"node-2", ""} {
		_, err := Write(t.Context(), a, export, e)
		check(t, err)
		_, err = Pack(t.Context(), &tenant{fakeAppliance: a, tb: t}, pack, e)
		check(t, err)
		e.Tables = nil
	}
	for _, dir := range []string{pack, export} {
		if r := verified(t, dir); r.Verdict != Verified {
			t.Errorf("want verdict Verified, got:\n%v", r)
		}
	}
}
