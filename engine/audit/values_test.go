package audit

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

func roleChange(n int, old string) *Record {
	return &Record{
		Tenant: "tenant_1", Action: "user.roles", Resource: fmt.Sprint("user_", n), Result: Success, CommitIndex: uint64(n),
		Changes: []Change{{Object: "user", Field: "roles", Old: old, New: fmt.Sprint(n)}},
	}
}

func TestLinesAndReceiptsIncludeValues(t *testing.T) {
	l := mustOpen(t, longConfig(t))
	defer mustClose(t, l)
	receipt, err := l.Append(roleChange(1, "viewer"))
	check(t, err)
	lines, err := l.Lines(t.Context(), LinesQuery{Tenant: "tenant_1"})
	check(t, err)
	if !bytes.Contains(lines, []byte(`"old":"viewer"`)) || LastLine(lines) != receipt.Sequence {
		t.Errorf("receipt %v, lines:\n%s", receipt, lines)
	}
	found, err := l.Search(t.Context(), Query{Sequence: receipt.Sequence, Limit: 1})
	if err != nil || len(found.Records) != 1 || len(found.Records[0].Changes) != 1 {
		t.Errorf("the receipt finds %+v, %v", found, err)
	}
}

// TestSearchJoinsValues pages through changes whose values exceed the limit of one result.
func TestSearchJoinsValues(t *testing.T) {
	l := mustOpen(t, longConfig(t))
	defer mustClose(t, l)
	const changes = 60
	for n := 1; n <= changes; n++ {
		_, err := l.Append(roleChange(n, strings.Repeat("x", 30<<10)))
		check(t, err)
	}
	for _, q := range []Query{{Limit: 1000}, {Limit: 7, Tenant: "tenant_1", Action: "user.roles"}} {
		n := changes
		for more := true; more; more = q.Before > 0 {
			page, err := l.Search(t.Context(), q)
			check(t, err)
			if len(page.Records)*30<<10 > 2*maxJoinedBytes {
				t.Errorf("a page has %d records", len(page.Records))
			}
			for _, r := range page.Records {
				if r.Action != "user.roles" || r.CommitIndex != uint64(n) || len(r.Changes) != 1 || r.Changes[0].New != fmt.Sprint(n) {
					t.Fatalf("change %d is %s with commit index %d and %d values", n, r.Action, r.CommitIndex, len(r.Changes))
				}
				n--
			}
			q.Before = page.Next
		}
		if n != 0 {
			t.Errorf("%d changes are missing", n)
		}
	}
}
