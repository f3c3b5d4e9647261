package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// The lost-writes drill reads a real archive and export.
func TestAuditChangesInFile(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(directVariable, "1")
	const record = `{"seq":1,"time":"2026-01-02T00:00:00Z","node":"n","action":"context.create","result":"success"}`
	if err := os.WriteFile("file", []byte("\ufeff"+record+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"file --after 2026-01-01":            "context.create",
		"file --after 2026-01-02":            "NOT VERIFIED",
		"file --after 2026-01-03":            "changes listed: 0",
		"file --after-index 1":               startsLate,
		"file --after-index 1 --output json": `"action":"context.create"`,
		"file --after-index 1 --policy file": "omit --policy",
		"file --after soon":                  "--after must",
		"file":                               "is required",
		". --after-index 1":                  "no audit archive",
	} {
		var out strings.Builder
		root := newRootCommand(&out, &out)
		root.SetArgs(strings.Fields("audit changes " + args))
		err := root.Execute()
		if got := fmt.Sprint(&out, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q", args, got, want)
		}
	}
}

// listChanges runs the command on a file. A record is "NODE SECOND ACTION INDEX", optionally followed by JSON members.
func listChanges(t *testing.T, args string, records ...string) string {
	t.Helper()
	t.Chdir(t.TempDir())
	t.Setenv(directVariable, "1")
	var file, out strings.Builder
	for i, record := range records {
		f := strings.Fields(record)
		fmt.Fprintf(&file, `{"seq":%d,"node":%q,"time":"2026-01-01T00:00:%s.5Z","request_id":"r%[3]s","action":%[4]q,`+
			`"commit_index":%s,"result":"success"%s}`, i+1, f[0], f[1], f[2], f[3], strings.Join(f[4:], ""))
	}
	if err := os.WriteFile("file", []byte(file.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	root := newRootCommand(&out, &out)
	root.SetArgs(strings.Fields("audit changes file " + args))
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestAuditChangesReportsWhatAnIndexOmits(t *testing.T) {
	primary := []string{
		"a 01 cluster.create 6", "a 02 context.create 0", "a 03 application.disable 84", "a 07 transit.create 103",
	}
	all := append([]string{
		"b 05 cluster.force-new 0", "b 06 transit.create 146", "c 08 cluster.create 4", "c 09 token.revoke-all 46",
	}, primary...)
	const warning = "warning: the source holds several histories"
	for _, test := range []struct {
		args         string
		records      []string
		want, absent []string
	}{
		{"--after-index 148", all, []string{
			"changes listed: 0; omitted by --after-index: 8", warning,
			"00:00:05Z  cluster.force-new on b", "00:00:08Z  cluster.create on c",
			"a: --after-index omitted 4, from 2026-01-01T00:00:01Z to 2026-01-01T00:00:07Z; " +
				"to list them, use only --after 2026-01-01T00:00:01Z",
			"c: --after-index omitted 2, from 2026-01-01T00:00:08Z",
		}, []string{"cluster.create on a"}},
		{"--after-index 148 --after 2026-01-01T00:00:07Z", all, []string{
			warning, "a: --after-index omitted 1, from 2026-01-01T00:00:07Z",
		}, []string{"b: --after-index"}},
		{"--after 2026-01-01T00:00:01Z", all, []string{"changes listed: 8\n"}, []string{warning, "omitted"}},
		{"--after-index 84", primary, []string{"changes listed: 1; omitted by --after-index: 3"}, []string{warning}},
	} {
		got := listChanges(t, test.args, test.records...)
		for _, want := range test.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: %q is not in:\n%s", test.args, want, got)
			}
		}
		for _, absent := range test.absent {
			if strings.Contains(got, absent) {
				t.Errorf("%s: %q is in:\n%s", test.args, absent, got)
			}
		}
	}
}

func TestAuditChangesFoldsValues(t *testing.T) {
	values := func(tenant string) string {
		return fmt.Sprintf(` ,"cause":"backup.restore","tenant":%q,`+
			`"changes":[{"object":"user","id":"u","name":"u","field":"f","new":%[1]q}]`, tenant)
	}
	records := []string{
		"a 01 change.values 5" + values("t0"), "a 01 backup.restore 5",
		"a 02 change.values 7" + values("t1"), "a 02 change.values 7" + values("t1"),
		"a 02 change.values 7" + values("t2"), `a 02 backup.restore 7 ,"resource":"b"`,
		"a 03 change.values 9" + values("t3"), // the source lacks its change
	}
	const want = `2026-01-01T00:00:02.5Z  backup.restore b  by -  tenant -  on a  index 7
  in tenant t1:
    user u: f "" -> "t1"
    user u: f "" -> "t1"
  in tenant t2:
    user u: f "" -> "t2"
2026-01-01T00:00:03.5Z  backup.restore (values only)  by -  tenant t3  on a  index 9
    user u: f "" -> "t3"
changes listed: 2; omitted by --after-index: 1
`
	if got := listChanges(t, "--after-index 5", records...); !strings.HasPrefix(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	if got := listChanges(t, "--after-index 5 --output json", records...); strings.Count(got, `"seq"`) != 5 {
		t.Errorf("want five records, got:\n%s", got)
	}
}
